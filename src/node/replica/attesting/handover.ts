// Tracks whether contracts still need an outgoing validator's signature (EA8).
import type { AttesterList, SignedList } from '../../../core/codec/index.ts'
import type { ValidatorIndex } from '../../../core/types/index.ts'
import { equalBytes } from '../../../util/bytes.ts'
import type { FormerAttester } from '../ports.ts'
import type { KeptLists } from './kept-lists.ts'
import type { AttestingOptions } from './options.ts'

export class Handover {
  readonly #sets: AttestingOptions['sets']
  readonly #kept: KeptLists
  readonly #key: FormerAttester
  /** For each validator, the awaited list whose successor that validator is known to store. */
  readonly #keepers = new Map<ValidatorIndex, SignedList>()

  constructor({ sets }: AttestingOptions, kept: KeptLists, key: FormerAttester) {
    this.#sets = sets
    this.#kept = kept
    this.#key = key
  }

  /** A list with this validator from which contracts cannot safely advance yet. Undefined until it leaves the set. */
  get awaited(): AttesterList | undefined {
    if (this.#sets.leftAt(this.#key.votingKey) === undefined) return undefined
    return this.#last ?? this.#kept.ends().find((list) => this.#isMemberOf(list))
  }

  /** Call with the lists that a validator claims to store. */
  note(validator: ValidatorIndex, lists: readonly SignedList[]): void {
    const last = this.#last
    const leftAt = this.#sets.leftAt(this.#key.votingKey)
    if (last === undefined || leftAt === undefined) return
    if (lists.some((list) => list.height + 2 >= leftAt && this.#kept.takes(last, list)))
      this.#keepers.set(validator, last)
  }

  /** The last stored list with this validator, until validators with power > f, and thus an honest one, store a successor. */
  get #last(): SignedList | undefined {
    const last = this.#kept.all.findLast((list) => this.#isMemberOf(list))
    const { powers, thresholds } = this.#sets.newest
    const power = powers.reduce((sum, each, at) => (this.#keepers.get(at) === last ? sum + each : sum), 0)
    return power > thresholds.faultyMax ? undefined : last
  }

  /** Only a list's addresses are signed, and any validator can bind this one, even in a later set. A node that has
   *  stopped attesting does not derive its address, so it goes by the index. */
  #isMemberOf({ height, attesters }: AttesterList): boolean {
    const { votingKey, attestingKey } = this.#key
    if (height + 2 >= (this.#sets.leftAt(votingKey) ?? 0)) return false
    const own = this.#sets.indexOf(votingKey)
    return attesters.some(({ validator, address }) =>
      attestingKey === undefined ? validator === own : equalBytes(address, attestingKey.address),
    )
  }
}
