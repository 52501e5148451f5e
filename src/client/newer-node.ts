// Finds a node that is ahead of the one that a client is streaming from. A node that is partitioned from the
// validators keeps responding and sending heartbeats indefinitely.
import { unlessFrozen } from './failover.ts'
import { type HttpOptions, requestJson } from './http.ts'
import type { NodeStatus } from './replies.ts'

const askTimeoutMs = 5_000

export interface Followed {
  /** Index of the current node, modulo the number of nodes. */
  readonly at: number
  /** The height that the client is waiting for. */
  readonly next: number | undefined
  readonly genesisHash: string | undefined
}

/** The distance from the current node to the next one that has finalized the block; 0 if none has. */
export async function stepsToAhead(http: HttpOptions, followed: Followed): Promise<number> {
  const { nodes } = http
  const others = nodes.slice(1).map((_, at) => nodes[(followed.at + at + 1) % nodes.length] ?? '')
  const answers = await Promise.all(
    others.map((node) => hasBlock({ ...http, busyTimeoutMs: 0 }, node, followed)),
  )
  return answers.indexOf(true) + 1
}

async function hasBlock(http: HttpOptions, node: string, { next, genesisHash }: Followed): Promise<boolean> {
  if (next === undefined) return false
  try {
    const reply = await unlessFrozen(http, node, (own) =>
      requestJson(own, { path: '/v1/status', timeoutMs: askTimeoutMs }),
    )
    const isOther = genesisHash !== undefined && (reply.genesisHash ?? genesisHash) !== genesisHash
    return !isOther && (reply.body as NodeStatus).finalHeight >= next
  } catch {
    // Treat an unresponsive node as not ahead.
    return false
  }
}
