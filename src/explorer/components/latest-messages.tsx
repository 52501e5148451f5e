// The latest messages, newest first, refreshed no faster than people can read. Requests to open and answers are
// left out: the row of their sealed message shows the result.
import { signal } from '@preact/signals'
import { isOpeningTraffic } from '../../core/codec/index.ts'
import { NodeError } from '../data/api.ts'
import { loadBlock, loadSummaries } from '../data/blocks.ts'
import { blocks, finalHeight, firstHeight } from '../data/feed.ts'
import type { HeightSummary } from '../data/replies.ts'
import { Card, Link, Verdict } from './common.tsx'
import { useAsync, useFrozenWhileInUse } from './hooks.ts'
import { type MessageRow, MessageTable } from './message-table.tsx'

const rowsMax = 12
const startupMs = 250
const refreshMs = 2_000
/** A block with more messages takes megabytes to download, so the next refresh comes later. */
const largeMessages = 500
const refreshLargeMs = 10_000
/** How far to look back if the feed has only empty blocks, and the most that one request returns. */
const lookBack = { blocks: 2_000, pageBlocks: 500 }

/** Outlives the view, so that a return to it needs only the new blocks. */
const latestMessages = signal<readonly MessageRow[] | undefined>(undefined)

/** The newest block that `latestMessages` covers. */
let latestHeight = 0

/** Set if looking back has found no message: the first block that was examined. */
const emptyFrom = signal<number | undefined>(undefined)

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
        ) : finalHeight.value === 0 || emptyFrom.value === 1 ? (
          <p class="empty">
            No messages yet. <Link to={{ view: 'send' }}>Send the first one</Link>, or run{' '}
            <code>diseq send 'hello'</code>.
          </p>
        ) : emptyFrom.value !== undefined ? (
          <p class="empty">
            No messages since block {emptyFrom.value.toLocaleString()}, as reported by this node. Browse by
            namespace for older ones.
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
  let fresh = blocks.value.filter((block) => hasMessages(block) && block.height > latestHeight)
  const [oldest] = blocks.value
  if (fresh.length === 0 && latestHeight === 0 && oldest !== undefined && emptyFrom.value === undefined)
    fresh = await blocksWithMessagesBefore(oldest.height)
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

function hasMessages({ messageCount }: HeightSummary): boolean {
  return messageCount > 0
}

/** The nearest earlier blocks that have messages, ascending. Sets `emptyFrom` if it finds none. */
async function blocksWithMessagesBefore(height: number): Promise<HeightSummary[]> {
  const lowest = Math.max(firstHeight.value, height - lookBack.blocks)
  for (let end = height; end > lowest; end -= lookBack.pageBlocks) {
    const from = Math.max(lowest, end - lookBack.pageBlocks)
    const found = (await loadSummaries(from, end - from)).filter(hasMessages)
    if (found.length > 0) return found
  }
  emptyFrom.value = lowest
  return []
}
