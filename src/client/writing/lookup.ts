// Looks messages up before they are sent again, and decides what a node's "unknown" is worth (protocol CL7 and CL8). With
// eras, a node that lacks a message's block would sequence the message a second time.
import { eraBlocksBounds } from '../../codec/index.ts'
import type { MessageId } from '../../types/index.ts'
import { ClientError } from '../core/errors.ts'
import type { OneNode } from '../core/options.ts'
import { requestJson } from '../core/requests.ts'
import { askAll } from '../core/survey.ts'
import type { NodeStatus } from '../json/replies.ts'
import { statesOf } from './finality.ts'

/** The API's limit on messages per request. */
export const maxMessagesPerRequest = 10_000
/** Assumed minimum block interval, which gives a lower bound on an era's duration. */
const blockMinMs = 5
const statusRepeatsMax = 8

/** How far back in the chain a message may be. */
export interface Age {
  /** No earlier block contains it. */
  readonly minHeight: number
  /** When it was first sent, on the client's clock. Absent if a node has named `minHeight`, which needs no assumption. */
  readonly sentAtMs?: number
}

export interface Lookup {
  /** The states of the messages that are not settled. */
  readonly open: Map<MessageId, 'pending' | 'unknown'>
  /** The nodes that have answered. */
  readonly nodeIds: Set<string | undefined>
}

type Status = Partial<NodeStatus> & { readonly nodeId?: string | undefined }

/** @param waitMs how long all requests together may be held. @throws ClientError */
export async function lookUp(context: OneNode, ids: readonly MessageId[], waitMs = 0): Promise<Lookup> {
  const lookup: Lookup = { open: new Map(ids.map((id) => [id, 'unknown'])), nodeIds: new Set() }
  const untilMs = context.now() + waitMs
  for (let at = 0; at < ids.length; at += maxMessagesPerRequest) {
    const some = ids.slice(at, at + maxMessagesPerRequest)
    const { states, nodeId } = await statesOf(context, some, {
      waitMs: Math.max(0, Math.round(untilMs - context.now())),
    })
    lookup.nodeIds.add(nodeId)
    for (const [index, { id = some[index] as MessageId, state }] of states.entries())
      if (state === 'pending' || state === 'unknown') lookup.open.set(id, state)
      else lookup.open.delete(id)
  }
  return lookup
}

export async function statusOf(context: OneNode): Promise<Status> {
  const { body, nodeId } = await requestJson(context, { path: '/v1/status' })
  return { ...(body as Partial<NodeStatus> | null), nodeId }
}

/** The status of the node that has looked messages up. If a load balancer hides it, that node may have pruned any block. */
export async function statusAfter(context: OneNode, { nodeIds }: Lookup): Promise<Status> {
  for (let repeats = 0; ; repeats++) {
    const status = await statusOf(context)
    const isFound = nodeIds.has(status.nodeId)
    if (isFound && nodeIds.size === 1) return status
    if (isFound || repeats === statusRepeatsMax)
      return { ...status, firstHeight: Infinity, nodeId: isFound ? status.nodeId : [...nodeIds][0] }
  }
}

/** The only node behind a load balancer that may get the messages which it has cleared; undefined if any may. One that lags
 *  will find them in blocks that another has pruned. */
export function clearingNodeOf(status: Status): string | undefined {
  return status.eraBlocks || isLagging(status) ? status.nodeId : undefined
}

/** @throws ClientError if the node may lack recent blocks. Writers treat it as a node that is still starting. */
export function requireCurrent(node: string, status: Status): void {
  if (!isLagging(status)) return
  const sentence = `${node} may be behind the chain: ${status.reason ?? status.reasonCode}`
  throw new ClientError('failed', sentence, { node, status: 503 })
}

/** Whether a node that is not ready for this reason may lack any number of blocks. */
export function isLagging({ reasonCode }: { readonly reasonCode?: string | undefined }): boolean {
  return reasonCode === 'catching-up' || reasonCode === 'no-validators'
}

