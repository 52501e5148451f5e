// Reads a node's status before a write. It shows the node's chain (protocol CL1), and a height below which no block can contain
// a message that is first sent now (CL8).
import { exchange, type Reply } from '../core/exchange.ts'
import type { OneNode } from '../core/options.ts'
import { fromAnyNode, whileBusy } from '../core/requests.ts'
import type { NodeStatus } from '../json/replies.ts'

export type Status = Partial<NodeStatus> & { readonly nodeId: string | undefined }

/** Any response will do, since a proxy may allow only writes. @param isWanted selects among the nodes of a load balancer.
 *  @throws ClientError if there is none, or it is of another chain. */
export async function readStatus(context: OneNode, isWanted = (_: Status): boolean => true): Promise<Status> {
  const read = () => exchange(context, { path: '/v1/status' })
  const findLack = (reply: Reply) => (isWanted(statusOf(reply)) ? undefined : 'other-node')
  const status = statusOf(await whileBusy(context, () => fromAnyNode(context, read, findLack)))
  context.endpoints.since.noteStatus(status)
  return status
}

function statusOf({ status, body, nodeId }: Reply): Status {
  return { ...(status === 200 && (body as Partial<NodeStatus> | null)), nodeId }
}
