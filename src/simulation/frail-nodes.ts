// Chooses a run's faulty nodes, always within the fault model. Byzantine validators have at most power l. Together
// with nodes that are permanently down or have lost their disk or record, they have at most power f.
import type { FaultModel } from '../types/index.ts'
import { thresholdsOfModel } from './checks/judge.ts'
import type { Random } from './world/random.ts'

/** Tracks the remaining fault budget for Byzantine behavior and disk loss. */
export class FrailNodes {
  readonly #powers: readonly number[]
  readonly #random: Random
  readonly #chosen = new Set<number>()
  readonly #liars = new Set<number>()
  #faultyLeft: number
  #lyingLeft: number

  constructor(powers: readonly number[], model: FaultModel, random: Random) {
    const { faulty, lying } = thresholdsOfModel(powers, model)
    this.#powers = powers
    this.#random = random
    this.#faultyLeft = faulty
    this.#lyingLeft = lying
  }

  /** All chosen nodes, and the Byzantine ones among them. */
  get chosen(): { readonly all: ReadonlySet<number>; readonly liars: ReadonlySet<number> } {
    return { all: this.#chosen, liars: this.#liars }
  }

  /** Picks a validator that may fail or, with `lies`, be Byzantine; undefined if the budget is exhausted. */
  take({ lies }: { lies: boolean }): number | undefined {
    const left = lies ? Math.min(this.#faultyLeft, this.#lyingLeft) : this.#faultyLeft
    const able = [...this.#powers.keys()].filter(
      (node) => !this.#chosen.has(node) && (this.#powers[node] ?? 0) <= left,
    )
    if (able.length === 0) return undefined
    const node = this.#random.pick(able)
    const power = this.#powers[node] ?? 0
    this.#chosen.add(node)
    this.#faultyLeft -= power
    if (!lies) return node
    this.#liars.add(node)
    this.#lyingLeft -= power
    return node
  }
}
