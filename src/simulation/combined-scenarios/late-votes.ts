// A height with dozens of short views, in which one validator can receive but not send. It may be the only one with a
// notarization, and the others learn of it long after their cores have dropped the block.
import type { Fault, Scenario } from '../scenario.ts'
import type { Random } from '../world/random.ts'

const healMs = 20_000

export function withLateVotes(scenario: Scenario, random: Random): Scenario {
  const rate = random.within(0.55, 0.8)
  const cuts = [500, 4_500, 8_500, 12_500, 16_500].map(
    (atMs): Fault => ({ kind: 'one-way-cut', from: [0], to: [1, 2, 3], atMs, forMs: 3_000 }),
  )
  return {
    ...scenario,
    powers: [1, 1, 1, 1],
    observers: 0,
    incoming: 0,
    byzantine: [],
    plannedChanges: [],
    lateUpgrades: [],
    healMs,
    clockOffsetsMs: [0, 0, 0, 0],
    distance: { kind: 'uniform', minMs: 0.1, maxMs: 5 },
    settings: { ...scenario.settings, viewTimeoutMs: 50, viewTimeoutMinMs: 50, viewTimeoutCapMs: 100 },
    faults: [{ kind: 'reordering', rate, maxMs: 500, atMs: 500, forMs: healMs - 500 }, ...cuts],
    submissions: Array.from({ length: 40 }, (_, at) => ({
      atMs: 500 * at,
      node: at % 4,
      messages: [{ data: random.bytes(8), timestamp: at }],
    })),
  }
}
