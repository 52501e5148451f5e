// A seam turns an ordinary scenario into one that is aimed at a rare combination of features.
import type { Fault, Scenario } from '../scenario.ts'
import type { Random } from '../world/random.ts'

export type CombinedScenario = (scenario: Scenario, random: Random) => Scenario

const transient: readonly Fault['kind'][] = [
  ...(['crash', 'partition', 'one-way-cut', 'loss', 'reordering', 'duplication'] as const),
  ...(['slow-node', 'clock-jump'] as const),
]

/** Whether a fault ends without a loss of data. */
export function isTransient({ kind }: Fault): boolean {
  return transient.includes(kind)
}
