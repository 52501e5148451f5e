// Chooses a run's faulty nodes, always within the fault model. Byzantine validators have at most power l. Together
// with nodes that are permanently down or have lost their disk or record, they have at most power f.
import type { FaultModel } from '../core/types/index.ts'
import { thresholdsOfModel } from './checks/context.ts'
import type { Random } from './world/random.ts'

/** Tracks the remaining fault budget for Byzantine behavior and disk loss. */
export class FaultBudget {
  readonly #powers: readonly number[]
  readonly #random: Random
  readonly #chosen = new Set<number>()
  readonly #byzantine = new Set<number>()
  #faultyLeft: number
  #byzantineLeft: number

  constructor(powers: readonly number[], model: FaultModel, random: Random) {
    const { faulty, byzantineMax } = thresholdsOfModel(powers, model)
    this.#powers = powers
    this.#random = random
    this.#faultyLeft = faulty
    this.#byzantineLeft = byzantineMax
  }

  /** All chosen nodes, and the Byzantine ones among them. */
  get chosen(): { readonly all: ReadonlySet<number>; readonly byzantine: ReadonlySet<number> } {
    return { all: this.#chosen, byzantine: this.#byzantine }
  }

  /** Picks a validator that may fail or, with `isByzantine`, be Byzantine; undefined if the budget is exhausted. */
  take({ isByzantine }: { isByzantine: boolean }): number | undefined {
    const left = isByzantine ? Math.min(this.#faultyLeft, this.#byzantineLeft) : this.#faultyLeft
    const eligible = [...this.#powers.keys()].filter(
      (node) => !this.#chosen.has(node) && (this.#powers[node] ?? 0) <= left,
    )
    if (eligible.length === 0) return undefined
    const node = this.#random.pick(eligible)
    const power = this.#powers[node] ?? 0
    this.#chosen.add(node)
    this.#faultyLeft -= power
    if (!isByzantine) return node
    this.#byzantine.add(node)
    this.#byzantineLeft -= power
    return node
  }
}
