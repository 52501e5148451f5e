// The liveness mode, after TigerBeetle's. It picks a bare quorum of honest validators from every validator set, and one
// set of honest paths that joins them. Only those heal, and every other fault stays for good. Healing everything would
// hide a node that waits for the wrong peer.
import { thresholdsOfModel } from '../checks/context.ts'
import type { FaultGroup } from '../fault-schedule.ts'
import { type Fault, forGoodMs, type HealedPaths, type Link, type Scenario } from '../scenario.ts'
import type { Random } from '../world/random.ts'
import type { Graph } from './graphs.ts'
import { crashOf, cutOf, oneWayCutOf } from './relay-faults.ts'

interface LivenessOptions {
  readonly graph: Graph
  /** The nodes that may be on a path. The graph must connect them. */
  readonly honest: readonly number[]
  readonly groups: readonly FaultGroup[]
  /** Until then the chain builds a history to prune, which no fault may interrupt. */
  readonly historyEndMs: number
  readonly random: Random
}

/** The faults that use up the fault budget, because the validator may never vote again. */
const disabling: readonly Fault['kind'][] = [
  'flipped-byte',
  'flipped-record-byte',
  'stale-database',
  'stale-record',
]
/** Faults that end with a repair of the node. The others can last. */
const isRepaired = (fault: Fault) => disabling.includes(fault.kind)

const gossipLossShare = 0.25
/** How long a validator that has just started may wait before it signs (protocol D6). */
const quietMs = 60_000
/** The time allowed for each block of the backlog, apart from failed views. */
const transferMs = 1_000
/** A change takes effect two blocks after the one that accepts it (protocol S6). */
const changeBlocks = 3

export function withLiveness(scenario: Scenario, options: LivenessOptions): Scenario {
  const { random } = options
  const healed = drawPaths(scenario, options)
  const lasting = scenario.faults.map((fault) => {
    const mayLast =
      'forMs' in fault && !isRepaired(fault) && !('node' in fault && healed.nodes.includes(fault.node))
    return mayLast && random.chance(0.5) ? { ...fault, forMs: forGoodMs } : fault
  })
  const faults = [...lasting, ...drawLastingFaults(scenario, healed, options)].sort((a, b) => a.atMs - b.atMs)
  const losesGossip = options.groups.includes('network') && random.chance(gossipLossShare)
  const chosen = losesGossip ? withoutGossip({ ...scenario, faults }, options) : { ...scenario, faults }
  return { ...chosen, healed, settleMs: statedTimeMs(chosen, healed, options) }
}

/** The rule must hold by requests alone. That needs views which can outlast a frame's way along the paths, and every block
 *  takes many rounds, so the backlog must fit in a few. */
function withoutGossip(scenario: Scenario, { historyEndMs, random }: LivenessOptions): Scenario {
  const { faults, healMs, settings, limits, plannedChanges } = scenario
  const loss: Fault = {
    kind: 'gossip-loss',
    atMs: random.between(historyEndMs, healMs - 1),
    forMs: forGoodMs,
  }
  return {
    ...scenario,
    faults: [...faults, loss].sort((a, b) => a.atMs - b.atMs),
    settings: { ...settings, viewTimeoutCapMs: 30_000, statusIntervalMs: 500 },
    limits: { ...limits, maxBlockBatches: 200, maxCommitmentEntries: 200, maxBlockBytes: 131_072 },
    // A planned change must not lower a limit.
    plannedChanges: plannedChanges.map(({ limits: _, ...plan }) => plan),
  }
}

/** The voting powers of each validator set, in order. */
function setsOf({ powers, plannedChanges }: Scenario): (readonly number[])[] {
  return [powers, ...plannedChanges.map((plan) => plan.powers)]
}

function membersOf(powers: readonly number[]): number[] {
  return [...powers.keys()].filter((node) => powers[node] !== 0)
}

/** The time that the protocol's liveness rule states, counted from the healing. Each change request is one more message,
 *  which is sent after the previous one is final. */
