// How the network of a hostile run is deployed: the options that the manual recommends, drawn from the seed. Nodes are
// numbered with the validators first, then the sentries.
import { Random } from '../support/random.ts'

/** What a cut does to connections. `silent` drops their packets until it heals. `reset` ends them at once, so that the
 *  frames in flight are lost. `black-hole` is silent, but never heals for the connections that it found open, like a
 *  firewall that has lost its state. */
export type Cut = 'silent' | 'reset' | 'black-hole'

/** Validators that connect only to these sentries. */
export interface Site {
  readonly validators: readonly number[]
  readonly sentries: readonly number[]
}

export interface Deployment {
  readonly validators: number
  /** Validators outside these are public. */
  readonly sites: readonly Site[]
  /** Whether peers and the signer are addressed by DNS names. */
  readonly isByName: boolean
  /** Whether the first of the two name servers is down for the whole run. */
  readonly isFirstNameServerDown: boolean
  /** Whether every node is permissioned and has accounts. */
  readonly isClosed: boolean
  /** The validator whose keys are on a signer with a host of its own. */
  readonly remoteSigner: number | null
  readonly memoryLimitMiB: number | null
  /** Nodes that run the last release. */
  readonly released: readonly number[]
  readonly cuts: readonly Cut[]
}

/** An open full mesh, as in compose.yaml. */
export const plainDeployment: Deployment = {
  validators: 4,
  sites: [],
  isByName: false,
  isFirstNameServerDown: false,
  isClosed: false,
  remoteSigner: null,
  memoryLimitMiB: null,
  released: [],
  cuts: ['silent'],
}

/** The system requirements of docs/run/install.md. */
const memoryLimitMiB = 1_024

/** For each site, its numbers of validators and sentries. */
const layouts: readonly (readonly (readonly [validators: number, sentries: number])[])[] = [
  [],
  [[1, 2]],
  Array(2).fill([2, 1]),
  Array(2).fill([2, 2]),
  Array(4).fill([1, 1]),
]

export function drawDeployment(seed: number): Deployment {
  const random = new Random(seed ^ 0xde9107)
  const { validators } = plainDeployment
  const unplaced = random.shuffled(indexes(validators))
  let nextSentry = validators
  const sites = (random.pick(layouts) ?? []).map(([hidden, sentries]) => ({
    validators: unplaced.splice(0, hidden),
    sentries: indexes(sentries).map(() => nextSentry++),
  }))
  const isClosed = random.chance(0.7)
  const isByName = random.chance(isClosed ? 0.85 : 0.4)
  const released = random.chance(0.6)
    ? random.shuffled(indexes(nextSentry)).slice(0, 1 + random.below(2))
    : []
  const upgraded = indexes(validators).filter((node) => !released.includes(node))
  return {
    validators,
    sites,
    isByName,
    isFirstNameServerDown: isByName && random.chance(0.3),
    isClosed,
    remoteSigner: random.chance(0.5) ? (random.pick(upgraded) ?? null) : null,
    memoryLimitMiB: random.chance(0.6) ? memoryLimitMiB : null,
    released,
    cuts: ['silent', 'reset', 'black-hole'],
  }
}

export function nodesIn({ validators, sites }: Deployment): number[] {
  return indexes(validators + sites.flatMap(({ sentries }) => sentries).length)
}

/** The sentries of a hidden validator; undefined for a public node. */
export function sentriesOf({ sites }: Deployment, node: number): readonly number[] | undefined {
  return sites.find(({ validators }) => validators.includes(node))?.sentries
}

export function publicNodesIn(deployment: Deployment): number[] {
  return nodesIn(deployment).filter((node) => sentriesOf(deployment, node) === undefined)
}

/** Whether two nodes may connect to each other. */
export function areLinked(deployment: Deployment, one: number, other: number): boolean {
  const allows = (node: number, peer: number) => sentriesOf(deployment, node)?.includes(peer) ?? true
  return one !== other && allows(one, other) && allows(other, one)
}

function indexes(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index)
}
