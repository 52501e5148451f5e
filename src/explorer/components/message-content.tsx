// Displays a message's content. The worker verifies its sender, decodes protocol messages and opens sealed ones.
import { useMemo } from 'preact/hooks'
import type { Message } from '../../core/types/index.ts'
import { type FoundOpening, searchedMax, watchOpening } from '../data/openings.ts'
import { verify } from '../data/verifier.ts'
import { type Content, isStructured } from '../logic/content.ts'
import { visibleName } from '../logic/names.ts'
import { timeText } from '../logic/times.ts'
import { Badge, Card, Facts, Link, Time, type Tone } from './common.tsx'
import { useAsync, useNow } from './hooks.ts'
import { MessageData, Preview } from './message-data.tsx'
import { SenderBadge, SenderCard } from './sender.tsx'

/** `height` is the message's block, or the next block if it is pending. Only a final message has a `time`. */
export type MessageAt = Message & { readonly id: string; readonly height: number; readonly time?: number }

/** Undefined while the worker decodes it. */
export function useContent(message: MessageAt): Content | undefined {
  const needsWorker = isStructured(message)
  const load = async () =>
    needsWorker ? verify({ kind: 'content', message, height: message.height }) : undefined
  const { value, error } = useAsync(load, [message.id], { isSettled: () => true })
  return needsWorker && error === undefined ? value : { data: message.data }
}

export function ContentPreview({ message }: { message: MessageAt }) {
  const content = useContent(message)
  return (
    <span class="content">
      <ContentLine message={message} content={content} />{' '}
      {content !== undefined && <SenderBadge content={content} height={message.height} />}
    </span>
  )
}

/** Labels are badges, which the text of a message cannot imitate. */
export function ContentLine({ message, content }: { message: MessageAt; content: Content | undefined }) {
  if (content === undefined) return <span class="quiet">Decoding…</span>
  const { data, summary, senderError } = content
  if (senderError !== undefined) return <span class="preview quiet">{senderError.detail}</span>
  if (summary === undefined) return <Preview data={data} message={message} />
  if (summary.opensAt !== undefined) return <SealedLine message={message} opensAt={summary.opensAt} />
  return (
    <>
      <Badge tone="info">{summary.label}</Badge> <bdi class="preview">{summary.text}</bdi>
    </>
  )
}

export function ContentDetails({ message }: { message: MessageAt }) {
  const content = useContent(message)
  if (content === undefined) return null
  const raw = <MessageData id={message.id} data={content.data} namespace={message.namespace} />
  return (
    <>
      <SenderCard content={content} height={message.height} />
      <SummaryCard message={message} content={content} />
      {content.summary === undefined ? (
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

function SummaryCard({ message, content: { summary } }: { message: MessageAt; content: Content }) {
  if (summary === undefined) return null
  const { label, text, sealedId, opensAt, details = [] } = summary
  if (opensAt !== undefined) return <SealedCard message={message} opensAt={opensAt} />
  const line = sealedId === undefined ? text : <Link to={{ view: 'message', id: sealedId }}>{text}</Link>
  return (
    <Card title="Content" aside={<Badge tone="info">{label}</Badge>}>
      <Facts rows={[['Summary', line], ...details]} />
    </Card>
  )
}

interface SealedProps {
  readonly message: MessageAt
  readonly opensAt: number
}

function SealedLine(props: SealedProps) {
  const { tone, label, text, opening } = useOpening(props)
  return (
    <>
      <Badge tone={tone}>{label}</Badge>{' '}
      {opening?.verdict === 'opened' ? (
        <Preview data={opening.content} message={props.message} />
      ) : (
        <span class="preview quiet">{text}</span>
      )}
    </>
  )
}

function SealedCard(props: SealedProps) {
  const { tone, label, text, opening } = useOpening(props)
  const answered = opening !== undefined && 'answered' in opening ? opening.answered.map(visibleName) : []
  return (
    <>
      {opening?.verdict === 'opened' && (
        <MessageData
          title="Opened content"
          id={props.message.id}
          data={opening.content}
          namespace={props.message.namespace}
        />
      )}
      <Card title="Sealed message" aside={<Badge tone={tone}>{label}</Badge>}>
        <Facts
          rows={[
            ['State', text],
            ['Deadline', <Time at={props.opensAt} />],
            ['Answers used', answered.join(', ') || undefined],
          ]}
        />
      </Card>
    </>
  )
}

const voidTexts = {
  late: 'became final after its deadline',
  'other-validators': 'was sealed for another validator set',
  invalid: 'is not a well-formed sealed message',
} as const

/** The state of a sealed message, polled until it is decided. */
function useOpening({ message, opensAt }: SealedProps): {
  readonly tone: Tone
  readonly label: string
  readonly text: string
  readonly opening: FoundOpening | undefined
} {
  const { id, height, time } = message
  const load = useMemo(
    () => (time === undefined ? async () => undefined : watchOpening({ id, height, time, opensAt, message })),
    [id, time],
  )
  const { value: opening, error } = useAsync<FoundOpening | undefined>(load, [load], {
    pollMs: 1_000,
    isSettled: (value) => value?.verdict !== 'pending',
  })
  const now = useNow()
  const state = (tone: Tone, label: string, text: string) => ({ tone, label, text, opening })
  if (opening?.verdict === 'opened') return state('info', 'opened', 'decrypted and verified in your browser')
  if (opening?.verdict === 'invalid') return state('bad', 'invalid', 'its sender split the key incorrectly')
  if (opening?.verdict === 'void') return state('weak', 'not a bid', voidTexts[opening.cause])
  if (now < opensAt || time === undefined) return state('neutral', 'sealed', `opens ${timeText(opensAt)}`)
  if (opening === undefined) return state('neutral', 'sealed', error ?? 'looking for its shares…')
  const why = opening.isExhausted
    ? `not opened within ${searchedMax.toLocaleString()} messages`
    : 'past its deadline, but not opened yet'
  return state('neutral', 'sealed', `${why}; run diseq open`)
}
