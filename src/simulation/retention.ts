// Retention periods in a run: which nodes have one, and the check that pruning respects it (protocol E7).
import { eraLeadBlocks, eraStart } from '../core/sequencing/index.ts'
import type { ChainStore } from '../state/storage/index.ts'
import type { Height, TimeMs } from '../core/types/index.ts'
import type { SimulatedNode } from './node.ts'
import type { Scenario } from './scenario.ts'
import { Random } from './world/random.ts'

/** Gives some of the nodes that prune a period, from a fraction of an era to longer than the run. */
export function withRetention(scenario: Scenario): Scenario {
  const random = Random.stream(scenario.seed, 'retention')
  const nodes = scenario.eraNodes?.filter(() => random.chance(0.4)) ?? []
  const retention = nodes.map((node) => ({ node, ms: random.pick([1_000, 5_000, 20_000, 3_600_000]) }))
  return { ...scenario, retention }
}

export class RetentionCheck {
  /** A restart opens a new store, so a change within one is due to pruning. */
  readonly #firstHeights = new WeakMap<ChainStore, Height>()

  /** Call periodically. @returns what the node has done wrong, if anything. */
  faultOf(node: SimulatedNode, timeOf: (height: Height) => TimeMs | undefined): string | undefined {
    const { number, store, replica, history } = node
    if (store === undefined || replica === undefined || history.retentionMs === undefined) return undefined
    const before = this.#firstHeights.get(store) ?? store.firstHeight
    this.#firstHeights.set(store, store.firstHeight)
    if (before === store.firstHeight) return undefined
    const { set, time } = replica.head.state
    const start = store.firstHeight + eraLeadBlocks
    if (eraStart(set, start) !== start) return `node ${number} has pruned part of an era`
    const ageMs = time - (timeOf(start - 1) ?? time)
    return ageMs > history.retentionMs ? undefined : `node ${number} has pruned an era after ${ageMs} ms`
  }
}
