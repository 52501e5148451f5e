// Plan of a run: a deployment and rounds of faults, drawn from a seed, and independent of the testbed. Seed and length
// determine the plan, and its JSON contains all of it.
import type { NameServer } from '../support/name-server.ts'
import { Random } from '../support/random.ts'
import { areLinked, type Cut, type Deployment, drawDeployment, nodesIn } from './deployment.ts'

/** One direction between two nodes: packets that `from` sends to `to`. */
export interface Link {
  readonly from: number
  readonly to: number
}

export type FaultKind = Fault['kind']
/** Times count from the start of the round. A fault lasts `forMs` and is then undone. */
export type Fault = { readonly atMs: number; readonly forMs: number } & (
  | {
      /** SIGKILL to all these nodes at once, and a start afterwards. */
      readonly kind: 'kill'
      readonly nodes: readonly number[]
    }
  | { readonly kind: 'pause' | 'unplug'; readonly nodes: readonly number[] }
  | {
      /** An ordered stop and an immediate start, one node after another, each ready before the next. */
      readonly kind: 'restart' | 'rolling-restart'
      readonly nodes: readonly number[]
    }
  | {
      /** Groups that cannot reach one another. */
      readonly kind: 'partition'
      readonly groups: readonly (readonly number[])[]
      readonly cut: Cut
    }
  | {
      /** Some pairs cannot reach each other, or only in one direction. */
      readonly kind: 'partial-partition' | 'one-way'
      readonly links: readonly Link[]
      readonly cut: Cut
    }
  | { readonly kind: 'loss'; readonly links: readonly Link[]; readonly percent: number }
  | { readonly kind: 'rate'; readonly nodes: readonly number[]; readonly kbitPerSecond: number }
  | { readonly kind: 'full-disk'; readonly nodes: readonly number[] }
  | {
      /** A node is killed, bytes of a database file are flipped, and it starts again. If it notices, its database is
       *  deleted. */
      readonly kind: 'corrupt-database'
      readonly nodes: readonly number[]
      readonly file: 'log' | 'table'
      /** Offsets in the file as fractions of its size, from 0 to below 1. */
      readonly places: readonly number[]
    }
  | { readonly kind: 'clock'; readonly nodes: readonly number[]; readonly offsetMs: number }
  | {
      /** All name servers fail. */
      readonly kind: 'dns'
      readonly state: Exclude<NameServer['state'], 'working'>
    }
  | { readonly kind: 'kill-signer' }
)

export interface Manifest {
  readonly version: 2
  readonly seed: number
  /** Time of the faults and the pauses between them. Recovery comes on top. */
  readonly minutes: number
  readonly deployment: Deployment
  /** From this round on (0 is the first) no fault ends the witness's process. Its memory shows whether the program
   *  leaks, so it never runs the last release. */
  readonly witness: { readonly node: number; readonly sparedFromRound: number }
  /** The node with a disk so small that it can be filled. */
  readonly smallDisk: { readonly node: number; readonly mebibytes: number }
  /** The node whose clock can be set. */
  readonly ownClock: { readonly node: number }
  readonly load: { readonly requestsPerSecond: number }
  readonly rounds: readonly { readonly faults: readonly Fault[] }[]
}

export const faultKinds = [
  'kill',
  'pause',
  'restart',
  'rolling-restart',
  'unplug',
  'partition',
  'partial-partition',
  'one-way',
  'loss',
  'rate',
  'full-disk',
  'corrupt-database',
  'clock',
  'dns',
  'kill-signer',
] as const satisfies readonly FaultKind[]

/** The kinds of faults that a deployment can have. */
export function faultKindsOf({ isByName, remoteSigner }: Deployment): FaultKind[] {
  return faultKinds.filter(
    (kind) => (kind !== 'dns' || isByName) && (kind !== 'kill-signer' || remoteSigner !== null),
  )
}

/** Approximate time that a fault takes beyond its `forMs`, for starts and checks. */
const extraMs: Partial<Record<FaultKind, number>> = {
  restart: 4_000,
  'rolling-restart': 16_000,
  'full-disk': 4_000,
  'corrupt-database': 12_000,
}
/** Approximate time between the last fault of a round and the first of the next. */
const settleMs = 5_000
/** More faults at a time hinder one another and say less about each. */
const faultsMax = 3
const dnsExtraMs = 5_000

export interface Shape {
  readonly seed: number
  readonly minutes: number
  /** Drawn from the seed unless given. */
  readonly deployment?: Deployment
}

