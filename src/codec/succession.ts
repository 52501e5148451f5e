// Follows a validator's operator through rotations of its keys (protocol S10 and C9). The registry alone cannot tell a
// rotation from a removal and a later validator of the same name, so this compares each set with the one before it.
import type { PeerId, Validator, ValidatorIndex, ValidatorSet } from '../types/index.ts'

type Registry = readonly Pick<Validator, 'name' | 'power'>[]

/** What has become of the operator of a key. */
interface Fate {
  /** Its latest keys that are known. */
  readonly validator: Validator
  /** `unknown`: the keys have no power, and the change that took it is not known yet. */
  readonly state: 'current' | 'left' | 'unknown'
  /** The number of the first set without the operator, or the latest that it can be; 0 while it is a validator. */
  readonly leftIn: number
  /** The same for the key that was asked about. */
  readonly retiredIn: number
}

/** The incoming validator that succeeds each outgoing one: the only one of its name on either side of the change. */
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
  /** Increases whenever a fate may have changed. */
  version = 0
  #newest: ValidatorSet
  /** The validators with power, by the set's number. Only a quorum can add a set. */
  readonly #members = new Map<number, ReadonlySet<ValidatorIndex>>()
  /** For each change between two known sets, the outgoing validators and their successors. */
  readonly #departures = new Map<number, ReadonlyMap<ValidatorIndex, ValidatorIndex | undefined>>()
  #fates: ReadonlyMap<PeerId, Fate> | undefined

  constructor(first: ValidatorSet) {
    this.#newest = first
    this.note(first)
  }

  /** Sets may come in any order, and with gaps, as after a checkpoint. */
  note(set: ValidatorSet): void {
    const { number, validators } = set
    if (number >= this.#newest.number) this.#newest = set
    this.#members.set(number, new Set([...validators.keys()].filter((index) => hasPower(validators, index))))
    this.#compare(number)
    this.#compare(number + 1)
    this.#fates = undefined
    this.version += 1
  }

  /** By the peer id of each validator in the registry. */
  get fates(): ReadonlyMap<PeerId, Fate> {
    this.#fates ??= this.#trace()
    return this.#fates
  }

  /** The operator that left last, or may have; undefined if every change has kept them all. */
  get lastRemoval(): Fate | undefined {
    let last: Fate | undefined
    for (const fate of this.fates.values()) if (fate.leftIn > (last?.leftIn ?? 0)) last = fate
    return last
  }

  #compare(number: number): void {
    const [before, after] = [this.#members.get(number - 1), this.#members.get(number)]
    if (before === undefined || after === undefined) return
    const registryOf = (members: ReadonlySet<ValidatorIndex>) =>
      this.#newest.validators.map(({ name }, index) => ({ name, power: members.has(index) ? 1 : 0 }))
    const rotations = rotationsOf(registryOf(before), registryOf(after))
    const outgoing = [...before].filter((index) => !after.has(index))
    this.#departures.set(number, new Map(outgoing.map((index) => [index, rotations.get(index)])))
  }

  /** Goes back from the newest set, and stops at a gap: any change may have happened in it. */
  #trace(): Map<PeerId, Fate> {
    const { validators } = this.#newest
    const fates = validators.map((validator): Fate | undefined =>
      validator.power > 0 ? { validator, state: 'current', leftIn: 0, retiredIn: 0 } : undefined,
    )
    let { number } = this.#newest
    for (; this.#departures.has(number); number--)
      for (const [index, successor = -1] of this.#departures.get(number) ?? []) {
        const validator = validators[index]
        if (validator === undefined) continue
        // Older links may be forged (E9), with other names than the real registry has.
        const inherited = validators[successor]?.name === validator.name ? fates[successor] : undefined
        fates[index] ??= { validator, state: 'left', leftIn: number, ...inherited, retiredIn: number }
      }
    return new Map(
      validators.map((validator, index) => [
        validator.peerId,
        fates[index] ?? { validator, state: 'unknown', leftIn: number, retiredIn: number },
      ]),
    )
  }
}

function hasPower(validators: Registry, index: ValidatorIndex): boolean {
  return (validators[index]?.power ?? 0) > 0
}
