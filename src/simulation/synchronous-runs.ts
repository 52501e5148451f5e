// Scenarios of the synchronous fault model: a network that keeps its bound on delays, with liars and crashing validators
// of less than half of the power in all, or one that breaks the bound.
import type { FrailNodes } from './frail-nodes.ts'
import type { Fault, Scenario } from './scenario.ts'
import type { Random } from './world/random.ts'
import type { Distance } from './world/network-conditions.ts'

/** Longest way of a frame, as a part of D. Another D/20 is left for the nodes (protocol T1). */
const longestWay = 0.9

interface SynchronousRules {
  readonly random: Random
  readonly frail: FrailNodes
  readonly nodes: number
  readonly healMs: number
  /** Frames take up to three times D. */
  readonly isOverdue: boolean
}

/** Distances and faults that keep the bound. Pauses, crashes and jumps of the clock happen only to validators that count
 *  as faulty (protocol T3). */
export function drawSynchronousRun({
  random,
  frail,
  nodes,
  healMs,
  isOverdue,
}: SynchronousRules): Pick<Scenario, 'distance' | 'faults'> & { readonly deltaMs: number } {
  const deltaMs = random.pick([250, 400, 1_000])
  const maxMs = longestWay * deltaMs * (isOverdue ? random.pick([1, 2, 3]) : 1)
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
  const weak = random.chance(0.5) ? frail.take({ lies: false }) : undefined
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

function crash(random: Random, details: { atMs: number; forMs: number; node: number }): Fault {
  const moment = random.pick(['now', 'before-write', 'after-write'] as const)
  return { kind: 'crash', ...details, moment, skip: random.between(0, 6), losesPower: random.chance(0.5) }
}

function inOrder(faults: readonly Fault[]): Fault[] {
  return [...faults].sort((a, b) => a.atMs - b.atMs)
}
