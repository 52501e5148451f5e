// A seam turns an ordinary scenario into one that is aimed at a rare combination of features.
import { newestProtocol } from '../node.ts'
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

/** Gives a network with one observer eras of this length: by a change request, unless its genesis has eras, which no request
 *  can change. */
export function enableEras(
  { powers, genesisRules }: Scenario,
  eraBlocks: number,
): Pick<Scenario, 'setWishes' | 'genesisRules'> {
  return genesisRules?.eraBlocks === undefined
    ? { setWishes: [{ atMs: 100, powers: [...powers, 0], protocol: newestProtocol, eraBlocks }] }
    : { setWishes: [], genesisRules: { ...genesisRules, eraBlocks } }
}
