// Consensus rules specific to the synchronous fault model (protocol §8), in which D bounds the network delay. Each
// exported function is one rule: it performs at most one pending action and returns whether the state changed.
//
// A validator is absent if no recent block attaches its pool commitment. Absent validators and those convicted of
// equivocation are demoted: leaders do not wait for them (L2). A notarization is strong if its signers hold so much
// power that any two such groups share an honest validator.
import type { Block, BlockId, Notarization, View } from '../../types/index.ts'
import { enterView } from '../certificates.ts'
import { leaderOf } from '../leader.ts'
import type { Output } from '../output.ts'
import { isToPropose, proposeOn } from '../proposing.ts'
import { type SynchronousCore, viewOf } from '../state.ts'
import { armViewTimer } from '../timers.ts'
import { checkBlock, isGivenUp, signFinalize, signNotarize, signNullify } from '../voting.ts'
import { isEarly, passedOn } from './forwarding.ts'
import type { HeldNotarization, SynchronousView } from './state.ts'
import { isFollowed, isPresent, lockMs, proposalMs, rollCallMs, silenceMs } from './waits.ts'

/** L2: the number of recent blocks that decide absence. Once in this many blocks, a leader waits for absent validators
 *  that have come back online. */
const absenceBlocks = 16

/** P1s, P2s: the leader proposes once it has all commitments or its wait has timed out. */
export function propose(state: SynchronousCore, outputs: Output[]): boolean {
  return isToPropose(state) && mayPropose(state) && proposeOn(state, highestBelow(state), outputs)
}

/** V1s, V1c: votes to notarize the leader's proposal, once the block is valid and `mayNotarize` allows it. */
export function notarize(state: SynchronousCore, outputs: Output[]): boolean {
  const { proposal, own } = state.views.get(state.view) ?? {}
  if (proposal === undefined || own?.notarize !== undefined) return false
  const block = checkBlock(state, proposal.blockId, outputs)
  if (block === undefined || state.context.voters.self === undefined || !mayNotarize(state, block))
    return false
  // V8s: if the proposal arrived before its view began, forward it again. Peers that were many views behind may have
  // dropped the first copy.
  if (isEarly(state, block.id)) outputs.push(passedOn(proposal))
  return signNotarize(state, block, outputs)
}

/** V2s: votes to finalize a notarized block of the current view, once `finalizableOf` allows it. */
export function finalize(state: SynchronousCore, outputs: Output[]): boolean {
  if (state.context.voters.self === undefined) return false
  const blockId = finalizableOf(state)
  return blockId !== undefined && signFinalize(state, { view: state.view, blockId }, outputs)
}

/** V4s: votes to nullify the current view. This can happen before any message for the view has arrived. */
export function nullify(state: SynchronousCore, outputs: Output[]): boolean {
  const view = viewOf(state, state.view)
  if (!mayNullify(state)) return false
  return (isLeaderSilent(state) || isGivenUp(state, view)) && signNullify(state, view, outputs)
}

/** V6s: advances to the next view 2D after the view's first notarization arrived. */
export function leaveView(state: SynchronousCore): boolean {
  const { nowMs, deltaMs } = state.synchrony
  const firstMs = state.views.get(state.view)?.synchronous.firstMs
  if (firstMs === undefined || nowMs < firstMs + 2 * deltaMs) return false
  enterView(state, state.view + 1)
  return true
}

/** V9s: arms the view timer. A notarized view does not count towards the timeout backoff, unless this validator had
 *  voted to nullify that view. Such a vote means that the timeout was too short. */
export function armTimer(state: SynchronousCore, outputs: Output[]): boolean {
  if (state.viewTimerArmed) return false
  let failed = state.view
  for (const [view, { notarization, own }] of state.views)
    if (view < state.view && notarization !== undefined && !own.nullify) failed -= 1
  return armViewTimer(state, failed, outputs)
}

function mayPropose(state: SynchronousCore): boolean {
  const { synchrony, view } = state
  if (!isPresent(state)) return false
  return synchrony.nowMs >= proposalMs(synchrony, view) || (view === 0 && isCollected(state))
}

/** P1s: whether all validators that are not demoted have sent commitments. Every `absenceBlocks` heights, absent
 *  validators that were heard from at the previous height must have sent theirs too. Without that exception, they would
 *  stay demoted forever. */
function isCollected({ context, commitments, synchrony }: SynchronousCore): boolean {
  const { height, voters, demoted } = context
  const isOpen = height % absenceBlocks === 0
  return voters.powers.every(
    (power, each) =>
      power === 0 ||
      commitments.has(each) ||
      (demoted.has(each) && !(isOpen && synchrony.heardBefore.has(each))),
  )
}

/** Whether a valid block proposed by the current view's leader may be notarized. */
function mayNotarize(state: SynchronousCore, block: Block): boolean {
  const { view, synchrony } = state
  if (!isPresent(state)) return false
  if (view > 0 && synchrony.nowMs < lockMs(synchrony)) return false
  const notarized = state.views.get(view)?.notarized
  if (notarized !== undefined && notarized.size > (notarized.has(block.id) ? 1 : 0)) return false
  if (view > 0 && rankOf(state, block.id) < lockOf(state)) return false
  return block.header.view < view || isRollCalled(state, block)
}