export function makeManifest({ seed, minutes, deployment = drawDeployment(seed) }: Shape): Manifest {
  const random = new Random(seed)
  const nodes = random.shuffled(nodesIn(deployment))
  const witness = nodes.find((node) => !deployment.released.includes(node)) ?? 0
  const [small = 0, clocked = 0] = nodes.filter((node) => node !== witness)
  const draw = new Draw(random, { deployment, witness, small, clocked })
  const rounds: { faults: Fault[] }[] = []
  const totalMs = minutes * 60_000
  let plannedMs = 0
  let sparedFromRound = 0
  while (plannedMs < totalMs) {
    const isFirstThird = plannedMs < totalMs / 3
    if (isFirstThird) sparedFromRound = rounds.length + 1
    const faults = draw.round(isFirstThird)
    rounds.push({ faults })
    const ends = faults.map(({ kind, atMs, forMs }) => atMs + forMs + (extraMs[kind] ?? 0))
    plannedMs += Math.max(...ends) + settleMs
  }
  return {
    version: 2,
    seed,
    minutes,
    deployment,
    witness: { node: witness, sparedFromRound },
    // Space for the chain of an hour's load, and for the copy that `diseq check` makes.
    smallDisk: { node: small, mebibytes: 64 + 8 * Math.ceil(minutes) },
    ownClock: { node: clocked },
    // Every node handles every message, so this keeps the machine's load the same.
    load: { requestsPerSecond: 48 / nodesIn(deployment).length },
    rounds,
  }
}

/** The rounds that fit a run's real time, with their numbers. On a slow machine they take longer than planned, so those
 *  that may end the witness get only the first third of it. */
export function* roundsInTime(
  { rounds, minutes, witness }: Manifest,
  elapsedMs: () => number,
): Generator<[number, Manifest['rounds'][number]]> {
  for (const [at, round] of rounds.entries()) {
    const share = at < witness.sparedFromRound ? 1 / 3 : 1
    if (elapsedMs() <= share * minutes * 60_000) yield [at, round]
  }
}

interface Cast {
  readonly deployment: Deployment
  readonly witness: number
  readonly small: number
  readonly clocked: number
}

/** Draws faults without replacement: each kind comes once before any comes again. */
class Draw {
  readonly #random: Random
  readonly #cast: Cast
  readonly #nodes: readonly number[]
  readonly #kinds: readonly FaultKind[]
  #remainingKinds: FaultKind[] = []

  constructor(random: Random, cast: Cast) {
    this.#random = random
    this.#cast = cast
    this.#nodes = nodesIn(cast.deployment)
    this.#kinds = faultKindsOf(cast.deployment)
  }

