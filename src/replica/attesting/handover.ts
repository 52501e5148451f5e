// Tracks whether contracts still need an outgoing validator's signature (EA8).
import type { SignedList } from '../../codec/index.ts'
import type { ValidatorIndex } from '../../types/index.ts'
import { equalBytes } from '../../util/bytes.ts'
import type { KeptLists } from './kept-lists.ts'
import type { AttestingOptions } from './options.ts'

export class Handover {
  readonly #options: AttestingOptions
  readonly #kept: KeptLists
  /** For each validator, the awaited list whose successor that validator is known to store. */
  readonly #keepers = new Map<ValidatorIndex, SignedList>()

  constructor(options: AttestingOptions, kept: KeptLists) {
    this.#options = options
    this.#kept = kept
  }

  /** The last list that includes this validator. Defined from when it leaves the set until validators with power > f,
   *  and thus an honest one, store a successor of that list. */
  get awaited(): SignedList | undefined {
    const { sets, keys, attestingKey } = this.#options
    const leftAt = sets.leftAt(keys.votingKey)
    if (attestingKey === undefined || leftAt === undefined) return undefined
    // Only a list's addresses are signed, and any validator can bind this one, even in a later set.
    const last = this.#kept.all.findLast(
      ({ height, attesters }) =>
        height + 2 < leftAt && attesters.some(({ address }) => equalBytes(address, attestingKey.address)),
    )
    const { powers, thresholds } = sets.newest
    const power = powers.reduce((sum, each, at) => (this.#keepers.get(at) === last ? sum + each : sum), 0)
    return power > thresholds.faultyMax ? undefined : last
  }

  /** Call with the lists that a validator claims to store. */
  note(validator: ValidatorIndex, lists: readonly SignedList[]): void {
    const { sets, keys } = this.#options
    const { awaited } = this
    const leftAt = sets.leftAt(keys.votingKey)
    if (awaited === undefined || leftAt === undefined) return
    if (lists.some((list) => list.height + 2 >= leftAt && this.#kept.takes(awaited, list)))
      this.#keepers.set(validator, awaited)
  }
}
