// Voting power sums and quorum thresholds, in integers and computed only here (protocol §1). `thresholdsOf` asserts the
// conditions for safety. In the letters that `Thresholds` defines below, the synchronous fault model requires Q > f and
// 2S − W > f, and the other models require 2Q − W > l.
import type { FaultModel, ValidatorIndex } from '../types/index.ts'

export interface Thresholds {
  /** W: the total voting power. */
  readonly powerTotal: number
  /** f: the voting power that may be faulty (offline or Byzantine). */
  readonly faultyMax: number
  /** l: the power that may be Byzantine. */
  readonly lyingMax: number
  /** Q: the power of a quorum, W − f. */
  readonly quorum: number
  /** S: the power of a strong quorum. Any two strong quorums share an honest validator. Defined only in the synchronous
   *  model, where two ordinary quorums may share none. */
  readonly strong?: number
}

/** Computes the thresholds of a validator set (protocol §1, table).
 *  @param powers by validator index, 0 for former validators.
 *  @throws RangeError unless the powers are integers whose sum is at least 1 and below 2^52. */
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

/** Total power of the given validators. Unknown indexes count as 0, and duplicates count once. */
export function powerOf(powers: readonly number[], validators: Iterable<ValidatorIndex>): number {
  let sum = 0
  for (const validator of new Set(validators)) sum += powers[validator] ?? 0
  return sum
}

export function isQuorum(thresholds: Thresholds, power: number): boolean {
  return power >= thresholds.quorum
}

/** Whether the power is at least S. Always false outside the synchronous model. */
export function isStrong({ strong }: Thresholds, power: number): boolean {
  return strong !== undefined && power >= strong
}

/** Whether the power exceeds f, so that at least one of the validators is online and honest. */
export function exceedsFaulty(thresholds: Thresholds, power: number): boolean {
  return power > thresholds.faultyMax
}

/** Whether the power exceeds l, so that at least one of the validators is not Byzantine. */
export function exceedsByzantine(thresholds: Thresholds, power: number): boolean {
  return power > thresholds.lyingMax
}

/** The members without whom the others have less power than `threshold`. */
export function indispensable<Member extends { readonly power: number }>(
  members: readonly Member[],
  threshold: number,
): Member[] {
  const total = members.reduce((sum, { power }) => sum + power, 0)
  return members.filter(({ power }) => power > 0 && total - power < threshold)
}
