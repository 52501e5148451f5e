// Generates a scenario from a seed: the network's size and settings, its Byzantine validators, and the submitted
// messages. fault-schedule.ts chooses the faults, and fault-budget.ts the nodes that may be faulty.
import { defaultLimits, defaultProtocol, protocolNumber } from '../core/codec/index.ts'
import { takesRequests } from '../core/sequencing/index.ts'
import type { FaultModel, Message, ProtocolLimits } from '../core/types/index.ts'
import { withBlockIntervals } from './block-intervals.ts'
import {
  behaviourNames,
  colluderBehaviour,
  copiedHomeBehaviour,
  falseReporterBehaviour,
  forgerBehaviour,
  replyForgerBehaviour,
  twinBehaviour,
  unjustifiedProposerBehaviour,
  voteCompleterBehaviour,
} from './byzantine/index.ts'
import { relayBehaviours } from './byzantine/relays.ts'
import { stallers } from './byzantine/staller.ts'
import { withCombinedScenarios } from './combined-scenarios/index.ts'
import { FaultBudget } from './fault-budget.ts'
import { drawFaults, type FaultGroup, faultGroups } from './fault-schedule.ts'
import { drawPlannedChanges } from './planned-changes.ts'
import type { ByzantineValidator, Scenario, Submission } from './scenario.ts'
import { withSlowness } from './slowness/random-runs.ts'
import { drawSynchronousRun } from './synchronous-runs.ts'
import type { Topology } from './topologies/graphs.ts'
import { withTopology } from './topologies/index.ts'
import { Random } from './world/random.ts'

export interface GenerateOptions {
  readonly seed: number
  /** By default derived from the seed. */
  readonly validators?: number
  /** By default all groups. */
  readonly faults?: readonly FaultGroup[]
  readonly faultModel?: FaultModel
  /** Violates the synchronous model's delay bound. */
  readonly isOverdue?: boolean
  /** Restricts the Byzantine behaviors to these. By default all are used. */
  readonly lies?: readonly string[]
  /** Multiplies the time until the network heals and the number of faults. In a longer run, startup and settling are a
   *  smaller share. */
  readonly longer?: number
  /** Runs on a graph with relays; `any`: the seed picks its kind. Not in the synchronous model. */
  readonly topology?: Topology | 'any'
  /** Heals only a quorum and the paths that join it. Implies a topology. */
  readonly isLivenessMode?: boolean
}

/** One seed in this many uses the real signatures and VRF. */
const realCryptoEvery = 10
/** One seed in this many ends with a long-range attack, if its chain can change validators. If the caller names that
 *  group of faults, every seed does. */
const longRangeEvery = 5
const longRangeVictims = 6
/** A change request must fit in one message. */
const requestLimits = { maxMessageBytes: 4_096, maxBatchBytes: 8_192 }
/** The fraction of runs with validator set changes. */
const changesShare = 0.5
const newestProtocolShare = 0.8
const referencesShare = 0.5
/** The fraction of unrestricted runs that have a topology. */
const topologyShare = 0.35

export function generateScenario(options: GenerateOptions): Scenario {
  const { seed, faults } = options
  const plain = plainScenarioOf(options)
  const scenario = hasTopology(options) ? sparseScenarioOf(plain, options) : variedScenarioOf(plain, options)
  const isAttacked = faults?.includes('former-keys') ?? seed % longRangeEvery === longRangeEvery - 1
  const canChange =
    takesRequests(scenario.faultModel) && scenario.limits.maxMessageBytes >= requestLimits.maxMessageBytes
  return isAttacked && canChange ? { ...scenario, longRangeVictims } : scenario
}

function variedScenarioOf(plain: Scenario, options: GenerateOptions): Scenario {
  const { faults = faultGroups, lies } = options
  const hasCombinedScenarios = faults.includes('seams') && lies === undefined
  const chosen = hasCombinedScenarios ? withCombinedScenarios(plain, options) : plain
  // A combined scenario may depend on its timing.
  const combined = chosen === plain && lies === undefined ? withSlowness(plain, faults) : chosen
  const forged = lies === undefined ? withForgers(combined) : combined
  const paced = chosen === plain ? withBlockIntervals(forged) : forged
  return withReferences(withNewestProtocol(paced, options), chosen === plain)
}

function hasTopology({ seed, topology, isLivenessMode, faults, lies, faultModel }: GenerateOptions): boolean {
  if (topology !== undefined || isLivenessMode === true) return true
  const isFree = faults === undefined && lies === undefined && faultModel !== 'synchronous'
  return isFree && Random.stream(seed, 'has topology').chance(topologyShare)
}

