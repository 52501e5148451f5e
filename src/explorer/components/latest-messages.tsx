// The latest messages, newest first, refreshed no faster than people can read. Requests to open and answers are
// left out: the row of their sealed message shows the result.
import { signal } from '@preact/signals'
import { isOpeningTraffic } from '../../codec/index.ts'
import { NodeError } from '../data/api.ts'
import { loadBlock } from '../data/blocks.ts'
import { blocks, finalHeight } from '../data/feed.ts'
import { Card, Link, Verdict } from './common.tsx'
import { useAsync, useFrozenWhileInUse } from './hooks.ts'
import { type MessageRow, MessageTable } from './message-table.tsx'

const rowsMax = 12
const startupMs = 250
const refreshMs = 2_000
/** A block with more messages takes megabytes to download, so the next refresh comes later. */
const largeMessages = 500
const refreshLargeMs = 10_000

/** Outlives the view, so that a return to it needs only the new blocks. */
const latestMessages = signal<readonly MessageRow[] | undefined>(undefined)

/** The newest block that `latestMessages` covers. */
let latestHeight = 0

export function LatestMessages() {
  const { error } = useAsync(refresh, [], { pollMs: (delayMs) => delayMs ?? refreshMs })
  const { value: messages, holder } = useFrozenWhileInUse(latestMessages.value)
  return (
    <Card title="Latest messages" aside={<Link to={{ view: 'namespaces' }}>Browse by namespace</Link>}>
      <div {...holder}>
        {error !== undefined && <Verdict ok={false}>{error}</Verdict>}
        {messages?.length === 0 ? (
          <p class="empty">
            The latest messages look like those that open sealed ones. Open a block to see all of its
            messages.
          </p>
        ) : messages !== undefined ? (
          <MessageTable messages={messages} omit="Id" />
        ) : finalHeight.value === 0 ? (
          <p class="empty">
            No messages yet. <Link to={{ view: 'send' }}>Send the first one</Link>, or run{' '}
            <code>diseq send 'hello'</code>.
          </p>
        ) : (
          error === undefined && <p class="empty">Loading…</p>
        )}
      </div>
    </Card>
  )
}

/** Adds the messages of new blocks, and returns the delay until the next refresh. */
async function refresh(): Promise<number> {
  const known = latestMessages.value ?? []
  const fresh = blocks.value.filter(({ height, messageCount }) => messageCount > 0 && height > latestHeight)
  if (fresh.length === 0) return known.length === 0 ? startupMs : refreshMs
  const messages: MessageRow[] = []
  let isLarge = false
  for (const { height, messageCount } of fresh.slice(-rowsMax).toReversed()) {
    if (messages.length >= rowsMax) break
    const found = await loadBlock(
      height,
      Array.from({ length: rowsMax }, (_, at) => messageCount - 1 - at),
    )
    if (found === undefined) throw new NodeError(`The node does not return block ${height}.`)
    const own = found.block.messages.filter(({ data }) => !isOpeningTraffic(data))
    messages.push(...own.map((each) => ({ ...each, height, time: found.block.time })).toReversed())
    isLarge ||= messageCount > largeMessages
  }
  latestMessages.value = [...messages, ...known].slice(0, rowsMax)
  latestHeight = fresh.at(-1)?.height ?? latestHeight
  return isLarge ? refreshLargeMs : refreshMs
}
