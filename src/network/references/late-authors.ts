// Decides for how long a voter asks leaders to attach a validator's commitments in full, after it had to request one.
// The voter keeps this record because leaders rotate: each of them would otherwise have to learn it for itself.
import type { Height, ValidatorIndex } from '../../types/index.ts'

/** In heights. A period doubles each time that a request follows soon after it. */
const period = { first: 8, max: 8_192 }

export class LateAuthors {
  /** At most one entry for each validator of the registry. */
  readonly #periods = new Map<ValidatorIndex, { readonly heights: number; readonly until: Height }>()

  /** Notes that a validator's commitment for a height had to be requested.
   *  @returns the last height at which its commitments should be attached. Undefined after an isolated request: jitter
   *  causes those too, and they cost less than attaching. */
  note(validator: ValidatorIndex, height: Height, validatorCount: number): Height | undefined {
    const last = this.#periods.get(validator)
    // The leader had not heard of the period, for example because it has restarted.
    if (last !== undefined && last.heights > 0 && height <= last.until) return last.until
    // Longer than a validator takes to withhold its commitment from each voter in turn.
    const memoryHeights = 16 + validatorCount
    const isRepeated = last !== undefined && height <= last.until + memoryHeights
    const heights = isRepeated ? Math.min(period.max, Math.max(period.first, 2 * last.heights)) : 0
    this.#periods.set(validator, { heights, until: height + heights })
    return isRepeated ? height + heights : undefined
  }
}