function sparseScenarioOf(plain: Scenario, options: GenerateOptions): Scenario {
  const { faults: groups = faultGroups, lies, topology, isLivenessMode, longer = 1 } = options
  const varied = lies === undefined ? withForgers(withSlowness(plain, groups)) : plain
  return withTopology(withReferences(withNewestProtocol(withBlockIntervals(varied), options), true), {
    topology: topology === 'any' ? undefined : topology,
    isLivenessMode,
    groups,
    hasOwnBehaviours: lies === undefined,
    longer,
  })
}

/** Every Byzantine validator also gossips forgeries, which changes nothing else in a run. The behaviors that get it
 *  banned or replace its proposals would weaken its others, so only some have those. */
function withForgers(scenario: Scenario): Scenario {
  const random = Random.stream(scenario.seed, 'forgers')
  const byzantine = scenario.byzantine.map(({ node, lies }) => {
    if (lies.includes(copiedHomeBehaviour)) return { node, lies }
    const louder = [replyForgerBehaviour, unjustifiedProposerBehaviour].filter(
      (name) => random.chance(0.2) && !lies.includes(name),
    )
    return { node, lies: [forgerBehaviour, ...lies, ...louder] }
  })
  return { ...scenario, byzantine }
}

/** Small networks send proposals by reference only if the threshold is 0. */
function withReferences(scenario: Scenario, mayChangeTiming: boolean): Scenario {
  const { seed } = scenario
  const isForced = mayChangeTiming && Random.stream(seed, 'references').chance(referencesShare)
  return isForced ? { ...scenario, referenceThresholdBytes: 0 } : scenario
}

/** Replaces the default protocol with the newest. A chain that starts with the default and has change requests mostly
 *  switches with one of them. If the caller names the group `upgrade`, every chain with change requests switches. */
function withNewestProtocol(scenario: Scenario, { seed, faults }: GenerateOptions): Scenario {
  const { genesisRules, plannedChanges = [] } = scenario
  const random = Random.stream(seed, 'newest protocol')
  const isNamed = faults?.includes('upgrade') === true
  if (!isNamed && !random.chance(newestProtocolShare)) return scenario
  const newest = { protocol: protocolNumber }
  const requested = plannedChanges.findIndex(({ protocol }) => protocol !== undefined)
  const from = isNamed ? Math.max(0, requested) : requested
  const plans = plannedChanges.map((plan, at) => (from >= 0 && at >= from ? { ...plan, ...newest } : plan))
  const switches = plans[from] !== undefined && (isNamed || random.chance(0.8))
  return {
    ...scenario,
    genesisRules: genesisRules === undefined || switches ? genesisRules : { ...genesisRules, ...newest },
    plannedChanges: plans,
  }
}

