// The voting rules (protocol V1 to V4). Each rule performs at most one pending action and returns whether the state
// changed.
import { exceedsFaulty, powerOf } from '../quorum/index.ts'
import { mark } from '../../util/marks.ts'
import type { Block, BlockId, View } from '../types/index.ts'
import { leaderOf } from './leader.ts'
import type { Output } from './output.ts'
import { type CoreState, type ViewState, viewOf } from './state.ts'

/** V1: votes once per view to notarize the leader's proposal. The block must be valid, justified by certificates of the
 *  earlier views (`isJustified`), and have all its batches available. */
export function notarize(state: CoreState, outputs: Output[]): boolean {
  const { proposal, own } = state.views.get(state.view) ?? {}
  // A leader does not wait to receive its own proposal, so the proposal and the leader's vote share one disk write and
  // one packet.
  const blockId = proposal?.blockId ?? own?.proposed
  if (blockId === undefined || own?.notarize !== undefined) return false
  const block = checkBlock(state, blockId, outputs)
  return block !== undefined && signNotarize(state, block, outputs)
}

/** Returns the block if it is valid and justified in the current view. Otherwise requests whatever is missing. */
export function checkBlock(state: CoreState, blockId: BlockId, outputs: Output[]): Block | undefined {
  const known = state.blocks.get(blockId)
  if (known === undefined) {
    const holders = [leaderOf(state.context.leaders, state.view)]
    outputs.push({ kind: 'fetch-block', blockId, holders })
    return undefined
  }
  const { block, verdict } = known
  if (verdict === 'invalid' || verdict === 'checking') return undefined
  if (!isJustified(state, { view: state.view, madeIn: block.header.view, blockId: block.id })) {
    outputs.push({ kind: 'fetch-view' })
    return undefined
  }
  if (verdict === 'valid') return block
  known.verdict = 'checking'
  outputs.push({ kind: 'check-block', block })
  return undefined
}

export function signNotarize(state: CoreState, block: Block, outputs: Output[]): boolean {
  if (state.context.voters.self === undefined) return false
  viewOf(state, state.view).own.notarize = block.id
  outputs.push({ kind: 'save-block', block })
  return sign(state, { kind: 'notarize', view: state.view, blockId: block.id }, outputs)
}

/** V2: votes to finalize a block that is notarized in any view, unless this validator voted to nullify that view. Also
 *  issues the pool commitment for the next height (K3), so that collecting commitments adds no latency under load. */
export function finalize(state: CoreState, outputs: Output[]): boolean {
  if (state.context.voters.self === undefined) return false
  for (const [view, { notarization, own }] of state.views) {
    if (notarization === undefined || own.nullify || own.finalize !== undefined) continue
    return signFinalize(state, { view, blockId: notarization.blockId }, outputs)
  }
  return false
}

export function signFinalize(
  state: CoreState,
  { view, blockId }: { readonly view: View; readonly blockId: BlockId },
  outputs: Output[],
): true {
  const { height, nextVoters } = state.context
  const { own } = viewOf(state, view)
  own.finalize = blockId
  sign(state, { kind: 'finalize', view, blockId }, outputs)
  if (nextVoters.self !== undefined && state.commitmentAskedFor <= height && state.blocks.has(blockId))
    outputs.push({ kind: 'make-commitment', height: height + 1, assuming: blockId, evenIfEmpty: false })
  return true
}

/** V3, V4: votes to nullify the current view if the view timed out without a notarization, if the leader gave up, or if
 *  so many validators have voted to nullify that one of them must be honest. A validator never votes to nullify a view
 *  after voting to finalize in it. */
export function nullify(state: CoreState, outputs: Output[]): boolean {
  const view = state.views.get(state.view)
  return view !== undefined && isGivenUp(state, view) && signNullify(state, view, outputs)
}

export function isGivenUp(state: CoreState, view: ViewState): boolean {
  if (view.timedOut && view.notarization === undefined) return true
  if (view.nullifies.has(leaderOf(state.context.leaders, state.view))) return true
  if (state.ownBlock === 'unbuildable' && view.own.proposed === undefined) return true
  // Most views have no nullify vote, and this rule runs in every step.
  if (view.nullifies.size === 0) return false
  const { powers, thresholds } = state.context.voters
  return exceedsFaulty(thresholds, powerOf(powers, view.nullifies.keys()))
}

export function signNullify(state: CoreState, view: ViewState, outputs: Output[]): boolean {
  if (state.context.voters.self === undefined) return false
  if (view.own.finalize !== undefined || view.own.nullify) return false
  if (view.own.notarize !== undefined) mark('a validator gave up a view in which it had notarized')
  view.own.nullify = true
  return sign(state, { kind: 'nullify', view: state.view }, outputs)
}

/** P4, P5: whether certificates justify a proposal. A new block needs a nullification of every earlier view. A
 *  re-proposed block needs its notarization from an earlier view, and a nullification of every view since. */
function isJustified(state: CoreState, proposed: { view: View; madeIn: View; blockId: BlockId }): boolean {
  for (let below = proposed.view - 1; below >= 0; below--) {
    const view = state.views.get(below)
    if (proposed.madeIn < proposed.view && view?.notarized.has(proposed.blockId)) return true
    if (view?.nullification === undefined) return false
  }
  return proposed.madeIn === proposed.view
}

function sign(
  state: CoreState,
  vote: { kind: 'notarize' | 'finalize'; view: View; blockId: BlockId } | { kind: 'nullify'; view: View },
  outputs: Output[],
): true {
  outputs.push({ kind: 'sign-vote', body: { ...vote, height: state.context.height } })
  return true
}
