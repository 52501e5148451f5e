// What a node has measured about the peers from which it downloads in bulk, and the order in which it asks them (protocol §4).
// race.ts takes the measurements and decides when to hedge.
import type { PeerId } from '../types/index.ts'

export interface SourcesOptions {
  readonly clock: {
    /** Monotonic time. */
    elapsedMs(): number
    schedule(delayMs: number, action: () => void): () => void
  }
  /** The last measured round trip to a peer, if there is one. */
  readonly roundTripMs?: ((peer: PeerId) => number | undefined) | undefined
}

/** A peer's performance in its last request. */
export interface Measure {
  /** Includes the wait for the first byte, so a prompt but tiny reply is slow. 0 after a failure. */
  readonly bytesPerMs: number
  /** The longest wait for more bytes. */
  readonly gapMs: number
}

/** A request is given this multiple of the wait that is normal for it. */
const tolerance = 1.5
/** Shorter delays are more often a busy event loop than a slow peer. */
const patienceMinMs = 50
const unknownRoundTripMs = 80
/** Anyone can create peer ids. */
export const knownMax = 1_000

/** The time within which a healthy peer at this distance sends something.
 *  @param normalMs a wait that is known to be normal. */
export function patienceMs(roundTripMs = unknownRoundTripMs, normalMs = 0): number {
  return Math.max(patienceMinMs, tolerance * Math.max(roundTripMs, normalMs))
}

export class Sources {
  readonly clock: SourcesOptions['clock']
  readonly #options: SourcesOptions
  readonly #measures = new Map<PeerId, Measure>()
  /** The number of each peer's last request, least recent first. */
  readonly #turns = new Map<PeerId, number>()
  readonly #busy = new Set<PeerId>()
  #requestCount = 0
  #nextTrialMs = Number.NEGATIVE_INFINITY

  constructor(options: SourcesOptions) {
    this.#options = options
    this.clock = options.clock
  }

  /** The fastest first, then those not yet measured, then those that failed. Equals take turns. */
  ranked(peers: readonly PeerId[]): PeerId[] {
    const rankOf = (peer: PeerId) => {
      const bytesPerMs = this.#measures.get(peer)?.bytesPerMs
      return bytesPerMs === 0 ? -1 : (bytesPerMs ?? 0)
    }
    return this.inTurn(peers).sort((a, b) => rankOf(b) - rankOf(a))
  }

  /** The least recently asked first; otherwise in the given order. */
  inTurn(peers: readonly PeerId[]): PeerId[] {
    return peers.toSorted((a, b) => (this.#turns.get(a) ?? 0) - (this.#turns.get(b) ?? 0))
  }

  measureOf(peer: PeerId): Measure | undefined {
    return this.#measures.get(peer)
  }

  /** The measure of the fastest of these peers. */
  bestOf(peers: readonly PeerId[]): Measure | undefined {
    let best: Measure | undefined
    for (const peer of peers) {
      const measure = this.#measures.get(peer)
      if (measure !== undefined && measure.bytesPerMs > (best?.bytesPerMs ?? -1)) best = measure
    }
    return best
  }

  /** @param gapMs the wait that is known to be normal on this node's link. */
  patienceMs(peer: PeerId, gapMs = 0): number {
    return patienceMs(this.#options.roundTripMs?.(peer), gapMs)
  }

  /** A peer gets one request at a time. */
  isBusy(peer: PeerId): boolean {
    return this.#busy.has(peer)
  }

  onAsked(peer: PeerId): void {
    this.#busy.add(peer)
    this.#turns.delete(peer)
    this.#turns.set(peer, ++this.#requestCount)
    for (const oldest of this.#turns.keys()) {
      if (this.#turns.size <= knownMax) break
      this.#turns.delete(oldest)
      this.#measures.delete(oldest)
    }
  }

  onEnded(peer: PeerId): void {
    this.#busy.delete(peer)
  }

  /** Records a measurement of a peer that has been asked. What is omitted stays as it was. */
  note(peer: PeerId, measure: Partial<Measure>): void {
    if (this.#turns.has(peer))
      this.#measures.set(peer, { bytesPerMs: 0, gapMs: 0, ...this.#measures.get(peer), ...measure })
  }

  /** Makes a peer count as not yet measured. */
  discard(peer: PeerId): void {
    this.#measures.delete(peer)
  }

  /** The earliest time for a trial: a hedge that only finds out whether another peer is faster. */
  get nextTrialMs(): number {
    return this.#nextTrialMs
  }

  pauseTrials(forMs: number): void {
    this.#nextTrialMs = Math.max(this.#nextTrialMs, this.clock.elapsedMs() + forMs)
  }
}
