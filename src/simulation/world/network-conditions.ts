// The simulated network's conditions, which decide each frame's latency and whether it arrives. Faults modify them.
import { decodeVote } from '../../core/codec/index.ts'
import { Random } from './random.ts'
import { wanRoundTrips } from './wan.ts'

/** A network's latency model. */
export type Distance =
  | { readonly kind: 'uniform'; readonly minMs: number; readonly maxMs: number }
  /** By default twelve regions on six continents. */
  | { readonly kind: 'wan'; readonly roundTrips?: typeof wanRoundTrips }
  /** Bimodal: half of the frames arrive almost immediately, and half close to the maximum delay. */
  | { readonly kind: 'extreme'; readonly maxMs: number }

/** Effects of an active network fault. Several can be active at once. */
interface Disturbance {
  /** The fractions of frames that are lost, duplicated, or delayed enough to be reordered. */
  readonly loss?: number
  readonly duplication?: number
  readonly delay?: { readonly rate: number; readonly maxMs: number }
  /** Kinds of frames, votes and requests that are lost whenever these nodes send them. */
  readonly selectiveLoss?: { readonly lost: readonly string[]; readonly from: readonly number[] }
  /** Directed links that drop everything. */
  readonly cuts?: (from: number, to: number) => boolean
  /** The nodes do not notice the cuts, and keep their connections. */
  readonly isSilent?: boolean
  readonly losesGossip?: boolean
}

export class NetworkConditions {
  readonly seed: number
  readonly #streams = new Map<string, Random>()
  readonly #distance: Distance
  readonly #regions: number[] = []
  readonly #disturbances = new Set<Disturbance>()
  #healed: readonly (readonly [number, number])[] = []

  constructor({ seed, distance }: { seed: number; distance: Distance }) {
    this.seed = seed
    this.#distance = distance
  }

  /** Starts a network fault. The returned function ends it. */
  disturb(disturbance: Disturbance): () => void {
    this.#disturbances.add(disturbance)
    return () => this.#disturbances.delete(disturbance)
  }

  /** Exempts these links from all faults, in both directions. */
  heal(links: readonly (readonly [number, number])[]): void {
    this.#healed = links
  }

  isCut(from: number, to: number): boolean {
    for (const { cuts } of this.#disturbancesOf(from, to)) if (cuts?.(from, to)) return true
    return false
  }

  get losesGossip(): boolean {
    return [...this.#disturbances].some(({ losesGossip }) => losesGossip === true)
  }

  /** Whether a link is cut in both directions, and its nodes have noticed. */
  isDisconnected(a: number, b: number): boolean {
    let [isOutCut, isInCut] = [false, false]
    for (const { cuts, isSilent } of this.#disturbancesOf(a, b)) {
      if (cuts === undefined || isSilent === true) continue
      isOutCut ||= cuts(a, b)
      isInCut ||= cuts(b, a)
    }
    return isOutCut && isInCut
  }

  #disturbancesOf(from: number, to: number): Iterable<Disturbance> {
    return this.#healed.some((link) => link.includes(from) && link.includes(to)) ? [] : this.#disturbances
  }

  /** Milliseconds until each copy of a frame arrives; empty if the frame is lost. Each link and kind of frame draws
   *  from its own random stream, so an extra frame does not change the fate of unrelated ones. */
  drawDelays(from: number, to: number, kind: string, frame?: Uint8Array): number[] {
    if (this.isCut(from, to) || this.#isSingledOut(from, to, kind, frame)) return []
    const random = this.#stream(`${kind} from ${from} to ${to}`)
    let isDoubled = false
    let heldUpMs = 0
    for (const { loss = 0, duplication = 0, delay } of this.#disturbancesOf(from, to)) {
      if (loss > 0 && random.chance(loss)) return []
      if (duplication > 0 && random.chance(duplication)) isDoubled = true
      if (delay !== undefined && random.chance(delay.rate)) heldUpMs += random.within(0, delay.maxMs)
    }
    const first = this.#latencyMs(from, to, random) + heldUpMs
    return isDoubled ? [first, first + random.exponential(200)] : [first]
  }

  #isSingledOut(from: number, to: number, kind: string, frame: Uint8Array | undefined): boolean {
    for (const { selectiveLoss } of this.#disturbancesOf(from, to)) {
      if (selectiveLoss?.from.includes(from) !== true) continue
      const vote = kind === 'vote' && frame !== undefined ? decodeVote(frame.subarray(1)) : undefined
      if (selectiveLoss.lost.includes(vote?.ok === true ? vote.value.kind : kind)) return true
    }
    return false
  }

  #stream(label: string): Random {
    let stream = this.#streams.get(label)
    if (stream === undefined) {
      stream = Random.stream(this.seed, label)
      this.#streams.set(label, stream)
    }
    return stream
  }

  #latencyMs(from: number, to: number, random: Random): number {
    const distance = this.#distance
    if (distance.kind === 'uniform') return random.within(distance.minMs, distance.maxMs)
    if (distance.kind === 'extreme') {
      const [least, most] = random.chance(0.5) ? [0, 0.05] : [0.9, 1]
      return random.within(least * distance.maxMs, most * distance.maxMs)
    }
    const { roundTrips = wanRoundTrips } = distance
    const regionOf = (node: number) => this.#regionOf(node, roundTrips.length)
    const trip = roundTrips[regionOf(from)]?.[regionOf(to)] ?? [0.5, 1]
    // 90% of round trips fall between 0.9 × p50 and p90; the rest form a long tail.
    const [p50Ms, p90Ms] = trip
    const roundTripMs = random.chance(0.9)
      ? random.within(p50Ms * 0.9, p90Ms)
      : p90Ms + random.exponential(p90Ms / 4)
    return roundTripMs / 2
  }

  #regionOf(node: number, regions: number): number {
    this.#regions[node] ??= Random.stream(this.seed, `region ${node}`).between(0, regions - 1)
    return this.#regions[node]
  }
}
