// Looks up the states of messages at a node. With a genesis file, it verifies the positions of final ones (protocol
// CL11).
import { heightOfPositionsProof, verifyPositions } from '../../proofs/positions.ts'
import type { MessageId } from '../../core/types/index.ts'
import { ClientError } from '../transport/errors.ts'
import { bodyOf, type Reply } from '../transport/exchange.ts'
import type { OneNode } from '../transport/options.ts'
import { requestJson } from '../transport/requests.ts'
import type { MessageState } from '../json/replies.ts'
import { answerOf, type OfBlock } from '../verifying/fetch-proof.ts'
import type { KnownSets } from '../verifying/known-sets.ts'
import type { SenderAnchor, BlockName } from './anchor.ts'

/** The API's limit on messages per request. */
export const maxMessagesPerRequest = 10_000

export interface KnownState extends Omit<MessageState, 'state'> {
  /** `unproven` is the client's own state, for a final message whose proof did not fit into the response. */
  readonly state: MessageState['state'] | 'unknown' | 'unproven'
}

type Position = KnownState & { readonly height: number; readonly index: number }

/** A node's watermark, from the header `diseq-settled` (protocol CL10). As of this block, no message with a ticket up
 *  to `ticket` is pending. Those of them with a ticket above `dropped` are final; the others may have expired instead. */
export interface Watermark extends BlockName {
  readonly ticket: number
  readonly dropped: number
}

interface Lookup {
  /** In the order of the ids. */
  readonly states: readonly KnownState[]
  readonly watermark: Watermark | undefined
}

interface Query {
  readonly ids: readonly MessageId[]
  /** Whether positions must be proven, if the client has a genesis file. */
  readonly isProven: boolean
  /** How long the node may hold the request open while the messages are pending (a long poll). */
  readonly waitMs?: number
}

export function isFinal(known: KnownState): known is MessageState {
  return known.state === 'final'
}

/** Whether the node reports that the message cannot become final. The node may be wrong or faulty, so this is only a
 *  claim. */
export function isRejected({ state }: Pick<KnownState, 'state'>): boolean {
  return state === 'expired' || state === 'refused'
}

/** Turns a node's report that a message is `expired` or `refused` into a ClientError. */
export function rejectionOf(node: string, { state, reason }: KnownState, index?: number): ClientError {
  const sentence = `${node} reports the message as ${state}${typeof reason === 'string' ? `: ${reason}` : ''}`
  return new ClientError('refused', sentence, { node, index })
}

export function watermarkOf({ settled }: Reply): Watermark | undefined {
  const [, ticket, height, id, dropped] =
    /^(\d{1,15})\/(\d{1,15})\/(\w+)\/(\d{1,15})$/.exec(settled ?? '') ?? []
  return id === undefined
    ? undefined
    : { ticket: Number(ticket), height: Number(height), id, dropped: Number(dropped) }
}

/** Asks one node, and moves the anchor to the blocks of the final messages. @throws ClientError */
export async function lookUp(
  context: OneNode,
  anchor: SenderAnchor,
  { ids, isProven, waitMs = 0 }: Query,
): Promise<Lookup> {
  const sets = isProven ? anchor.sets : undefined
  const path = `/v1/messages/${sets === undefined ? 'states' : 'proofs'}`
  const reply = await requestJson(context, { path, json: JSON.stringify({ ids }), waitMs })
  const [states, watermark] = [statesIn(reply, ids), watermarkOf(reply)]
  const { node } = reply
  const finals = states.filter((each): each is Position => each.state === 'final')
  if (finals.length === 0) return { states, watermark }
  if (sets === undefined) {
    const height = finals.reduce((highest, each) => Math.max(highest, each.height), 0)
    await anchor.reach(
      context,
      watermark !== undefined && watermark.height >= height ? watermark : { height },
    )
    return { states, watermark }
  }
  const proven = new Set<KnownState>()
  for await (const [{ block }, positions] of byBlock(context, sets, reply, finals)) {
    anchor.accept(context, { height: block.header.height, id: block.id })
    for (const position of positions) proven.add(position)
  }
  if (proven.size === 0)
    throw new ClientError('bad-proof', `${node} cannot prove the positions that it reports`, { node })
  const ifProven = (each: KnownState): KnownState =>
    each.state !== 'final' || proven.has(each) ? each : { id: each.id, state: 'unproven' }
  return { states: states.map(ifProven), watermark }
}

/** @throws ClientError unless the response has a valid state for each requested id, in order. This catches a response
 *  that a proxy has cached for another request. */
function statesIn(reply: Reply, ids: readonly MessageId[]): readonly KnownState[] {
  const { messages } = bodyOf<{ readonly messages: readonly KnownState[] }>(reply, 'messages')
  const isValid = (each: KnownState, at: number) =>
    each?.id === ids[at] &&
    (each.state === 'final'
      ? Number.isSafeInteger(each.height) && Number.isSafeInteger(each.index)
      : ['pending', 'unknown', 'expired', 'refused'].includes(each.state))
  if (Array.isArray(messages) && messages.length === ids.length && messages.every(isValid)) return messages
  throw new ClientError(
    'bad-reply',
    `${reply.node} did not answer for the messages that it was asked about`,
    reply,
  )
}

async function* byBlock(
  context: OneNode,
  sets: KnownSets,
  reply: Reply,
  finals: readonly Position[],
): AsyncGenerator<[OfBlock, readonly Position[]]> {
  const { blocks } = bodyOf<{ readonly blocks: unknown }>(reply, 'blocks')
  const byHeight = Map.groupBy(finals, ({ height }): number | undefined => height)
  for (const body of Array.isArray(blocks) ? blocks : []) {
    const height = heightOfPositionsProof(sets.trust, body)
    const positions = byHeight.get(height)
    if (positions === undefined) return
    byHeight.delete(height)
    const check = (proof: unknown) => verifyPositions({ trust: sets.trust, proof, positions })
    const answer = await answerOf(context, sets, { ...reply, body }, check)
    if (answer !== undefined) yield [answer, positions]
  }
}
