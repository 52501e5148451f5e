// Nodes of release 0.7.0 and earlier cannot check the age of a resend, so their status must show that it is safe (protocol CL8).
import { ClientError, TooOldToResend } from '../core/errors.ts'
import type { OneNode } from '../core/options.ts'
import { checksSince } from '../core/round-trip.ts'
import { readStatus, type Status } from './status.ts'

/** Checks by its status that a node keeps every block, and so would recognize a duplicate of any age.
 *  @returns that node's id, which the resend must name. @throws ClientError */
export async function requireAllBlocks(
  context: OneNode,
  nodeId: string | undefined,
): Promise<string | undefined> {
  const { node } = context
  const isNamed = (status: Status) => nodeId === undefined || (status.nodeId ?? nodeId) === nodeId
  const status = await readStatus(context, nodeId === undefined ? keepsAllBlocks : isNamed)
  if (!isNamed(status))
    throw new ClientError('refused', `${node} leads to another node`, { node, status: 412 })
  if (checksSince(status.nodeId)) return status.nodeId
  // A lagging node may report no eras although the chain has enabled them, so its status counts only if it is current.
  if (status.eraBlocks || status.usesStateSync !== false) requireCurrent(node, status)
  if (!keepsAllBlocks(status)) throw new TooOldToResend(node, Infinity)
  return status.nodeId
}

function keepsAllBlocks({ eraBlocks = 0, firstHeight = 1, usesStateSync }: Status): boolean {
  return eraBlocks === 0 || (usesStateSync !== true && firstHeight <= 1)
}

/** Nodes of release 0.6.0 and earlier refuse an `expiresAt` as too far ahead even while they are behind, and say so only in
 *  words. @throws ClientError if this node may be behind, so that the client tries another. */
export async function requireFinalRefusal(context: OneNode, { status, message }: ClientError): Promise<void> {
  if (status === 422 && message.includes('is too far ahead'))
    requireCurrent(context.node, await readStatus(context))
}

/** Whether a node that is not ready for this reason may lack any number of blocks. */
export function isLagging(reasonCode: string | undefined): boolean {
  return reasonCode === 'catching-up' || reasonCode === 'no-validators'
}

function requireCurrent(node: string, { reason, reasonCode }: Status): void {
  if (isLagging(reasonCode))
    throw new ClientError('failed', `${node} may be behind the chain: ${reason ?? reasonCode}`, {
      node,
      status: 503,
    })
}
