// A fork in the synchronous model, and recovery from it. A partition separates two honest validators, and a Byzantine
// validator with a twin on each side helps both. It then disappears, so the chain needs the validator that switches
// branches.
import { twinBehaviour } from '../byzantine/index.ts'
import type { Scenario } from '../scenario.ts'
import type { Random } from '../world/random.ts'

const [attacker, twin] = [2, 3]
const everyMs = 4_000

export function withFork(scenario: Scenario, random: Random): Scenario {
  const counts = random.shuffle([random.between(1, 2), random.between(3, 7)])
  const healMs = everyMs * (Math.max(...counts) + 3)
  const sent = (node: number, atMs: number) => ({
    atMs,
    node,
    messages: [{ data: random.bytes(8), timestamp: atMs }],
  })
  const submissions = counts.flatMap((count, node) =>
    Array.from({ length: count }, (_, at) => sent(node, 100 + everyMs * at)),
  )
  const groups = [
    [0, attacker],
    [1, twin],
  ]
  return {
    ...scenario,
    powers: [1, 1, 1],
    faultModel: 'synchronous',
    deltaMs: 250,
    hasFork: true,
    healMs,
    observers: 0,
    incoming: 0,
    plannedChanges: [],
    lateUpgrades: [],
    stopsOutgoing: false,
    clockOffsetsMs: [],
    operators: { mayDecide: false },
    settings: { ...scenario.settings, emptyBlockIntervalMs: 0 },
    distance: { kind: 'uniform', minMs: 1, maxMs: 20 },
    byzantine: [{ node: attacker, lies: [twinBehaviour] }],
    faults: [
      { kind: 'partition', atMs: 0, forMs: healMs, groups },
      ...[attacker, twin].map((node) => ({ kind: 'gone' as const, node, atMs: healMs - 1 })),
    ],
    submissions: submissions.sort((a, b) => a.atMs - b.atMs),
  }
}
