// Tells a validator that left whether contracts still need its signature (EA8).
import type { SignedList } from '../../codec/index.ts'
import type { ValidatorIndex } from '../../types/index.ts'
import type { KeptLists } from './kept-lists.ts'
import type { AttestingOptions } from './options.ts'

export class Handover {
  readonly #options: AttestingOptions
  readonly #kept: KeptLists
  /** For each validator the list from which it was seen to keep a way on. */
  readonly #keepers = new Map<ValidatorIndex, SignedList>()

  constructor(options: AttestingOptions, kept: KeptLists) {
    this.#options = options
    this.#kept = kept
  }

  /** The last list that names this node after it left, until an honest validator keeps one that follows it. */
  get awaited(): SignedList | undefined {
    const { sets, keys, attestingKey } = this.#options
    if (attestingKey === undefined || sets.leftAt(keys.votingKey) === undefined) return undefined
    const self = sets.indexOf(keys.votingKey)
    const last = this.#kept.all.findLast(({ attesters }) =>
      attesters.some(({ validator }) => validator === self),
    )
    const { powers, thresholds } = sets.newest
    const power = powers.reduce((sum, each, at) => (this.#keepers.get(at) === last ? sum + each : sum), 0)
    return power > thresholds.faultyMax ? undefined : last
  }

  /** Call with lists that a validator says it keeps. */
  note(validator: ValidatorIndex, lists: readonly SignedList[]): void {
    const { sets, keys } = this.#options
    const { awaited } = this
    const leftAt = sets.leftAt(keys.votingKey)
    if (awaited === undefined || leftAt === undefined) return
    if (lists.some((list) => list.height + 2 >= leftAt && this.#kept.takes(awaited, list)))
      this.#keepers.set(validator, awaited)
  }
}
