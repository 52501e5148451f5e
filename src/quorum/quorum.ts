// Power sums and thresholds in integers, computed only here (protocol §1). Safety depends on 2Q − W > l, in the synchronous
// model on Q > f and 2S − W > f. `thresholdsOf` asserts it.
import type { FaultModel, ValidatorIndex } from '../types/index.ts'

export interface Thresholds {
  /** W: the power of all validators. */
  readonly powerTotal: number
  /** f: the power that may be faulty. */
  readonly faultyMax: number
  /** l: the power that may lie. */
  readonly lyingMax: number
  /** Q = W − f. */
  readonly quorum: number
  /** S: two sets of this power share an honest validator. Only in the synchronous model, where two quorums need not. */
  readonly strong?: number
}

/** Thresholds of a validator set (protocol §1, table). @param powers by validator index, 0 for those who have left:
 *  integers with a sum from 1 to below 2^52; others throw RangeError. */
export function thresholdsOf(powers: readonly number[], faultModel: FaultModel): Thresholds {
  const powerTotal = powers.reduce((sum, power) => sum + power, 0)
  const sound = powerTotal > 0 && powers.every((power) => Number.isInteger(power) && power >= 0)
  if (!sound || !Number.isSafeInteger(2 * powerTotal))
    throw new RangeError('powers must be non-negative integers')
  const faultyMax = Math.floor((powerTotal - 1) / (faultModel === 'byzantine' ? 3 : 2))
  const quorum = powerTotal - faultyMax
  if (faultModel === 'synchronous') {
    const strong = Math.floor((powerTotal + faultyMax) / 2) + 1
    if (quorum <= faultyMax || 2 * strong - powerTotal <= faultyMax)
      throw new RangeError('two strong quorums would share no honest validator')
    return { powerTotal, faultyMax, lyingMax: faultyMax, quorum, strong }
  }
  const lyingMax = faultModel === 'byzantine' ? faultyMax : 0
  if (2 * quorum - powerTotal <= lyingMax) throw new RangeError('two quorums would share no honest validator')
  return { powerTotal, faultyMax, lyingMax, quorum }
}

/** Power of distinct validators. An unknown index has none, and a repeated one counts once. */
export function powerOf(powers: readonly number[], validators: Iterable<ValidatorIndex>): number {
  let sum = 0
  for (const validator of new Set(validators)) sum += powers[validator] ?? 0
  return sum
}

export function isQuorum(thresholds: Thresholds, power: number): boolean {
  return power >= thresholds.quorum
}

/** Whether the power is at least S. Never outside the synchronous model. */
export function isStrong({ strong }: Thresholds, power: number): boolean {
  return strong !== undefined && power >= strong
}

/** Whether the power exceeds f: then at least one of the validators is alive and honest. */
export function exceedsFaulty(thresholds: Thresholds, power: number): boolean {
  return power > thresholds.faultyMax
}

/** Whether the power exceeds l: then at least one of the validators does not lie. */
export function exceedsLying(thresholds: Thresholds, power: number): boolean {
  return power > thresholds.lyingMax
}
