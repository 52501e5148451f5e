// Lets a command wait for a node that is slightly behind. A script that learns of a block at one node often reaches the
// next node before that block does, or right after the node has started.
import { setTimeout as sleep } from 'node:timers/promises'
import { Client, ClientError, type NodeStatus } from '../client/index.ts'
import { Shortfall } from '../client/reading/latest.ts'
import { Failure } from './errors.ts'
import type { Terminal } from './terminal.ts'

/** A failure that the node's next block or connection may resolve. */
export class MaybeLagging extends Failure {}
/** A transient failure that always resolves in a healthy network. */
export class NotYet extends MaybeLagging {}

/** A node can be one block behind without knowing it. */
const graceMs = 3_000
const usualWaitMs = 30_000
const pollMs = 200

/** Retries `attempt` while it throws `MaybeLagging` or `Shortfall`: for 3 s, or for up to `waitMaxMs` if the failure is a `NotYet`, and
 *  30 s if the node reports that it is behind. Then rethrows the failure. `attempt` must not print before it fails. */
export async function retryWhileLagging<T>(
  node: string,
  terminal: Pick<Terminal, 'note'>,
  attempt: () => Promise<T>,
  waitMaxMs = usualWaitMs,
): Promise<T> {
  const startedAt = performance.now()
  for (let isNoted = false; ; await sleep(pollMs)) {
    const waitedMs = performance.now() - startedAt
    // Before the attempt, because the node may catch up right after a failed one.
    const mayLag = waitedMs < graceMs || (await isBehind(node))
    try {
      return await attempt()
    } catch (error) {
      const isLag = error instanceof MaybeLagging || error instanceof Shortfall
      const isTransient = error instanceof NotYet || (isLag && mayLag && waitedMs <= usualWaitMs)
      if (!isTransient || waitedMs > waitMaxMs) throw error
      if (isNoted || waitedMs < graceMs) continue
      terminal.note(`Retrying for up to ${waitMaxMs / 1000} s: ${error.message}`)
      isNoted = true
    }
  }
}

/** Whether the node is unready for a reason that resolves without operator action. */
export function isConnectingOrSyncing({ reasonCode = '' }: NodeStatus): boolean {
  return ['catching-up', 'no-validators', 'no-quorum'].includes(reasonCode)
}

/** Pending messages mean that a block is in progress, and other nodes may already have it. */
async function isBehind(node: string): Promise<boolean> {
  try {
    const status = await new Client({ nodes: [node] }).status()
    return isConnectingOrSyncing(status) || status.pool.messageCount > 0
  } catch (error) {
    if (error instanceof ClientError) return false
    throw error
  }
}
