// Generates scenarios for the synchronous fault model: either a network that respects its delay bound, with Byzantine
// and crashing validators totaling less than half of the voting power, or one that violates the bound.
import type { FaultBudget } from './fault-budget.ts'
import type { Fault, Scenario } from './scenario.ts'
import type { Random } from './world/random.ts'
import type { Distance } from './world/network-conditions.ts'

/** A frame's maximum latency, as a fraction of D. Another D/20 is reserved for the nodes (protocol T1). */
const maxLatencyShare = 0.9

interface SynchronousRules {
  readonly random: Random
  readonly budget: FaultBudget
  readonly nodes: number
  readonly healMs: number
  /** Frames take up to three times D. */
  readonly isOverdue: boolean
}

/** Latencies and faults that respect the bound. Pauses, crashes and clock jumps affect only validators that count as
 *  faulty (protocol T3). */
export function drawSynchronousRun({
  random,
  budget,
  nodes,
  healMs,
  isOverdue,
}: SynchronousRules): Pick<Scenario, 'distance' | 'faults'> & { readonly deltaMs: number } {
  const deltaMs = random.pick([250, 400, 1_000])
  const maxMs = maxLatencyShare * deltaMs * (isOverdue ? random.pick([1, 2, 3]) : 1)
  const distance: Distance = random.chance(0.6)
    ? { kind: 'extreme', maxMs }
    : { kind: 'uniform', minMs: 0.1, maxMs: random.pick([maxMs, maxMs / 10]) }
  const faults: Fault[] = []
  const at = () => ({ atMs: random.between(0, Math.floor(healMs * 0.8)) })
  const lasting = () => ({ ...at(), forMs: random.between(50, Math.floor(healMs * 0.2)) })
  for (let count = random.pick([0, 0, 2, 5]); count > 0; count--) {
    const node = random.between(0, nodes - 1)
    faults.push(
      random.chance(0.5)
        ? { kind: 'duplication', ...lasting(), rate: random.within(0.05, 0.5) }
        : { kind: 'slow-node', ...lasting(), node, lagMs: deltaMs / 50 },
    )
  }
  const weak = random.chance(0.5) ? budget.take({ isByzantine: false }) : undefined
  if (weak === undefined) return { deltaMs, distance, faults: inOrder(faults) }
  for (let count = random.pick([1, 3, 8]); count > 0; count--) {
    faults.push(
      random.pick([
        () => ({
          kind: 'slow-node' as const,
          ...lasting(),
          node: weak,
          lagMs: random.pick([1, 3]) * deltaMs,
        }),
        () => ({ kind: 'clock-jump' as const, ...at(), node: weak, byMs: random.pick([-2_000, 100, 5_000]) }),
        () => crash(random, { ...lasting(), node: weak }),
        () => crash(random, { ...lasting(), node: weak }),
      ])(),
    )
  }
  if (random.chance(0.2)) faults.push({ kind: 'gone', ...at(), node: weak })
  return { deltaMs, distance, faults: inOrder(faults) }
}

/** The honest validators between which a scenario of the synchronous model keeps the delay bound. */
export function timelyValidatorsOf(scenario: Scenario): number[] {
  const { powers, deltaMs, isOverdue, hasFork, byzantine, faults } = scenario
  if (deltaMs === undefined || isOverdue === true || hasFork === true) return []
  const isHarmless = (fault: Fault) =>
    fault.kind === 'duplication' || (fault.kind === 'slow-node' && fault.lagMs <= deltaMs / 50)
  const harmful = faults.filter((fault) => !isHarmless(fault))
  if (harmful.some((fault) => !('node' in fault))) return []
  const faulty = [...harmful, ...byzantine].flatMap((each) => ('node' in each ? each.node : []))
  return [...powers.keys()].filter((node) => !faulty.includes(node))
}

function crash(random: Random, details: { atMs: number; forMs: number; node: number }): Fault {
  const moment = random.pick(['now', 'before-write', 'after-write'] as const)
  return { kind: 'crash', ...details, moment, skip: random.between(0, 6), losesPower: random.chance(0.5) }
}

function inOrder(faults: readonly Fault[]): Fault[] {
  return [...faults].sort((a, b) => a.atMs - b.atMs)
}
