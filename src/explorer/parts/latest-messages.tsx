// The latest messages, fetched no more often than people can read them.
import { useEffect, useState } from 'preact/hooks'
import type { BlockMessage } from '../../client/index.ts'
import { loadBlock } from '../node/blocks.ts'
import { blocks, live, noteNamespaces } from '../node/feed.ts'
import { Link, useStill } from './common.tsx'
import { MessageTable } from './message-table.tsx'

const rowsMax = 12
/** Blocks that are fetched at a time, after those that fill the list at first. A busy chain makes more meanwhile, and the
 *  list leaves them out. */
const blocksMax = 4
const firstLookMs = 250
const refreshMs = 2_000
/** A block with more messages has megabytes, and is shown for longer. */
const largeMessages = 500
const refreshLargeMs = 10_000

interface Shown {
  readonly messages: readonly (BlockMessage & { readonly height: number })[]
  /** The newest block with messages, and their number. */
  readonly height: number
  readonly messageCount: number
}

export function LatestMessages() {
  const [latest, setLatest] = useState<Shown>()
  const { value: shown, holder } = useStill(latest)
  useEffect(() => {
    let isWanted = true
    let timer: ReturnType<typeof setTimeout> | undefined
    const look = async (last?: Shown): Promise<void> => {
      const next = (await loadAfter(last).catch(() => undefined)) ?? last
      if (!isWanted) return
      setLatest(next)
      const isLarge = next !== last && next !== undefined && next.messageCount > largeMessages
      const pauseMs = next === undefined ? firstLookMs : isLarge ? refreshLargeMs : refreshMs
      timer = setTimeout(() => void look(next), pauseMs)
    }
    void look()
    return () => {
      isWanted = false
      clearTimeout(timer)
    }
  }, [])
  return (
    <section {...holder} aria-labelledby="latest">
      <h2 id="latest">Latest messages</h2>
      {shown !== undefined ? (
        <Messages {...shown} />
      ) : (
        <p class="quiet">
          {live.value?.finalHeight === 0 ? (
            <>
              None yet. Send one from this page, or by <code>diseq send 'hello'</code>.
            </>
          ) : (
            'Asking the node …'
          )}
        </p>
      )}
    </section>
  )
}

function Messages({ messages, height, messageCount }: Shown) {
  return (
    <>
      <MessageTable messages={messages} />
      {messageCount > rowsMax && (
        <p class="quiet">
          <Link to={{ view: 'block', height }}>
            All {messageCount.toLocaleString()} of block {height}
          </Link>
        </p>
      )}
    </>
  )
}

/** Undefined if no later block has messages. */
async function loadAfter(last: Shown | undefined): Promise<Shown | undefined> {
  const fresh = blocks.value
    .filter(({ height, messageCount }) => messageCount > 0 && height > (last?.height ?? 0))
    .slice(last === undefined ? -rowsMax : -blocksMax)
    .toReversed()
  const [newest] = fresh
  if (newest === undefined) return undefined
  const messages: Shown['messages'][number][] = []
  for (const { height } of fresh) {
    if (messages.length >= rowsMax) break
    const found = await loadBlock(height, rowsMax)
    messages.push(...(found?.block.messages ?? []).map((each) => ({ height, ...each })))
  }
  noteNamespaces(messages.map(({ namespace }) => namespace))
  return {
    messages: [...messages, ...(last?.messages ?? [])].slice(0, rowsMax),
    height: newest.height,
    messageCount: newest.messageCount,
  }
}
