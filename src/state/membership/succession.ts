// Follows a validator's operator through rotations of its keys (protocol S10 and C9). The registry alone cannot tell a
// rotation from a removal and a later validator of the same name, so this compares each set with the one before it.
import type { PeerId, Validator, ValidatorIndex, ValidatorSet } from '../../core/types/index.ts'
import type { PowerChange } from './denials.ts'

type Registry = readonly Pick<Validator, 'name' | 'power'>[]

/** The status of the operator (the company) that holds or once held a validator's keys. */
interface OperatorStatus {
  /** The registry entry with the operator's latest known keys. */
  readonly validator: Validator
  /** It is `unknown` if the keys have no voting power, and this node lacks the change that removed them. */
  readonly state: 'current' | 'left' | 'unknown'
}

/** Maps each outgoing validator to the incoming one that succeeds it. A change is a rotation only if exactly one validator
 *  of a name leaves, and exactly one of that name joins. */
export function rotationsOf(before: Registry, after: Registry): Map<ValidatorIndex, ValidatorIndex> {
  const changed = [...after.keys()].filter((index) => hasPower(before, index) !== hasPower(after, index))
  const rotations = new Map<ValidatorIndex, ValidatorIndex>()
  for (const index of changed) {
    const name = after[index]?.name
    const namesakes = changed.filter((other) => after[other]?.name === name)
    const successor = namesakes.find((other) => hasPower(after, other))
    if (name !== '' && namesakes.length === 2 && successor !== undefined && successor !== index)
      rotations.set(index, successor)
  }
  return rotations
}

export class Succession {
  /** Increases whenever an operator's status may have changed. */
  version = 0
  #newest: ValidatorSet
  /** The validators with voting power, by the set's number. It needs no bound, because only a quorum can add a set. */
  readonly #members = new Map<number, ReadonlySet<ValidatorIndex>>()
  /** For each change between two known sets, the outgoing validators and their successors. */
  readonly #departures = new Map<number, ReadonlyMap<ValidatorIndex, ValidatorIndex | undefined>>()
  #operators: ReadonlyMap<PeerId, OperatorStatus> | undefined

  constructor(first: ValidatorSet) {
    this.#newest = first
    this.note(first)
  }

  /** Records a set. Sets may arrive in any order, and with gaps, as they do after a checkpoint. */
  note(set: ValidatorSet): void {
    const { number, validators } = set
    if (number >= this.#newest.number) this.#newest = set
    this.#members.set(number, new Set([...validators.keys()].filter((index) => hasPower(validators, index))))
    this.#recordDepartures(number)
    this.#recordDepartures(number + 1)
    this.#operators = undefined
    this.version += 1
  }

  /** The status of each registry entry's operator, by the entry's peer id. */
  get operators(): ReadonlyMap<PeerId, OperatorStatus> {
    this.#operators ??= this.#resolveOperators()
    return this.#operators
  }

  /** Who joined and who left, between each two known sets. The changes across missing sets count as one. */
  get changes(): PowerChange[] {
    const sets = [...this.#members].sort(([a], [b]) => a - b).map(([, members]) => members)
    const onlyIn = (one: ReadonlySet<ValidatorIndex>, other: ReadonlySet<ValidatorIndex>) =>
      this.#newest.validators.filter((_, index) => one.has(index) && !other.has(index))
    return sets.map((after, at) => ({
      beneficiaries: onlyIn(after, sets[at - 1] ?? after),
      outgoing: onlyIn(sets[at - 1] ?? after, after).map(({ peerId }) => peerId),
    }))
  }

  #recordDepartures(number: number): void {
    const [before, after] = [this.#members.get(number - 1), this.#members.get(number)]
    if (before === undefined || after === undefined) return
    const registryOf = (members: ReadonlySet<ValidatorIndex>) =>
      this.#newest.validators.map(({ name }, index) => ({ name, power: members.has(index) ? 1 : 0 }))
    const rotations = rotationsOf(registryOf(before), registryOf(after))
    const outgoing = [...before].filter((index) => !after.has(index))
    this.#departures.set(number, new Map(outgoing.map((index) => [index, rotations.get(index)])))
  }

  /** Derives each entry's operator by walking back from the newest set. It stops at the first missing set, because any change may have happened there. */
  #resolveOperators(): Map<PeerId, OperatorStatus> {
    const { validators } = this.#newest
    const operators = validators.map((validator): OperatorStatus | undefined =>
      validator.power > 0 ? { validator, state: 'current' } : undefined,
    )
    for (let { number } = this.#newest; this.#departures.has(number); number--)
      for (const [index, successor = -1] of this.#departures.get(number) ?? []) {
        const validator = validators[index]
        if (validator === undefined) continue
        // `rotationsOf` has matched the names already, but perhaps in a set from an older link, which former validators can
        // forge (protocol E9). So a successor counts only if the newest registry also gives both entries the same name.
        const inherited = validators[successor]?.name === validator.name ? operators[successor] : undefined
        operators[index] ??= inherited ?? { validator, state: 'left' }
      }
    return new Map(
      validators.map((validator, index) => [
        validator.peerId,
        operators[index] ?? { validator, state: 'unknown' },
      ]),
    )
  }
}

function hasPower(validators: Registry, index: ValidatorIndex): boolean {
  return (validators[index]?.power ?? 0) > 0
}