  /** One to three faults. At most one of them affects a node itself; faults of the network go with any other. */
  round(isFirstThird: boolean): Fault[] {
    const faults: Fault[] = []
    const free = new Set(this.#nodes)
    const count = 1 + this.#random.below(faultsMax)
    const passedOver: FaultKind[] = []
    while (faults.length < count && passedOver.length < this.#kinds.length) {
      const kind = this.#nextKind()
      // There is one signer and one pair of name servers.
      const isTaken =
        (kind === 'dns' || kind === 'kill-signer') && faults.some((other) => other.kind === kind)
      const fault = isTaken ? undefined : this.#fault(kind, { free, isFirstThird })
      if (fault === undefined) {
        passedOver.push(kind)
        continue
      }
      faults.push(fault)
      for (const node of nodesOf(fault)) free.delete(node)
    }
    this.#remainingKinds.push(...passedOver)
    return faults
  }

  #nextKind(): FaultKind {
    if (this.#remainingKinds.length === 0) this.#remainingKinds = this.#random.shuffled(this.#kinds)
    return this.#remainingKinds.pop() ?? 'kill'
  }

  /** Undefined if another fault affects the nodes that it needs. */
  #fault(
    kind: FaultKind,
    { free, isFirstThird }: { free: ReadonlySet<number>; isFirstThird: boolean },
  ): Fault | undefined {
    const random = this.#random
    const { deployment, witness, small, clocked } = this.#cast
    const all = this.#nodes
    const times = { atMs: random.below(3_000), forMs: this.#duration() }
    // Nodes whose process may end.
    const killable = [...free].filter((node) => isFirstThird || node !== witness)
    const [one] = random.shuffled(killable)
    switch (kind) {
      case 'kill': {
        const isEverybody = isFirstThird && free.size === all.length && random.chance(0.4)
        const nodes = isEverybody ? all : some(random, killable)
        return nodes.length === 0 ? undefined : { kind, ...times, nodes }
      }
      case 'pause':
      case 'unplug': {
        const nodes = some(random, [...free])
        return nodes.length === 0 ? undefined : { kind, ...times, nodes }
      }
      case 'restart':
        return one === undefined ? undefined : { kind, ...times, forMs: 0, nodes: [one] }
      case 'rolling-restart':
        if (free.size < all.length) return undefined
        return { kind, ...times, forMs: 0, nodes: random.shuffled(killable) }
      case 'partition':
        return { kind, ...times, groups: this.#groups(), cut: this.#cut() }
      case 'partial-partition': {
        const pair = this.#pairs(1 + random.below(all.length - 1))
        const links = pair.flatMap(({ from, to }) => [
          { from, to },
          { from: to, to: from },
        ])
        return { kind, ...times, links, cut: this.#cut() }
      }
      case 'one-way':
        return { kind, ...times, links: this.#pairs(1 + random.below(all.length)), cut: this.#cut() }
      case 'loss': {
        const links = random.chance(0.5) ? allLinks(deployment) : this.#pairs(3)
        return { kind, ...times, links, percent: 2 + random.below(30) }
      }
      case 'rate': {
        const nodes = some(random, all)
        return { kind, ...times, nodes, kbitPerSecond: 200 + random.below(1_800) }
      }
      case 'full-disk':
        return free.has(small) ? { kind, ...times, nodes: [small] } : undefined
      case 'corrupt-database': {
        const victims = killable.filter((node) => node !== witness)
        const victim = random.pick(victims)
        if (victim === undefined) return undefined
        const places = Array.from({ length: 1 + random.below(3) }, () => random.next())
        const file = random.chance(0.5) ? 'log' : 'table'
        return { kind, ...times, forMs: 1_000 + random.below(3_000), nodes: [victim], file, places }
      }
      case 'clock': {
        const sign = random.chance(0.5) ? 1 : -1
        const offsetMs = sign * (1_000 + random.below(random.chance(0.5) ? 10_000 : 3_600_000))
        return free.has(clocked) ? { kind, ...times, nodes: [clocked], offsetMs } : undefined
      }
      case 'dns': {
        const state = random.pick(['silent', 'silent', 'failing', 'empty'] as const) ?? 'silent'
        // Nodes look names up when they redial, so this outlasts most other faults of its round.
        return { kind, atMs: 0, forMs: times.forMs + dnsExtraMs, state }
      }
      case 'kill-signer':
        return { kind, ...times }
    }
  }

  #cut(): Cut {
    const { cuts } = this.#cast.deployment
    return (cuts.length > 1 ? this.#random.pick(cuts) : cuts[0]) ?? 'silent'
  }

  /** Mostly short, sometimes longer than the time-outs. */
  #duration(): number {
    return this.#random.chance(0.15) ? 12_000 + this.#random.below(18_000) : 2_000 + this.#random.below(6_000)
  }

  #groups(): number[][] {
    const order = this.#random.shuffled(this.#nodes)
    const cut = 1 + this.#random.below(order.length - 1)
    return [order.slice(0, cut), order.slice(cut)]
  }

  /** The given number of distinct pairs, each in one direction. */
  #pairs(count: number): Link[] {
    const pairs = allLinks(this.#cast.deployment).filter(({ from, to }) => from < to)
    const chosen = this.#random.shuffled(pairs).slice(0, count)
    return chosen.map(({ from, to }) => (this.#random.chance(0.5) ? { from, to } : { from: to, to: from }))
  }
}

/** The nodes that a fault affects; empty for faults between nodes. */
export function nodesOf(fault: Fault): readonly number[] {
  return 'nodes' in fault && fault.kind !== 'rate' ? fault.nodes : []
}

export function allLinks(deployment: Deployment): Link[] {
  const nodes = nodesIn(deployment)
  return nodes.flatMap((from) =>
    nodes.filter((to) => areLinked(deployment, from, to)).map((to) => ({ from, to })),
  )
}

/** Mostly one of them, rarely more. */
function some(random: Random, nodes: readonly number[]): number[] {
  const count = random.chance(0.7) ? 1 : 1 + random.below(nodes.length)
  return random.shuffled(nodes).slice(0, count)
}
