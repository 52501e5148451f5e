// Reads a node's status before a write. The response shows the node's chain (protocol CL1) and its next height (CL8).
import { exchange, type Reply } from '../core/exchange.ts'
import type { OneNode } from '../core/options.ts'
import { failureOf, fromAnyNode, whileBusy } from '../core/requests.ts'
import type { NodeStatus } from '../json/replies.ts'

const path = '/v1/status'

export type Status = Partial<NodeStatus> & { readonly nodeId: string | undefined }

/** A refusal gives an empty status, because a proxy may allow only writes.
 *  @param isWanted selects among the nodes behind a load balancer.
 *  @throws ClientError if the node is down or of another chain. */
export async function readStatus(context: OneNode, isWanted = (_: Status): boolean => true): Promise<Status> {
  const { nextHeights } = context.endpoints
  const endpoint = context.endpoints.of(context.node)
  const read = async () => {
    const reply = await exchange(context, { path })
    // The proxy cannot reach its node, so fail before the write. A write would get the same response, but could not be
    // proven to have stored nothing.
    if (reply.status >= 502 && reply.status <= 504) throw failureOf(context, reply, path)
    return reply
  }
  const findRepeatReason = (reply: Reply) => (isWanted(statusOf(reply)) ? undefined : 'other-node')
  const reply = await whileBusy(context, () => fromAnyNode(context, read, findRepeatReason))
  const status = statusOf(reply)
  endpoint.isReleaseUnknown = endpoint.nodeId === undefined && reply.status !== 200
  nextHeights.note(reply.nodeId ?? endpoint.nodeId, (status.finalHeight ?? Number.NaN) + 1)
  // A node that is not ready may lack the block that has enabled eras.
  if (status.isReady !== false) nextHeights.hasEras = status.eraBlocks !== 0
  return status
}

function statusOf({ status, body, nodeId }: Reply): Status {
  return { ...(status === 200 && (body as Partial<NodeStatus> | null)), nodeId }
}
