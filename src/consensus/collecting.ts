// Collects pool commitments and decides when this validator issues its own (K1, K3).
import { exceedsByzantine, powerOf } from '../quorum/index.ts'
import type { PoolCommitment, Verified } from '../types/index.ts'
import { equalBytes } from '../util/bytes.ts'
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

/** K3: if the pool triggered the request for a commitment, the driver may have signed none, for example because the
 *  pool held only the last block's batches. So once the pool is empty, the request is forgotten. The next trigger must
 *  repeat it, or the height could stall forever. */
export function notePool(state: CoreState, hasWork: boolean): void {
  state.hasWork = hasWork
  if (hasWork || !state.commitmentIsTentative) return
  state.commitmentAskedFor = state.context.height - 1
  state.commitmentIsTentative = false
}

/** K1: records our own commitment for this height or the next, so that it is not requested again. */
export function noteOwnCommitment(state: CoreState, commitment: PoolCommitment): void {
  state.commitmentAskedFor = Math.max(state.commitmentAskedFor, commitment.height)
  state.commitmentIsTentative = false
}

/** K3: whether other validators have started the height. This takes power above l, because validators with less may all
 *  be Byzantine, or be absent ones that commit early in order to rejoin. */
export function isHeightStarted({ context, heardFrom }: Pick<CoreState, 'context' | 'heardFrom'>): boolean {
  const { powers, thresholds } = context.voters
  return exceedsByzantine(thresholds, powerOf(powers, heardFrom))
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

/** K3: an absent validator issues its commitments for a height and the next as soon as the first starts, even with an
 *  empty pool. Otherwise a distant validator's commitment would always arrive after a quorum's, no block would attach
 *  it, and L2 would keep the validator demoted forever. This rule runs before `commitPool`, because a request from that
 *  rule may yield no commitment, and the height could then stall. */
export function commitEarly(state: CoreState, outputs: Output[]): boolean {
  const { height, isAbsent, nextVoters } = state.context
  const due = Math.max(height, state.commitmentAskedFor + 1)
  if (!isAbsent || due > height + 1 || (due > height && nextVoters.self === undefined)) return false
  state.commitmentAskedFor = due
  outputs.push({ kind: 'make-commitment', height: due, evenIfEmpty: true })
  return true
}
