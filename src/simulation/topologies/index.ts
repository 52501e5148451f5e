// Puts an ordinary random run on a graph with relays, and adds an outage, faults of relays and links, and Byzantine
// relays. The honest nodes always remain connected to each other, once the faults have healed.
import { copiedHomeBehaviour, twinBehaviour } from '../byzantine/index.ts'
import { relayBehaviours } from '../byzantine/relays.ts'
import type { FaultGroup } from '../fault-schedule.ts'
import type { ByzantineValidator, Scenario, Submission } from '../scenario.ts'
import { Random } from '../world/random.ts'
import { historyMs, isCongested, withPruning, withRealEras } from './eras.ts'
import { Graph, type Topology, topologies } from './graphs.ts'
import { withLiveness } from './liveness.ts'
import { drawOutage, drawRelayFault, loadDuring, loadMessageBytes, type Period } from './relay-faults.ts'

interface TopologyOptions {
  /** By default derived from the seed. */
  readonly topology: Topology | undefined
  /** By default derived from the seed. */
  readonly isLivenessMode: boolean | undefined
  readonly groups: readonly FaultGroup[]
  /** Whether to add Byzantine relays. */
  readonly hasOwnBehaviours: boolean
  readonly longer: number
}

const livenessShare = 0.6
const pruningShare = 0.15
/** The liveness mode heals a quorum of every validator set, so many sets would leave no validator broken. */
const livenessChangesMax = 3
const backlogShare = 0.3
/** A validator behind relays signs about five seconds after its start (protocol D6). Earlier faults would not hit it. */
const warmUpMs = 6_000
/** The cost of a run grows with its nodes and its heights, so larger graphs get fewer messages. */
const submissionsTimesNodes = 120
/** The behaviors of a Byzantine validator that need no voting key. */
const keylessBehaviours = ['garbage-sender', 'sync-liar', 'batch-withholder', 'replayer']

export function withTopology(plain: Scenario, options: TopologyOptions): Scenario {
  const { groups, longer } = options
  const random = Random.stream(plain.seed, 'graph')
  const drawn = {
    topology: random.pick<Topology>(['mesh', 'sentries', 'sentries', 'hubs', 'chains', 'random']),
    isLivenessMode: random.chance(livenessShare),
  }
  const isLivenessMode = options.isLivenessMode ?? drawn.isLivenessMode
  const pruning = Random.stream(plain.seed, 'pruning')
  const hasPruning = groups.includes('seams') && !isCongested(plain) && pruning.chance(pruningShare)
  const firstMs = random.chance(0.85) ? warmUpMs : 0
  const startMs = hasPruning ? warmUpMs + historyMs : firstMs
  const plannedChanges = plain.plannedChanges.slice(0, isLivenessMode ? livenessChangesMax : undefined)
  const base = delayed({ ...plain, plannedChanges }, startMs)
  const size = base.powers.length + base.observers + base.incoming
  const graph = new Graph(size)
  topologies[options.topology ?? drawn.topology](graph, random)
  const relays = graph.nodes.slice(size)
  // Two copies of a home notice each other only if the relays between them are honest.
  const attackers = base.byzantine.filter(({ lies }) => !lies.includes(copiedHomeBehaviour))
  const byzantine =
    options.hasOwnBehaviours && groups.includes('liars')
      ? withRelayAttacks(attackers, relays, random)
      : attackers
  const honest = graph.nodes.filter((node) => isReliable({ ...base, byzantine }, node))
  connect(graph, honest, random)
  // An incoming validator must follow the chain to confirm its readiness, even if it is faulty.
  if (base.plannedChanges.length > 0)
    for (const node of graph.nodes.slice(0, size)) connect(graph, [...honest, node], random)
  // So must a validator that stops signing because its home was rolled back.
  for (const fault of base.faults)
    if (fault.kind === 'stale-database' && fault.withRecord) connect(graph, [...honest, fault.node], random)
  // Added last, so that no other node depends on it while it is offline.
  const [late] = graph.addNodes(hasPruning ? 1 : 0)
  if (late !== undefined) {
    graph.link([late], [pruning.pick(honest), pruning.pick(graph.nodes)])
    honest.push(late)
    relays.push(late)
  }

  const outage = {
    atMs: random.between(startMs, base.healMs),
    forMs: random.pick([1_000, 5_000, 5_000, 20_000]),
  }
  const healMs = Math.max(base.healMs, outage.atMs + outage.forMs)
  const targets = { graph, relays, groups, random }
  const relayFaults = Array.from({ length: random.pick([0, 2, 6]) * longer }, () => {
    const atMs = random.between(startMs, healMs - 100)
    return drawRelayFault(targets, { atMs, forMs: random.between(50, healMs - atMs) })
  })
  const faults = [...base.faults, ...drawOutage(targets, outage), ...relayFaults.flat()]
  const sparse: Scenario = {
    ...(isCongested(base) ? withRealEras(base) : base),
    ...drawLoad(base, { nodes: graph.nodes, honest, outage, longer, random }),
    observers: base.observers + relays.length,
    links: withTwins(graph, byzantine),
    stopsOutgoing: false,
    byzantine,
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    healMs,
  }
  const scenario =
    late === undefined
      ? sparse
      : withPruning(sparse, { nodes: graph.nodes, honest, late, startMs, random: pruning })
  return isLivenessMode
    ? withLiveness(scenario, { graph, honest, groups, historyEndMs: hasPruning ? startMs : 0, random })
    : scenario
}