function plainScenarioOf(options: GenerateOptions): Scenario {
  const { seed, longer = 1 } = options
  const random = Random.stream(seed, 'scenario')
  const groups = options.faults ?? faultGroups
  const powers = powersOf(random, options.validators ?? random.pick([1, 3, 4, 4, 4, 4, 5, 7]))
  const faultModel = options.faultModel ?? (random.chance(0.15) ? 'crash' : 'byzantine')
  const isSynchronous = faultModel === 'synchronous'
  const limits = isSynchronous ? { ...limitsOf(random), ...largeBlockLimits } : limitsOf(random)
  const healMs = random.between(3_000, 15_000) * longer
  const budget = new FaultBudget(powers, faultModel, random)
  const byzantine =
    groups.includes('liars') && (random.chance(0.6) || options.lies !== undefined)
      ? drawByzantine({
          random,
          companions: Random.stream(seed, 'company'),
          copies: Random.stream(seed, 'copied home'),
          budget,
          chosen: options.lies,
        })
      : []
  const collusion = Random.stream(seed, 'plot')
  const hasCollusion = isSynchronous && options.lies === undefined && collusion.chance(0.6)
  const observers = random.chance(0.2) ? 1 : 0
  const nodes = powers.length + observers
  const schedule = Random.stream(seed, 'schedule')
  const { isOverdue = false } = options
  const synchronousRun = isSynchronous
    ? drawSynchronousRun({ random: schedule, budget, nodes, healMs, isOverdue })
    : undefined
  const faults =
    (isOverdue ? undefined : synchronousRun?.faults) ??
    drawFaults({ random: schedule, groups, nodes, healMs, longer, budget })
  // A separate random stream, so that it does not perturb the rest of the run.
  const changing = Random.stream(seed, 'validator sets')
  const hasChanges =
    takesRequests(faultModel) &&
    ((groups.includes('validators') && changing.chance(changesShare)) ||
      options.faults?.includes('upgrade') === true)
  const incoming = hasChanges ? changing.between(0, 3) : 0
  const firstLimits =
    hasChanges || options.faults?.includes('former-keys') ? { ...limits, ...requestLimits } : limits
  const rising = Random.stream(seed, 'limits')
  const upgrade = Random.stream(seed, 'upgrade')
  const genesisRules = genesisRulesOf(Random.stream(seed, 'genesis'), hasChanges)
  const plannedChanges = hasChanges
    ? drawPlannedChanges({
        random: changing,
        nodes: nodes + incoming,
        healMs,
        faultModel,
        budget: budget.chosen,
        limits: { first: firstLimits, random: rising },
        protocol: {
          version: defaultProtocol,
          atMs: upgrade.between(0, Math.ceil(healMs / 2)),
          eraBlocks: genesisRules?.eraBlocks ?? (upgrade.chance(0.7) ? upgrade.pick(eraLengths) : undefined),
        },
      })
    : []
  const upgrades = genesisRules === undefined && plannedChanges.some(({ protocol }) => protocol !== undefined)
  const lateUpgrades = upgrades ? lateUpgradesOf(upgrade, nodes + incoming, healMs) : []
  const messages = Random.stream(seed, 'messages')
  const submissions = submissionsOf(messages, { nodes, healMs })
  // Delivery can only be checked for messages that an honest node accepted.
  if (submissions.every(({ node }) => byzantine.some((attacker) => attacker.node === node))) {
    const honest = powers.findIndex((_, node) => byzantine.every((attacker) => attacker.node !== node))
    submissions.push({ atMs: healMs + 2_000, node: honest, messages: [messageOf(messages, [])] })
  }
  return {
    seed,
    powers,
    faultModel,
    limits: firstLimits,
    genesisRules,
    incoming,
    plannedChanges,
    lateUpgrades,
    stopsOutgoing: hasChanges && Random.stream(seed, 'leavers').chance(0.5),
    settings: drawSettings(random, seed),
    hasRealCrypto: seed % realCryptoEvery === 0,
    distance: random.chance(0.3)
      ? { kind: 'wan' }
      : { kind: 'uniform', minMs: random.within(0.1, 5), maxMs: random.within(5, 60) },
    ...(synchronousRun === undefined
      ? {}
      : { distance: synchronousRun.distance, deltaMs: synchronousRun.deltaMs, isOverdue }),
    clockOffsetsMs: Array.from({ length: nodes }, () =>
      groups.includes('clock') && random.chance(0.5) ? random.between(-3_000, 3_000) : 0,
    ),
    observers,
    byzantine: hasCollusion
      ? byzantine.map(({ node }) => ({
          node,
          lies: collusion.chance(0.6) ? [colluderBehaviour, twinBehaviour] : [colluderBehaviour],
        }))
      : byzantine,
    faults,
    submissions: plannedChanges.some((plan) => plan.limits !== undefined)
      ? [...submissions, ...oversizedSubmissions(rising, { nodes, healMs })].sort((a, b) => a.atMs - b.atMs)
      : submissions,
    mayBeVacuous: true,
    healMs,
    // Scales with the run, because all messages must fit into blocks that may be small.
    settleMs: 240_000 * longer,
  }
}

function drawSettings(random: Random, seed: number): Scenario['settings'] {
  return {
    viewTimeoutMs: random.pick([150, 400, 800, 1_500]),
    viewTimeoutCapMs: random.pick([8_000, 30_000]),
    // In a third of the runs, the first view's timeout adapts to measured durations.
    viewTimeoutMinMs: seed % 3 === 2 ? 50 : 30_000,
    finalizeTimeoutMs: random.pick([100, 300, 1_000]),
    proposalGraceMs: random.pick([0, 20, 100]),
    emptyBlockIntervalMs: random.chance(0.1) ? 2_000 : 0,
    statusIntervalMs: random.pick([500, 2_000]),
    poolMaxBytes: 64 * 1024 * 1024,
    poolMaxBatches: random.pick([200, 2_000]),
    batchMaxDelayMs: random.pick([0, 5, 50]),
    batchMaxBytes: random.pick([512, 4_096]),
    backlogMaxMs: 4_000,
  }
}

const eraLengths = [4, 7, 12]