function statedTimeMs(
  scenario: Scenario,
  { nodes, links }: HealedPaths,
  { graph, historyEndMs }: LivenessOptions,
): number {
  const { settings, limits, submissions, plannedChanges } = scenario
  const sets = setsOf(scenario).map(membersOf)
  const roundsOf = (node: number) => {
    const peers = graph.peersOf(node)
    const counts = sets.map((members) => peers.filter((peer) => members.includes(peer)).length)
    return Math.ceil(Math.max(1, ...counts.flatMap((count) => [count / 4, (peers.length - count) / 8])))
  }
  const rotationMs = settings.statusIntervalMs * Math.max(...nodes.map(roundsOf))
  const pathsMs = Math.max(1, links.length) * (10 * rotationMs + 15_000)
  const absentMax = Math.max(...sets.map((members) => members.filter((node) => !nodes.includes(node)).length))
  const absentLeadersMs = [...Array(absentMax).keys()].reduce(
    (sum, view) => sum + Math.min(settings.viewTimeoutCapMs, settings.viewTimeoutMs * 2 ** view),
    0,
  )
  const batchesMax = submissions.flatMap(({ atMs, messages }) => (atMs < historyEndMs ? [] : messages)).length
  const allLimits = [limits, ...plannedChanges.flatMap((plan) => plan.limits ?? [])]
  const blockBatches = Math.min(
    ...allLimits.flatMap((each) => [each.maxBlockBatches, each.maxCommitmentEntries]),
  )
  const blocks = Math.ceil(batchesMax / blockBatches) + changeBlocks * plannedChanges.length
  return quietMs + sets.length * pathsMs + blocks * (absentLeadersMs + transferMs)
}

function drawPaths(scenario: Scenario, { graph, honest, random }: LivenessOptions): HealedPaths {
  const { faultModel, faults } = scenario
  const isIntact = (node: number) =>
    honest.includes(node) &&
    !faults.some((fault) => isRepaired(fault) && 'node' in fault && fault.node === node)
  const sets = setsOf(scenario)
  const validators = [...new Set(sets.flatMap(membersOf))]
  // An incoming validator must follow the chain to confirm its readiness.
  const incoming = sets
    .slice(1)
    .flatMap((powers, at) => membersOf(powers).filter((node) => !sets[at]?.[node]))
  const members = new Set(random.shuffle(validators.filter(isIntact)))
  for (const node of [...members]) {
    const isSpare = sets.every((powers) => {
      const others = [...members].reduce((sum, each) => sum + (each === node ? 0 : (powers[each] ?? 0)), 0)
      return others >= thresholdsOfModel(powers, faultModel).quorum
    })
    if (isSpare && !incoming.includes(node)) members.delete(node)
  }
  // One path may lead on to a node that only accepts messages.
  const followers = honest.filter((node) => !validators.includes(node))
  const nodes = new Set([...members, ...random.shuffle(followers).slice(0, random.between(0, 1))])
  const links: Link[] = []
  for (const link of graph.treeFrom(random.pick([...members]), honest, random).reverse()) {
    if (!nodes.has(link[1])) continue
    nodes.add(link[0])
    links.push(link)
  }
  return { nodes: [...nodes].sort((a, b) => a - b), links }
}

/** Breaks some, most or all of the other links, and stops some of the other nodes. */
function drawLastingFaults(
  { healMs }: Scenario,
  healed: HealedPaths,
  { graph, groups, historyEndMs, random }: LivenessOptions,
): Fault[] {
  const share = random.pick([0.3, 0.7, 1, 1])
  const fromMs = Math.max(historyEndMs, Math.floor(healMs / 3))
  const period = () => ({ atMs: random.between(fromMs, healMs - 1), forMs: forGoodMs })
  const isHealed = (link: Link) => healed.links.some(([a, b]) => link.includes(a) && link.includes(b))
  const cuts = graph.links
    .filter((link) => groups.includes('network') && !isHealed(link) && random.chance(share))
    .map((link) =>
      random.chance(0.4) ? oneWayCutOf(link, period(), random) : cutOf([link], period(), random),
    )
  const crashes = graph.nodes
    .filter((node) => groups.includes('crash') && !healed.nodes.includes(node) && random.chance(0.2))
    .map((node) => crashOf(node, period(), random))
  return [...cuts, ...crashes]
}
