// A combined scenario transforms an ordinary one to target a rare combination of features.
import { defaultProtocol } from '../../core/codec/index.ts'
import type { Fault, Scenario } from '../scenario.ts'
import type { Random } from '../world/random.ts'

export type CombinedScenario = (scenario: Scenario, random: Random) => Scenario

const transient: readonly Fault['kind'][] = [
  ...(['crash', 'partition', 'one-way-cut', 'loss', 'reordering', 'duplication'] as const),
  ...(['slow-node', 'clock-jump'] as const),
]

/** Whether a fault ends without data loss. */
export function isTransient({ kind }: Fault): boolean {
  return transient.includes(kind)
}

/** Enables eras of this length in a network with one observer. Uses a change request, unless the genesis file already
 *  has eras, whose length no request can change. */
export function enableEras(
  { powers, genesisRules }: Scenario,
  eraBlocks: number,
): Pick<Scenario, 'plannedChanges' | 'genesisRules'> {
  const protocol = genesisRules?.protocol ?? defaultProtocol
  return genesisRules?.eraBlocks === undefined
    ? { plannedChanges: [{ atMs: 100, powers: [...powers, 0], protocol, eraBlocks }] }
    : { plannedChanges: [], genesisRules: { ...genesisRules, eraBlocks } }
}

export function powerFailure(
  nodes: readonly number[],
  { atMs, random }: { readonly atMs: number; readonly random: Random },
): Fault[] {
  return nodes.map((node) => ({
    kind: 'crash',
    node,
    atMs,
    moment: 'now',
    skip: 0,
    losesPower: true,
    forMs: random.between(50, 500),
  }))
}
