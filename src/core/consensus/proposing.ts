// The leader's logic: when to propose, and which block (protocol P1, P2, P3).
import { isQuorum, powerOf } from '../quorum/index.ts'
import { mark } from '../../util/marks.ts'
import type { Block, BlockId, Certificate, Notarization } from '../types/index.ts'
import { leaderOf } from './leader.ts'
import type { Output } from './output.ts'
import { type CoreState, viewOf } from './state.ts'

/** Maximum number of certificates in a proposal. The latest are included; nodes request older ones. */
const justificationMax = 64

/** P2, P3: the leader of the current view proposes once. If an earlier view has a notarized block, the leader
 *  re-proposes the block of the highest such view. If none has, the leader builds a new block and proposes it when it
 *  is ready. */
export function propose(state: CoreState, outputs: Output[]): boolean {
  return isToPropose(state) && proposeOn(state, highestBelow(state), outputs)
}

export function isToPropose(state: CoreState): boolean {
  if (state.context.voters.self !== leaderOf(state.context.leaders, state.view)) return false
  const { own } = viewOf(state, state.view)
  return own.proposed === undefined && !own.nullify && state.ownBlock !== 'building'
}

/** Takes the next step towards a proposal in the current view. Returns whether the state changed.
 *  @param highest the notarization whose block is re-proposed; undefined for a new block. */
export function proposeOn(state: CoreState, highest: Notarization | undefined, outputs: Output[]): boolean {
  const justification = justificationOf(state, highest)
  if (justification === undefined) {
    outputs.push({ kind: 'fetch-view' })
    return false
  }
  if (highest !== undefined) {
    mark('a leader proposed a block of an earlier view again')
    return sign(state, { blockId: highest.blockId, justification }, outputs)
  }
  const { ownBlock } = state
  if (ownBlock === undefined) return buildBlock(state, outputs)
  if (typeof ownBlock === 'string') return false
  // This node built the block, so it has all batches and knows that the block is valid.
  const block = state.blocks.get(ownBlock.id)?.block ?? ownBlock
  state.blocks.set(block.id, { block, verdict: 'valid' })
  outputs.push({ kind: 'save-block', block })
  return sign(state, { blockId: block.id, block, justification }, outputs)
}

/** P1: requests a new block once a quorum's pool commitments have arrived. In view 0, the leader first gives the
 *  remaining validators a short grace period, unless they are all demoted (absent or convicted of equivocation). */
function buildBlock(state: CoreState, outputs: Output[]): boolean {
  const { context, commitments } = state
  const { powers, thresholds } = context.voters
  if (!isQuorum(thresholds, powerOf(powers, commitments.keys()))) return false
  const isComplete = powers.every(
    (power, validator) => power === 0 || commitments.has(validator) || context.demoted.has(validator),
  )
  if (!isComplete && !state.graceOver && state.view === 0) {
    if (state.graceArmed) return false
    state.graceArmed = true
    outputs.push({ kind: 'arm-timer', timer: { kind: 'grace', height: context.height }, growth: 0 })
    return true
  }
  state.ownBlock = 'building'
  const attached = [...commitments.values()].sort((a, b) => a.validator - b.validator)
  outputs.push({ kind: 'build-block', height: context.height, view: state.view, commitments: attached })
  return true
}

function sign(
  state: CoreState,
  proposed: { blockId: BlockId; block?: Block; justification: Certificate[] },
  outputs: Output[],
): true {
  viewOf(state, state.view).own.proposed = proposed.blockId
  const proposal = { height: state.context.height, view: state.view, ...proposed }
  outputs.push({ kind: 'sign-proposal', proposal })
  return true
}

function highestBelow(state: CoreState): Notarization | undefined {
  for (let below = state.view - 1; below >= 0; below--) {
    const notarization = state.views.get(below)?.notarization
    if (notarization !== undefined) return notarization
  }
  return undefined
}

/** The certificates that justify a proposal in the current view (P4, P5); undefined if any is missing. A re-proposal
 *  needs the notarization `highest` and a nullification of every view since. A new block needs a nullification of every
 *  earlier view. */
function justificationOf(state: CoreState, highest: Notarization | undefined): Certificate[] | undefined {
  const nullifications: Certificate[] = []
  for (let below = state.view - 1; below > (highest?.view ?? -1); below--) {
    const nullification = state.views.get(below)?.nullification
    if (nullification === undefined) return undefined
    nullifications.unshift(nullification)
  }
  if (highest === undefined) return nullifications.slice(-justificationMax)
  return [highest, ...nullifications.slice(1 - justificationMax)]
}
