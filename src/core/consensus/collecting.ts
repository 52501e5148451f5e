// Collects pool commitments, each validator's signed list of its pending batches, and decides when this validator
// issues its own (protocol K1, K3). The consensus core only requests a commitment; the driver, which executes the
// core's outputs, signs it.
import { exceedsByzantine, isQuorum, powerOf } from '../quorum/index.ts'
import type { PoolCommitment, Verified } from '../types/index.ts'
import { equalBytes } from '../../util/bytes.ts'
import type { Output } from './output.ts'
import type { CoreState } from './state.ts'

/** K1: only a validator's first commitment counts. A different one is evidence of equivocation. */
export function noteCommitment(
  state: CoreState,
  commitment: Verified<PoolCommitment>,
  outputs: Output[],
): void {
  const known = state.commitments.get(commitment.validator)
  state.heardFrom.add(commitment.validator)
  if (commitment.validator === state.context.voters.self) noteOwnCommitment(state, commitment)
  if (known === undefined) {
    state.commitments.set(commitment.validator, commitment)
  } else if (!equalBytes(known.bytes, commitment.bytes)) {
    const first = { kind: 'pool-commitment' as const, commitment: known }
    outputs.push({ kind: 'evidence', pair: [first, { kind: 'pool-commitment', commitment }] })
  }
}

/** Records whether the pool has work. K3: a request that the pool triggered may yield no commitment, for example
 *  because the pool held only the last block's batches. Such a request is forgotten once the pool is empty, so that the
 *  next trigger makes a new one. Without a new request, the height could stall forever. */
export function notePool(state: CoreState, hasWork: boolean): void {
  state.hasWork = hasWork
  if (hasWork || !state.commitmentIsTentative) return
  state.commitmentAskedFor = state.context.height - 1
  state.commitmentIsTentative = false
}

/** K1: records our own commitment for this height or the next, so that the core does not request it again. One for the
 *  next height does not replace this height's: a validator that waited for that height (D7) has signed only the later
 *  one, and peers send it back. */
export function noteOwnCommitment(state: CoreState, commitment: PoolCommitment): void {
  const { height, voters } = state.context
  if (commitment.height > height && voters.self !== undefined && state.commitmentAskedFor < height) return
  state.commitmentAskedFor = Math.max(state.commitmentAskedFor, commitment.height)
  state.commitmentIsTentative = false
}

/** K3: whether other validators have started the height. Together those validators must hold more voting power than may
 *  be Byzantine. A smaller group may be all Byzantine, or may consist of absent validators (see `commitEarly`). */
export function isHeightStarted({ context, heardFrom }: Pick<CoreState, 'context' | 'heardFrom'>): boolean {
  const { powers, thresholds } = context.voters
  return exceedsByzantine(thresholds, powerOf(powers, heardFrom))
}

/** Whether the height has enough pool commitments for a block, which no further batch can then change. */
export function hasQuorumCommitted({
  context,
  commitments,
}: Pick<CoreState, 'context' | 'commitments'>): boolean {
  const { powers, thresholds } = context.voters
  return isQuorum(thresholds, powerOf(powers, new Set(commitments.keys())))
}

/** K1, K3: issues one pool commitment per height, once the pool has work, other validators have started the height, or
 *  an empty block is due. */
export function commitPool(state: CoreState, outputs: Output[]): boolean {
  const { height, voters } = state.context
  if (voters.self === undefined || state.commitmentAskedFor >= height) return false
  const evenIfEmpty = state.emptyBlockDue || isHeightStarted(state)
  if (!state.hasWork && !evenIfEmpty) return false
  state.commitmentAskedFor = height
  state.commitmentIsTentative = !evenIfEmpty
  outputs.push({ kind: 'make-commitment', height, evenIfEmpty })
  return true
}

/** K3: lets an absent validator rejoin. A validator is absent if no recent block attaches a commitment from it, and
 *  leaders do not wait for it (L2). As soon as height h starts, an absent validator issues its commitments for h and
 *  h+1, even with an empty pool. Without this head start, a distant validator's commitment would always arrive too late
 *  to be attached, and the validator would stay absent forever. This rule runs before `commitPool`, whose request may
 *  yield no commitment and could then stall the height. */
export function commitEarly(state: CoreState, outputs: Output[]): boolean {
  const { height, isAbsent, nextVoters } = state.context
  const due = Math.max(height, state.commitmentAskedFor + 1)
  if (!isAbsent || due > height + 1 || (due > height && nextVoters.self === undefined)) return false
  state.commitmentAskedFor = due
  outputs.push({ kind: 'make-commitment', height: due, evenIfEmpty: true })
  return true
}
