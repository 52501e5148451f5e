// Polls a network's final blocks over HTTP for `devnet`, with failover between nodes.
import { sleep } from '../../../client/transport/signals.ts'
import { type BlockReply, Client, ClientError } from '../../../client/index.ts'

interface BlockWatchOptions {
  /** Addresses of the running nodes. */
  readonly nodes: () => readonly string[]
  readonly onBlock: (block: BlockReply) => void
  readonly signal: AbortSignal
}

/** Short enough to look immediate, and a negligible load on a local server. */
const pollIntervalMs = 200

/** Reports each final block above `height`, in order, until the signal aborts. Polls once more after the abort. */
export async function watchBlocks(
  height: number,
  { nodes, onBlock, signal }: BlockWatchOptions,
): Promise<void> {
  let seen = height
  for (;;) {
    const isLastPoll = signal.aborted
    try {
      const client = new Client({ nodes: nodes(), busyTimeoutMs: 0, timeoutMs: 5_000 })
      const { finalHeight } = await client.status()
      while (seen < finalHeight) {
        const block = await client.block(seen + 1)
        if (block === undefined) break
        seen += 1
        onBlock(block)
      }
    } catch (error) {
      // No node is responding. Exited nodes are reported elsewhere, and starting nodes will respond soon.
      if (!(error instanceof ClientError || error instanceof TypeError)) throw error
    }
    if (isLastPoll) return
    await sleep(pollIntervalMs, signal)
  }
}

/** Waits until every running node responds, and returns the highest final height; undefined if the signal aborts
 *  first. */
export async function untilAllAnswer(
  nodes: () => readonly string[],
  signal: AbortSignal,
): Promise<number | undefined> {
  for (;;) {
    if (signal.aborted) return undefined
    const addresses = nodes()
    const clients = addresses.map(
      (address) => new Client({ nodes: [address], busyTimeoutMs: 0, timeoutMs: 5_000 }),
    )
    const asked = await Promise.allSettled(clients.map((client) => client.status()))
    const heights = asked.flatMap((answer) =>
      answer.status === 'fulfilled' ? [answer.value.finalHeight] : [],
    )
    if (heights.length > 0 && heights.length === addresses.length) return Math.max(...heights)
    await sleep(pollIntervalMs, signal)
  }
}
