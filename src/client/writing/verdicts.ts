// Turns what a node says about the queue's messages into their results. With a genesis file, one node's word does not end
// a message, because the program may then sign it again (protocol CL11).
import type { MessageId } from '../../types/index.ts'
import { ClientError, isPruned } from '../core/errors.ts'
import { bodyOf } from '../core/exchange.ts'
import type { CallContext, OneNode } from '../core/options.ts'
import { requestJson } from '../core/requests.ts'
import { pollMs } from '../core/retries.ts'
import { askAll } from '../core/survey.ts'
import type { MessageState, NodeStatus } from '../json/replies.ts'
import type { Entry } from './entry.ts'
import type { Link, Sending } from './link.ts'
import {
  isSettled,
  type KnownState,
  lookUp,
  lookUpEverywhere,
  type Surveyed,
  witnessesNeeded,
} from './lookup.ts'

/** An entry's messages in a request. */
export interface Part {
  readonly entry: Entry
  readonly indexes: readonly number[]
}

type History = Pick<NodeStatus, 'finalHeight' | 'firstHeight'> & { readonly nodeId: string }

/** How often a node that is just short of a block is asked again. */
const catchUpPolls = 2

/** The states that hold. A message whose expiry the anchor has passed can get into no later block, so it leaves the queue;
 *  it is `expired` only if two nodes with all the blocks that could hold it lack it. Any other word is that node's refusal. */
export async function confirmed(
  link: Link,
  parts: readonly Part[],
  states: readonly KnownState[],
): Promise<readonly KnownState[]> {
  const { context, queue, anchor } = link.sending
  const { node } = link
  const isNegative = ({ state }: KnownState) => state === 'expired' || state === 'refused'
  if (anchor.sets === undefined || !states.some(isNegative)) return states
  await link.ask((own) => anchor.update(own))
  const { height } = anchor
  const histories = await historiesOf(context, height)
  const ids = states.filter(isNegative).map(({ id }) => id)
  const surveyed = await lookUpEverywhere(context, anchor, ids)
  const messages = parts.flatMap(({ entry, indexes }) => indexes.map((at) => ({ entry, at })))
  const unconfirmed: typeof messages = []
  const credible = states.map((known, position): KnownState => {
    if (!isNegative(known)) return known
    const { best, lackedBy } = surveyed.get(known.id) as Surveyed
    if (best.state === 'final') return best
    const { entry, at } = messages[position] as (typeof messages)[number]
    const expiresAt = entry.fieldsOf(at).expiresAt ?? Infinity
    const isWitness = ({ nodeId, firstHeight = 1, finalHeight }: History) =>
      lackedBy.includes(nodeId) && firstHeight <= entry.since && finalHeight >= expiresAt
    if (known.state === 'expired' && expiresAt <= height) {
      const witnesses = new Set(histories.filter(isWitness).map(({ nodeId }) => nodeId))
      if (witnesses.size >= witnessesNeeded(context)) return known
      unconfirmed.push({ entry, at })
    } else {
      const why = typeof known.reason === 'string' ? `: ${known.reason}` : ''
      const sentence = `${node} reports the message as ${known.state}${why}`
      link.revoke(entry, new ClientError('refused', sentence, { node, index: at }))
    }
    return { id: known.id, state: 'pending' }
  })
  for (const [entry, own] of Map.groupBy(unconfirmed, (each) => each.entry)) {
    const indexes = own.map(({ at }) => at)
    const sentence = `only ${node} reports the message as expired, which proves nothing; checkDelivery can prove it for a signed message`
    queue.drop(entry, new ClientError('refused', sentence, { node, index: indexes[0] }), indexes)
  }
  return credible
}

/** A node keeps ids for longer than blocks, so it may report messages as final that it can no longer prove. They are given
 *  up if no node has their blocks. Otherwise they are resent, with the `since` that the client knows itself (protocol CL8).
 *  @throws the error, if it has another cause. */
export async function settleUnprovable(
  link: Link,
  parts: readonly Part[],
  error: unknown,
): Promise<undefined> {
  if (!(error instanceof ClientError && isPruned(error))) throw error
  const { context, queue, anchor } = link.sending
  const { states } = await link.ask((own) => lookUp(own, anchor, { ids: idsOf(parts), isProven: false }))
  const heights = new Map(
    states.flatMap(({ id, state, height }) => (state === 'final' ? [[id, height]] : [])),
  )
  if (heights.size === 0) throw error
  const histories = await historiesOf(context, anchor.height)
  const firstHeights = histories.map(({ firstHeight = 1 }) => firstHeight)
  const firstKept = histories.length >= witnessesNeeded(context) ? Math.min(...firstHeights) : 1
  for (const { entry, indexes } of parts) {
    const pruned: number[] = []
    for (const at of indexes) {
      const height = heights.get(entry.ids[at] as MessageId)
      if (height === undefined) continue
      // Only a duplicate can be below the entry's `since`.
      const lowest = entry.states[at]?.isDuplicate ? height : Math.max(height, entry.since)
      if (lowest < firstKept) pruned.push(at)
      else link.revoke(entry, error)
    }
    if (pruned.length === 0) continue
    link.isDoubted = true
    queue.drop(entry, error, pruned)
  }
  return undefined
}

/** The blocks that each node has, once it has had a moment to reach this height. A node that fails is skipped. */
async function historiesOf(context: CallContext, height: number): Promise<readonly History[]> {
  const ask = async (own: OneNode): Promise<History> => {
    for (let polls = 0; ; polls++) {
      const reply = await requestJson(own, { path: '/v1/status' })
      const status = bodyOf<NodeStatus>(reply)
      if (status.finalHeight >= height || polls === catchUpPolls)
        return { ...status, nodeId: reply.nodeId ?? own.node }
      await own.sleep(pollMs, own.signal)
    }
  }
  return (await askAll({ ...context, busyTimeoutMs: 0 }, ask)).answers
}

export function idsOf(parts: readonly Part[]): MessageId[] {
  return parts.flatMap(({ entry, indexes }) => indexes.map((at) => (entry.states[at] as MessageState).id))
}

/** Records the settled ones of the parts' states. */
export function settleAll(
  { queue, node }: Pick<Sending, 'queue'> & { readonly node: string },
  parts: readonly Part[],
  states: readonly KnownState[],
): void {
  let position = 0
  for (const { entry, indexes } of parts) {
    const settled = new Map<number, MessageState>()
    for (const at of indexes) {
      const known = states[position++] as KnownState
      if (isSettled(known)) settled.set(at, known)
    }
    queue.settle(entry, node, settled)
  }
}