function delayed(scenario: Scenario, byMs: number): Scenario {
  const later = <T extends { readonly atMs: number }>(events: readonly T[] = []) =>
    events.map((event) => ({ ...event, atMs: event.atMs + byMs }))
  return {
    ...scenario,
    faults: later(scenario.faults),
    submissions: later(scenario.submissions),
    plannedChanges: later(scenario.plannedChanges),
    lateUpgrades: later(scenario.lateUpgrades),
    healMs: scenario.healMs + byMs,
  }
}

/** Makes some relays Byzantine, and lets some Byzantine validators also attack as relays. */
function withRelayAttacks(
  validators: readonly ByzantineValidator[],
  relays: readonly number[],
  random: Random,
): ByzantineValidator[] {
  const names = Object.keys(relayBehaviours)
  const some = (from: readonly string[]) => random.shuffle(from).slice(0, random.between(0, 1))
  const share = random.pick([0, 0, 0.3, 0.8])
  return [
    ...validators.map(({ node, lies }) => ({ node, lies: [...lies, ...some(names)] })),
    ...relays
      .filter(() => random.chance(share))
      .map((node) => ({ node, lies: [random.pick(names), ...some(keylessBehaviours)] })),
  ]
}

/** Whether a node is honest throughout, and comes back from its faults. */
function isReliable({ byzantine, faults }: Scenario, node: number): boolean {
  const isLost = faults.some(
    (fault) =>
      (fault.kind === 'gone' || (fault.kind === 'stale-database' && fault.withRecord)) && fault.node === node,
  )
  return !isLost && byzantine.every((attacker) => attacker.node !== node)
}

/** Adds links until these nodes reach each other without any others. */
function connect(graph: Graph, nodes: readonly number[], random: Random): void {
  for (const root = random.pick(nodes); ;) {
    const reached = [root, ...graph.treeFrom(root, nodes, random).map(([, node]) => node)]
    const others = nodes.filter((node) => !reached.includes(node))
    if (others.length === 0) return
    // Relays have the highest numbers, so validators stay hidden where they can.
    graph.link([Math.max(...reached)], [Math.max(...others)])
  }
}

/** A run numbers twins after all other nodes. Each has the links of its validator. */
function withTwins(graph: Graph, byzantine: readonly ByzantineValidator[]): NonNullable<Scenario['links']> {
  const twinned = byzantine.filter(({ lies }) => lies.includes(twinBehaviour))
  const links = twinned.flatMap(({ node }, at) =>
    graph.peersOf(node).map((peer) => [graph.nodes.length + at, peer]),
  )
  return [...graph.links, ...links]
}

/** A sample of the run's submissions, spread over all nodes, and more during the outage. Sometimes those make a backlog of
 *  more batches than one request carries. */
function drawLoad(
  { submissions, limits, settings, plannedChanges }: Scenario,
  given: {
    nodes: readonly number[]
    honest: readonly number[]
    outage: Period
    longer: number
    random: Random
  },
): Pick<Scenario, 'submissions' | 'limits' | 'settings'> {
  const { nodes, honest, outage, longer, random } = given
  const kept = random
    .shuffle(submissions)
    .slice(0, Math.ceil((submissionsTimesNodes * longer) / nodes.length))
    .map((submission) => (random.chance(0.3) ? { ...submission, node: random.pick(nodes) } : submission))
  // A backlog gets large blocks, and a planned change must not lower a limit.
  const keepsLimits = plannedChanges.every((plan) => plan.limits === undefined)
  const hasBacklog = outage.forMs >= 5_000 && random.chance(backlogShare) && keepsLimits
  const senders = random.shuffle(honest).slice(0, random.between(2, 3))
  const added = senders.flatMap((node) => loadDuring(outage, node, hasBacklog ? random.between(50, 100) : 1))
  const all: Submission[] = [...kept, ...added].sort((a, b) => a.atMs - b.atMs)
  if (!hasBacklog) return { submissions: all, limits, settings }
  return {
    submissions: all,
    limits: { ...limits, maxBlockBytes: 131_072, maxBlockBatches: 200, maxCommitmentEntries: 200 },
    settings: { ...settings, poolMaxBatches: 2_000, batchMaxBytes: loadMessageBytes },
  }
}