/** V1c: whether a new block attaches a commitment from every validator whose commitment had arrived by the roll call,
 *  the deadline for commitments. In view 0, no roll call is needed if only demoted validators are missing from the
 *  block. */
function isRollCalled({ view, context, synchrony }: SynchronousCore, block: Block): boolean {
  const attached = new Set(block.commitments.map(({ validator }) => validator))
  const { voters, demoted } = context
  if (
    view === 0 &&
    voters.powers.every((power, each) => power === 0 || attached.has(each) || demoted.has(each))
  )
    return true
  const atMs = view === 0 ? rollCallMs(synchrony) : lockMs(synchrony)
  if (synchrony.nowMs < atMs) return false
  for (const [validator, arrivedMs] of synchrony.commitmentsMs)
    if (arrivedMs <= atMs && !attached.has(validator)) return false
  return true
}

/** Rank of a block's highest notarization in an earlier view; 0 if there is none. Notarizations rank by view, and
 *  within a view a strong one ranks higher. */
function rankOf(state: SynchronousCore, blockId: BlockId): number {
  let best = 0
  for (const [view, { synchronous }] of state.views) {
    const held = synchronous.notarizations.get(blockId)
    if (held !== undefined && view < state.view) best = Math.max(best, rankAt(view, held))
  }
  return best
}

/** V1s: this validator's lock, the lowest rank that it may vote for. The lock is the highest rank among the earlier
 *  views' notarizations that had arrived by `lockMs`. */
function lockOf(state: SynchronousCore): number {
  const byMs = lockMs(state.synchrony)
  let best = 0
  for (const [view, { synchronous }] of state.views) {
    if (view >= state.view) continue
    for (const held of synchronous.notarizations.values()) best = Math.max(best, rankAt(view, held, byMs))
  }
  return best
}

/** P2s: the highest-ranked notarization of any earlier view. */
function highestBelow(state: SynchronousCore): Notarization | undefined {
  let best: { rank: number; certificate: Notarization } | undefined
  for (const [view, { synchronous }] of state.views) {
    if (view >= state.view) continue
    for (const held of synchronous.notarizations.values()) {
      const rank = rankAt(view, held)
      if (best === undefined || rank > best.rank) best = { rank, certificate: held.certificate }
    }
  }
  return best?.certificate
}

/** Rank of a notarization in `view`.
 *  @param byMs ignores anything that arrived after this time. */
function rankAt(
  view: View,
  { notedMs, strongMs }: HeldNotarization,
  byMs = Number.POSITIVE_INFINITY,
): number {
  if (notedMs > byMs) return 0
  return 2 * view + (strongMs !== undefined && strongMs <= byMs ? 2 : 1)
}

/** V2s: the block that may be finalized in the current view now. */
function finalizableOf(state: SynchronousCore): BlockId | undefined {
  const { synchronous, own } = state.views.get(state.view) ?? {}
  const { nowMs, deltaMs, enteredMs, presentFromMs } = state.synchrony
  if (synchronous?.firstMs === undefined || own?.finalize !== undefined || own?.nullify) return undefined
  // A1: a message that arrived while this validator counted as offline may have reached the others much earlier.
  if (!isPresent(state) || (synchronous.heardMs ?? 0) <= presentFromMs) return undefined
  const overMs = synchronous.firstMs + 2 * deltaMs
  if (overMs <= enteredMs) return undefined
  const blockId = nowMs < overMs ? strongOf(synchronous) : soleBlockOf(synchronous)
  return blockId !== undefined && mayFinalize(state, blockId) ? blockId : undefined
}

/** V2s: finalize at most one block per height. */
function mayFinalize(state: SynchronousCore, blockId: BlockId): boolean {
  for (const { own } of state.views.values())
    if (own.finalize !== undefined && own.finalize !== blockId) return false
  return true
}

/** V2s (a): the block with a strong notarization in this view. There is at most one, because two strong notarizations
 *  would share an honest voter. */
function strongOf({ notarizations }: SynchronousView): BlockId | undefined {
  for (const [blockId, { strongMs }] of notarizations) if (strongMs !== undefined) return blockId
  return undefined
}

/** V2s (b): the only block of the view that was notarized or proposed. */
function soleBlockOf({ notarizations, proposed }: SynchronousView): BlockId | undefined {
  const [blockId] = notarizations.keys()
  if (blockId === undefined || notarizations.size > 1) return undefined
  for (const other of proposed.keys()) if (other !== blockId) return undefined
  return blockId
}

/** V4s: whether the current view may be nullified. Views above 0 must wait, because nullifying view v also moves
 *  everyone past v−1. Other validators may still vote to finalize in v−1 for up to D after this validator has entered
 *  view v. */
function mayNullify({ view, synchrony }: SynchronousCore): boolean {
  return isFollowed(synchrony) && (view === 0 || synchrony.nowMs >= silenceMs(synchrony))
}

/** V4s: whether the commitment of view 0's leader is missing at the roll call. An honest leader's commitment would have
 *  arrived by then. */
function isLeaderSilent({ view, context, commitments, synchrony }: SynchronousCore): boolean {
  const isDue = view === 0 && synchrony.nowMs >= rollCallMs(synchrony)
  return isDue && !commitments.has(leaderOf(context.leaders, view))
}
