// Draws the graph of a run: the topologies of docs/run/topologies.md, and random ones.
import type { Link } from '../scenario.ts'
import type { Random } from '../world/random.ts'

/** A graph under construction. It starts with the given nodes, and numbers the relays that are added after them. */
export class Graph {
  readonly links: Link[] = []
  #size: number

  constructor(size: number) {
    this.#size = size
  }

  get nodes(): number[] {
    return [...Array(this.#size).keys()]
  }

  addNodes(count: number): number[] {
    return Array.from({ length: count }, () => this.#size++)
  }

  /** Links each of `some` to each of `others`. */
  link(some: readonly number[], others: readonly number[] = some): void {
    for (const a of some)
      for (const b of others) if (a !== b && !this.peersOf(a).includes(b)) this.links.push([a, b])
  }

  chain(nodes: readonly number[]): void {
    for (const [at, node] of nodes.entries()) this.link([node], nodes.slice(at + 1, at + 2))
  }

  peersOf(node: number): number[] {
    return this.links.flatMap(([a, b]) => (a === node ? b : b === node ? a : []))
  }

  /** A random tree of all nodes that `root` reaches through `usable` ones. Each link leads away from the root, and comes
   *  after the link that leads to it. */
  treeFrom(root: number, usable: readonly number[], random: Random): Link[] {
    const [tree, reached] = [[] as Link[], new Set([root])]
    for (;;) {
      const outward = [...reached].flatMap((a) =>
        this.peersOf(a).flatMap((b): Link[] => (usable.includes(b) && !reached.has(b) ? [[a, b]] : [])),
      )
      if (outward.length === 0) return tree
      const link = random.pick(outward)
      tree.push(link)
      reached.add(link[1])
    }
  }
}

/** The fraction of graphs with more relays than a node asks at once, where a topology allows that. */
const crowdedShare = 0.25

function relayCount(random: Random, usualMax: number): number {
  return random.chance(crowdedShare) ? random.between(9, 11) : random.between(1, usualMax)
}

/** Splits the nodes into at most `count` sites. */
function sitesOf({ nodes }: Graph, count: number, random: Random): number[][] {
  return [...Map.groupBy(random.shuffle(nodes), (_, at) => at % count).values()]
}

export const topologies = {
  /** Faults alone make it sparse. */
  mesh: (graph, random) => {
    graph.addNodes(random.between(0, 2))
    graph.link(graph.nodes)
  },
  /** Each site has one or two sentries, which its validators share. Some sites are public. */
  sentries: (graph, random) => {
    const exposed = sitesOf(graph, random.between(2, 4), random).flatMap((site, at) => {
      if (at > 0 && random.chance(0.2)) return site
      const sentries = graph.addNodes(random.pick([1, 1, 2]))
      graph.link(site, sentries)
      if (random.chance(0.25)) graph.link(site)
      return sentries
    })
    graph.link(exposed)
  },
  /** Nodes behind NAT reach each other only through public validators, or through public followers. */
  hubs: (graph, random) => {
    const nodes = random.shuffle(graph.nodes)
    const hubs = random.chance(0.3)
      ? nodes.slice(0, random.between(1, 2))
      : graph.addNodes(relayCount(random, 3))
    graph.link(nodes, hubs)
    if (hubs.length <= 3 && random.chance(0.7)) graph.link(hubs)
    graph.link(graph.addNodes(random.between(0, 1)), hubs.slice(0, 2))
  },
  /** Sites in a row or a ring with followers between them, and a chain of followers that ends nowhere. */
  chains: (graph, random) => {
    const sites = sitesOf(graph, random.between(2, 3), random)
    const isRing = random.chance(0.3)
    for (const [at, site] of sites.entries()) {
      graph.link(site)
      const next = sites[at + 1] ?? (isRing ? sites[0] : undefined)
      if (next !== undefined)
        graph.chain([random.pick(site), ...graph.addNodes(random.between(1, 3)), random.pick(next)])
    }
    graph.chain([random.pick(graph.nodes), ...graph.addNodes(random.between(0, 2))])
  },
  random: (graph, random) => {
    graph.addNodes(relayCount(random, 5))
    const nodes = random.shuffle(graph.nodes)
    for (let at = 1; at < nodes.length; at++)
      graph.link(nodes.slice(at, at + 1), [random.pick(nodes.slice(0, at))])
    for (let more = random.between(0, nodes.length); more > 0; more--)
      graph.link([random.pick(nodes)], [random.pick(nodes)])
  },
} satisfies Record<string, (graph: Graph, random: Random) => void>

export type Topology = keyof typeof topologies