/** Half of the chains start with the default protocol, some of them with eras. */
function genesisRulesOf(random: Random, mayHaveEras: boolean): Scenario['genesisRules'] {
  if (random.chance(0.5)) return undefined
  const eras = mayHaveEras && random.chance(0.25) ? { eraBlocks: random.pick(eraLengths) } : {}
  return { protocol: defaultProtocol, ...eras }
}

function lateUpgradesOf(
  random: Random,
  nodes: number,
  healMs: number,
): NonNullable<Scenario['lateUpgrades']> {
  return [...Array(nodes).keys()].flatMap((node) =>
    random.chance(0.3) ? [{ node, atMs: random.between(0, healMs) }] : [],
  )
}

function powersOf(random: Random, count: number): number[] {
  const isEqual = random.chance(0.6)
  return Array.from({ length: count }, () => (isEqual ? 1 : random.between(1, 5)))
}

/** Small limits, so that a run reaches them. */
function limitsOf(random: Random): ProtocolLimits {
  return {
    ...defaultLimits,
    maxMessageBytes: 1_024,
    maxBatchBytes: random.pick([2_048, 8_192]),
    maxBatchMessages: random.pick([4, 100]),
    maxBlockBatches: random.pick([3, 10, 100]),
    maxBlockBytes: random.pick([16_384, 131_072]),
    maxCommitmentEntries: random.pick([2, 6, 20, 200]),
  }
}

/** In the synchronous model a block can take several D, so small blocks would need hours of virtual time. */
const largeBlockLimits = { maxBlockBatches: 100, maxCommitmentEntries: 200 }

/** Behaviors that are drawn separately. The vote completer is added to others, and a copied home replaces them. */
const separateBehaviours = [
  voteCompleterBehaviour,
  copiedHomeBehaviour,
  colluderBehaviour,
  falseReporterBehaviour,
  forgerBehaviour,
  replyForgerBehaviour,
  unjustifiedProposerBehaviour,
  ...Object.keys(stallers),
  ...Object.keys(relayBehaviours),
]
const randomBehaviours = behaviourNames.filter((name) => !separateBehaviours.includes(name))

function drawByzantine(options: {
  random: Random
  companions: Random
  copies: Random
  budget: FaultBudget
  chosen: readonly string[] | undefined
}): ByzantineValidator[] {
  const { random, companions, copies, budget, chosen } = options
  const byzantine: ByzantineValidator[] = []
  do {
    const node = budget.take({ isByzantine: true })
    if (node === undefined) break
    const lies = random.shuffle(randomBehaviours).slice(0, random.pick([1, 1, 2, 3]))
    if (lies.includes(twinBehaviour) && companions.chance(0.5)) lies.push(voteCompleterBehaviour)
    byzantine.push({ node, lies: chosen ?? (copies.chance(0.1) ? [copiedHomeBehaviour] : lies) })
  } while (random.chance(0.6))
  return byzantine
}

function submissionsOf(random: Random, { nodes, healMs }: { nodes: number; healMs: number }): Submission[] {
  const submissions: Submission[] = []
  const meanMs = random.pick([30, 150, 600])
  const sent: Message[] = []
  let atMs = 50
  while (atMs < healMs + 2_000) {
    const messages = Array.from({ length: random.pick([1, 1, 2, 6]) }, () => messageOf(random, sent))
    submissions.push({ atMs, node: random.between(0, nodes - 1), messages })
    atMs += random.exponential(meanMs) + (random.chance(0.02) ? 3_000 : 0)
  }
  return submissions
}

/** Messages that exceed the genesis limits. */
function oversizedSubmissions(
  random: Random,
  { nodes, healMs }: { nodes: number; healMs: number },
): Submission[] {
  return Array.from({ length: 10 }, (_, timestamp) => ({
    atMs: random.between(50, healMs + 2_000),
    node: random.between(0, nodes - 1),
    messages: [{ data: random.bytes(random.between(4_000, 8_000)), timestamp }],
  }))
}

function messageOf(random: Random, sent: Message[]): Message {
  // Resend an earlier message, possibly through another node. The chain must include it only once.
  if (sent.length > 0 && random.chance(0.1)) return random.pick(sent)
  const message: Message = {
    data: random.bytes(random.pick([1, 8, 40, 200])),
    timestamp: sent.length,
    ...(random.chance(0.3) ? { namespace: random.pick(['a', 'b', 'orders']) } : {}),
    ...(random.chance(0.1) ? { expiresAt: random.between(1, 60) } : {}),
  }
  sent.push(message)
  return message
}
