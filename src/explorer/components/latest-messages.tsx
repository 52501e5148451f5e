// The latest messages, newest first, refreshed no faster than people can read.
import { signal } from '@preact/signals'
import { loadBlock } from '../data/blocks.ts'
import { blocks, live, rememberNamespaces } from '../data/feed.ts'
import { Card, Link } from './common.tsx'
import { useAsync, useFrozenWhileInUse } from './hooks.ts'
import { type MessageRow, MessageTable } from './message-table.tsx'

const rowsMax = 12
const startupMs = 250
const refreshMs = 2_000
/** A block with more messages takes megabytes to download, so the next refresh comes later. */
const largeMessages = 500
const refreshLargeMs = 10_000

/** Outlives the view, so that the search can match these messages. */
export const latestMessages = signal<readonly MessageRow[] | undefined>(undefined)

export function LatestMessages() {
  useAsync(refresh, [], { pollMs: (delayMs) => delayMs ?? refreshMs })
  const { value: messages, holder } = useFrozenWhileInUse(latestMessages.value)
  return (
    <Card title="Latest messages" aside={<Link to={{ view: 'namespaces' }}>Browse by namespace</Link>}>
      <div {...holder}>
        {messages !== undefined ? (
          <MessageTable messages={messages} omit="Id" />
        ) : live.value?.finalHeight === 0 ? (
          <p class="empty">
            No messages yet. <Link to={{ view: 'send' }}>Send the first one</Link>, or run{' '}
            <code>diseq send 'hello'</code>.
          </p>
        ) : (
          <p class="empty">Loading…</p>
        )}
      </div>
    </Card>
  )
}

/** Adds the messages of new blocks, and returns the delay until the next refresh. */
async function refresh(): Promise<number> {
  const known = latestMessages.value ?? []
  const fresh = blocks.value.filter(
    ({ height, messageCount }) => messageCount > 0 && height > (known[0]?.height ?? 0),
  )
  if (fresh.length === 0) return known.length === 0 ? startupMs : refreshMs
  const messages: MessageRow[] = []
  let isLarge = false
  for (const { height, time, messageCount } of fresh.slice(-rowsMax).toReversed()) {
    if (messages.length >= rowsMax) break
    const found = await loadBlock(
      height,
      Array.from({ length: rowsMax }, (_, at) => messageCount - 1 - at),
    )
    messages.push(...(found?.block.messages ?? []).map((each) => ({ height, time, ...each })).toReversed())
    isLarge ||= messageCount > largeMessages
  }
  rememberNamespaces(messages.map(({ namespace }) => namespace))
  latestMessages.value = [...messages, ...known].slice(0, rowsMax)
  return isLarge ? refreshLargeMs : refreshMs
}
