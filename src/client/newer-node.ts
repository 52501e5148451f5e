// Finds a node that has more blocks than the one a client follows. A node that is cut off from the validators still
// answers, and sends heartbeats for ever.
import { type HttpOptions, requestJson } from './http.ts'
import type { NodeStatus } from './replies.ts'

const askTimeoutMs = 5_000

export interface Followed {
  /** Place of the followed node in the list, which is read round and round. */
  readonly at: number
  /** The height for which the client waits. */
  readonly next: number | undefined
  readonly genesisHash: string | undefined
}

/** Steps from the followed node to the first one after it that has the block as final; 0 if none has. */
export async function stepsToAhead(http: HttpOptions, followed: Followed): Promise<number> {
  const { nodes } = http
  const others = nodes.slice(1).map((_, at) => nodes[(followed.at + at + 1) % nodes.length] ?? '')
  const answers = await Promise.all(
    others.map((node) => hasBlock({ ...http, nodes: [node], busyTimeoutMs: 0 }, followed)),
  )
  return answers.indexOf(true) + 1
}

async function hasBlock(http: HttpOptions, { next, genesisHash }: Followed): Promise<boolean> {
  if (next === undefined) return false
  try {
    const reply = await requestJson(http, { path: '/v1/status', timeoutMs: askTimeoutMs })
    const isOther = genesisHash !== undefined && (reply.genesisHash ?? genesisHash) !== genesisHash
    return !isOther && (reply.body as NodeStatus).finalHeight >= next
  } catch {
    // A node without an answer has nothing to offer.
    return false
  }
}
