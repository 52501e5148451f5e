// Displays a message's content. The worker verifies its sender and decodes protocol messages.
import type { Message } from '../../types/index.ts'
import { verify } from '../data/verifier.ts'
import { type Content, isStructured } from '../logic/content.ts'
import { Badge, Card, Facts, Link } from './common.tsx'
import { useAsync } from './hooks.ts'
import { MessageData, Preview } from './message-data.tsx'

/** `height` is the message's block, or the next block if it is pending. */
export type MessageAt = Message & { readonly id: string; readonly height: number }

/** Undefined while the worker decodes it. */
function useContent(message: MessageAt): Content | undefined {
  const needsWorker = isStructured(message)
  const load = async () =>
    needsWorker ? verify({ kind: 'content', message, height: message.height }) : undefined
  const { value, error } = useAsync(load, [message.id])
  return needsWorker && error === undefined ? value : { data: message.data }
}

/** Labels and senders are badges, which the text of a message cannot imitate. */
export function ContentPreview({ message }: { message: MessageAt }) {
  const content = useContent(message)
  if (content === undefined) return <span class="quiet">Decoding…</span>
  const { data, sender, summary } = content
  return (
    <span class="content">
      {summary !== undefined && <Badge tone="info">{summary.label}</Badge>}{' '}
      {summary === undefined ? (
        <Preview data={data} namespace={message.namespace} />
      ) : (
        <bdi class="preview">{summary.text}</bdi>
      )}{' '}
      {sender !== undefined && (
        <code class="badge good sender" title={`Signed by ${sender}`}>
          from {sender.slice(0, 32)}…
        </code>
      )}
    </span>
  )
}

export function ContentDetails({ message }: { message: MessageAt }) {
  const content = useContent(message)
  if (content === undefined) return null
  const { data, sender, senderError, summary } = content
  const raw = <MessageData data={data} namespace={message.namespace} />
  return (
    <>
      {sender !== undefined && (
        <Card title="Sender" aside={<Badge tone="good">signature verified</Badge>}>
          <p>
            Signed by <code class="whole">{sender}</code>
          </p>
        </Card>
      )}
      {senderError !== undefined && (
        <Card title="Sender" aside={<Badge tone="bad">not verified</Badge>}>
          <p>No sender: {senderError}.</p>
        </Card>
      )}
      {summary !== undefined && (
        <Card title="Content" aside={<Badge tone="info">{summary.label}</Badge>}>
          <Facts
            rows={[
              [
                'Summary',
                summary.sealedId === undefined ? (
                  summary.text
                ) : (
                  <Link to={{ view: 'message', id: summary.sealedId }}>{summary.text}</Link>
                ),
              ],
              ...(summary.details ?? []),
            ]}
          />
        </Card>
      )}
      {summary === undefined ? (
        raw
      ) : (
        <details class="card">
          <summary>Raw data</summary>
          {raw}
        </details>
      )}
    </>
  )
}
