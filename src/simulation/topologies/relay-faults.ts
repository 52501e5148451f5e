// The faults and the load that a run with a topology adds: they hit relays and single links.
import type { FaultGroup } from '../fault-schedule.ts'
import type { Fault, Link, Submission } from '../scenario.ts'
import type { Random } from '../world/random.ts'
import type { Graph } from './graphs.ts'

export interface Period {
  readonly atMs: number
  readonly forMs: number
}

interface Targets {
  readonly graph: Graph
  readonly relays: readonly number[]
  readonly groups: readonly FaultGroup[]
  readonly random: Random
}

/** Cuts links in both directions. Half of the cuts are silent. */
export function cutOf(links: readonly Link[], period: Period, random: Random): Fault {
  return { kind: 'link-cut', links, isSilent: random.chance(0.5), ...period }
}

export function oneWayCutOf(link: Link, period: Period, random: Random): Fault {
  const ends = random.shuffle(link)
  return { kind: 'one-way-cut', from: ends.slice(0, 1), to: ends.slice(1), ...period }
}

export function crashOf(node: number, period: Period, random: Random): Fault {
  return { kind: 'crash', node, moment: 'now', skip: 0, losesPower: random.chance(0.5), ...period }
}

/** Splits the graph in two, or stops the relays on one side of that split. */
export function drawOutage({ graph, relays, groups, random }: Targets, period: Period): Fault[] {
  const root = random.pick(graph.nodes)
  const tree = graph.treeFrom(root, graph.nodes, random)
  const side = [root, ...tree.slice(0, random.between(0, tree.length - 1)).map(([, node]) => node)]
  const crossing = graph.links.filter(([a, b]) => side.includes(a) !== side.includes(b))
  const stopped = relays.filter((node) => side.includes(node) && crossing.some((link) => link.includes(node)))
  if (groups.includes('crash') && stopped.length > 0 && random.chance(0.3))
    return stopped.map((node) => crashOf(node, period, random))
  return groups.includes('network') ? [cutOf(crossing, period, random)] : []
}

/** One fault of a link or a relay; none if the run's groups or its graph exclude the kind that was drawn. */
export function drawRelayFault({ graph, relays, groups, random }: Targets, period: Period): Fault[] {
  const onLink = (make: (link: Link) => Fault) => () =>
    graph.links.length === 0 ? [] : [make(random.pick(graph.links))]
  const onRelay = (make: (node: number) => Fault) => () =>
    relays.length === 0 ? [] : [make(random.pick(relays))]
  const [group, draw] = random.pick<[FaultGroup, () => Fault[]]>([
    ['network', onLink((link) => cutOf([link], period, random))],
    ['network', onLink((link) => oneWayCutOf(link, period, random))],
    ['network', onRelay((node) => ({ kind: 'slow-node', node, lagMs: random.pick([50, 400]), ...period }))],
    ['crash', onRelay((node) => crashOf(node, period, random))],
    ['crash', onRelay((node) => crashOf(node, { ...period, forMs: 50 }, random))],
    ['disk', onRelay((node) => ({ kind: random.pick(['disk-full', 'flipped-byte']), node, ...period }))],
    [
      'clock',
      onRelay((node) => ({
        kind: 'clock-jump',
        node,
        atMs: period.atMs,
        byMs: random.pick([-2_000, 600_000]),
      })),
    ],
  ])
  return groups.includes(group) ? draw() : []
}

export const loadMessageBytes = 100

/** Two submissions of `count` messages each: one that may start a height during the outage, and one for the next. */
export function loadDuring({ atMs, forMs }: Period, node: number, count: number): Submission[] {
  return [0.1, 0.7].map((share) => ({
    atMs: atMs + share * forMs,
    node,
    messages: Array.from({ length: count }, (_, timestamp) => ({
      data: Buffer.alloc(loadMessageBytes, `${node} at ${share}`),
      timestamp,
    })),
  }))
}
