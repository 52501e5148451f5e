// Displays who signed a message, by name if the reader's list has the key for the message's block.
import { senderAt } from '../../client/index.ts'
import { senders } from '../data/senders.ts'
import type { Content } from '../logic/content.ts'
import { visibleName } from '../logic/names.ts'
import { Badge, Card, Link } from './common.tsx'

interface Props {
  readonly content: Content
  readonly height: number
}

/** What the reader's list says about a key; empty without a list. */
function listingOf(key: string, height: number): { name?: string; flaw?: string } {
  const list = senders.value
  if (list === undefined) return {}
  const name = senderAt(list, key, height)?.name
  if (name !== undefined) return { name: visibleName(name) }
  return { flaw: list.has(key) ? 'key not valid at this height' : 'unlisted key' }
}

/** Nobody signs the protocol's own messages, so they are not marked as unsigned. */
function isUnsigned({ sender, senderError, summary }: Content): boolean {
  return (sender ?? senderError) === undefined && (summary === undefined || summary.opensAt !== undefined)
}

/** @param marksUnsigned whether a missing signature is notable, because other messages have one. */
export function SenderBadge({ content, height, marksUnsigned }: Props & { marksUnsigned?: boolean }) {
  const { sender, senderError } = content
  if (senderError !== undefined) return <Badge tone="bad">{senderError.label}</Badge>
  if (sender === undefined)
    return marksUnsigned && isUnsigned(content) ? <Badge tone="weak">unsigned</Badge> : null
  const { name, flaw } = listingOf(sender, height)
  const title = `Signed by ${sender}`
  if (name === undefined && flaw === undefined)
    return (
      <code class="badge good sender" title={title}>
        from {sender.slice(0, 32)}…
      </code>
    )
  return (
    <span class={`badge sender ${name === undefined ? 'weak' : 'good'}`} title={title}>
      {name === undefined ? flaw : `✓ ${name}`}
    </span>
  )
}

export function SenderCard({ content, height }: Props) {
  const { sender, senderError } = content
  if (senderError !== undefined)
    return (
      <Card title="Sender" aside={<Badge tone="bad">{senderError.label}</Badge>}>
        <p>No sender: {senderError.detail}.</p>
      </Card>
    )
  if (sender === undefined)
    return isUnsigned(content) ? (
      <Card title="Sender" aside={<Badge tone="neutral">unsigned</Badge>}>
        <p>This message has no signature, so anyone could have sent it.</p>
      </Card>
    ) : null
  const { name, flaw } = listingOf(sender, height)
  const list = <Link to={{ view: 'senders' }}>list of senders</Link>
  return (
    <Card title="Sender" aside={<Badge tone={flaw ? 'weak' : 'good'}>{flaw ?? 'signature verified'}</Badge>}>
      <p>
        Signed by <code class="whole">{sender}</code>
      </p>
      {content.requestKeyHash !== undefined && (
        <p>
          A replica's request. The hash of its key is <code class="whole">{content.requestKeyHash}</code>
        </p>
      )}
      {name !== undefined ? (
        <p>
          This is the key of <strong>{name}</strong> in your {list}.
        </p>
      ) : flaw !== undefined ? (
        <p>
          The signature is valid, but your {list} does not have this key for block {height.toLocaleString()}.
        </p>
      ) : (
        <p class="note">Load a {list} to see its name.</p>
      )}
    </Card>
  )
}