/** Whether a node would recognize a message of this age if it were final. Every node keeps an era's ids (E7). One that lags
 *  may not have heard of eras yet, and may skip blocks (E8). With eras, so may an archive node that turns out to be stranded. */
function covers(status: Status, { minHeight, sentAtMs = -Infinity }: Age, nowMs: number): boolean {
  const { finalHeight = 0, firstHeight = 1, eraBlocks = 0 } = status
  if (nowMs - sentAtMs <= (eraBlocks || eraBlocksBounds[0]) * blockMinMs) return true
  if (isLagging(status)) return eraBlocks === 0 && status.usesStateSync === false
  return eraBlocks === 0 || minHeight >= firstHeight || minHeight > Math.max(1, finalHeight + 1 - eraBlocks)
}

/** The unknown messages that this node must not get, because it may lack their blocks: those that another node reports as
 *  `settled`, and those that stay `uncertain`. @throws ClientError if the node may be able to tell once it has caught up. */
export async function unsafeAmong(
  context: OneNode,
  { open, status }: Pick<Lookup, 'open'> & { readonly status: Status },
  ages: ReadonlyMap<MessageId, Age>,
): Promise<ReadonlyMap<MessageId, 'settled' | 'uncertain'>> {
  const unsafe = new Map<MessageId, 'settled' | 'uncertain'>()
  const doubted = [...ages].filter(
    ([id, age]) => open.get(id) === 'unknown' && !covers(status, age, context.now()),
  )
  if (doubted.length === 0) return unsafe
  const ids = doubted.map(([id]) => id)
  const all = { ...context, nodes: context.endpoints.writeOrder, busyTimeoutMs: 0 }
  const ask = async (own: OneNode) => {
    // This node has answered already, which starts the others' grace period.
    if (own.node === context.node) return []
    const lookup = await lookUp(own, ids)
    return [{ open: lookup.open, status: await statusAfter(own, lookup) }]
  }
  const others = (await askAll(all, ask, (answer) => answer.length > 0)).answers.flat()
  // Another node's "unknown" helps only if its blocks reach up to this node's.
  const joinHeight = Math.min(status.firstHeight ?? 1, status.finalHeight ?? 0)
  const witnesses = others.filter(
    (other) => !isLagging(other.status) && (other.status.finalHeight ?? 0) >= joinHeight,
  )
  for (const [id, age] of doubted)
    if (others.some((other) => !other.open.has(id))) unsafe.set(id, 'settled')
    else if (!witnesses.some((other) => covers(other.status, age, context.now()))) unsafe.set(id, 'uncertain')
  if ([...unsafe.values()].includes('uncertain')) requireCurrent(context.node, status)
  return unsafe
}

/** Call before a request is repeated that a node may have stored long ago. @returns as `clearingNodeOf`
 *  @throws ClientError, with status 410 if this node could sequence one of the messages again. */
export async function requireRepeatable(
  context: OneNode,
  ages: ReadonlyMap<MessageId, Age>,
): Promise<string | undefined> {
  const status = await statusIfShown(context)
  if ([...ages.values()].every((age) => covers(status, age, context.now()))) return clearingNodeOf(status)
  const lookup = await lookUp(context, [...ages.keys()])
  const after = await statusAfter(context, lookup)
  const unsafe = await unsafeAmong(context, { ...lookup, status: after }, ages)
  if (unsafe.size === 0) return clearingNodeOf(after)
  const { node } = context
  const sentence = `an earlier attempt may have made messages final in blocks that ${node} lacks; look them up at an archive node: ${[...unsafe.keys()].join(' ')}`
  throw new ClientError('failed', sentence, { node, status: 410 })
}

/** A proxy may allow only writes. */
export function statusIfShown(context: OneNode): Promise<Status> {
  return statusOf(context).catch((error: unknown) => {
    if (error instanceof ClientError && (error.code === 'refused' || error.code === 'bad-reply')) return {}
    throw error
  })
}
