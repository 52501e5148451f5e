// Generates a run's changes of validators and limits. Byzantine and permanently failed validators stay within the
// fault model in every set, not just the first.
import { highestLimits, limitNames } from '../core/codec/index.ts'
import type { FaultModel, ProtocolLimits } from '../core/types/index.ts'
import { thresholdsOfModel } from './checks/context.ts'
import type { PlannedChange } from './scenario.ts'
import type { Random } from './world/random.ts'

/** @param limits the genesis limits, and a random stream for changing them.
 *  @param budget the Byzantine nodes, and those that fail permanently. */
export function drawPlannedChanges({
  random,
  nodes,
  healMs,
  faultModel,
  budget,
  limits: { first, random: forLimits },
  protocol: { version, atMs: upgradeMs, eraBlocks },
}: {
  readonly random: Random
  readonly nodes: number
  readonly healMs: number
  readonly faultModel: FaultModel
  /** The first change from this time on requests this protocol version. */
  readonly protocol: {
    readonly version: number
    readonly atMs: number
    /** Undefined for a chain that never enables eras. */
    readonly eraBlocks?: number | undefined
  }
  readonly limits: { readonly first: ProtocolLimits; readonly random: Random }
  readonly budget: { readonly byzantine: ReadonlySet<number>; readonly all: ReadonlySet<number> }
}): PlannedChange[] {
  const plans: PlannedChange[] = []
  let limits = first
  let atMs = random.between(100, 2_000)
  while (atMs < healMs + 5_000 && plans.length < 12) {
    const powers = powersOf(random, nodes)
    const { faulty, byzantineMax } = thresholdsOfModel(powers, faultModel)
    const sumOf = (some: ReadonlySet<number>) => [...some].reduce((sum, node) => sum + (powers[node] ?? 0), 0)
    if (sumOf(budget.byzantine) > byzantineMax || sumOf(budget.all) > faulty) continue
    if (forLimits.chance(0.3)) limits = changedLimits(forLimits, limits)
    const eras = eraBlocks === undefined ? {} : { eraBlocks }
    const protocol = atMs < upgradeMs ? {} : { protocol: version, ...eras }
    plans.push({ atMs, powers, ...protocol, ...(limits === first ? {} : { limits }) })
    atMs += Math.ceil(random.exponential(random.pick([200, 3_000]))) + 1
  }
  return plans
}

/** All limits except the number of commitment entries can only increase, up to their maximums. */
function changedLimits(random: Random, limits: ProtocolLimits): ProtocolLimits {
  const { maxMessageBytes, maxBatchBytes, maxBatchMessages, maxBlockBatches, maxBlockBytes } = limits
  const factor = random.pick([2, 4])
  const changed = random.pick([
    { ...limits, maxBatchMessages: factor * maxBatchMessages },
    { ...limits, maxBlockBatches: factor * maxBlockBatches },
    { ...limits, maxCommitmentEntries: random.pick([2, 6, 20, 200]) },
    {
      ...limits,
      maxMessageBytes: 2 * maxMessageBytes,
      maxBatchBytes: 2 * maxBatchBytes,
      maxBlockBytes: Math.max(2 * maxBatchBytes, maxBlockBytes),
    },
  ])
  return limitNames.every((name) => changed[name] <= highestLimits[name]) ? changed : limits
}

/** Voting powers for a random non-empty subset of the nodes; equal in half of the sets. */
function powersOf(random: Random, nodes: number): number[] {
  const isEqual = random.chance(0.5)
  const members = new Set(
    random.shuffle(Array.from({ length: nodes }, (_, node) => node)).slice(0, random.between(1, nodes)),
  )
  return Array.from({ length: nodes }, (_, node) =>
    members.has(node) ? (isEqual ? 1 : random.between(1, 5)) : 0,
  )
}
