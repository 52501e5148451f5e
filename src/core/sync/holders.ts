// Chooses the source of data that a vote waits for: batches and proposed blocks (protocol §4). Ask the holder that
// replies soonest. Ask each further holder after 1.5 times its own reply time, and take the first answer.
//
// The wait thus depends on the peer that would take over, never on the one that is waited for, and bytes count for
// nothing until they are an answer. A fixed 1.5 round trips would be simpler, but on a slow link every holder would then
// send every large batch.
import type { PeerId } from '../types/index.ts'
import { knownMax, patienceMs, type SourcesOptions } from './sources.ts'
import type { Transfer } from './transfer.ts'

/** A slow or failed reply ranks its peer for this long, so prompt replies in between cannot buy back the first place. */
const memoryMs = 30_000
/** Peers that were never asked may all share a slow link, so each hedge multiplies the wait for them. */
const untried = { backoff: 4, waitMaxMs: 30_000 }

interface Holder {
  /** Its slowest recent reply. A cancelled request counts with the time that it had taken. */
  readonly slowest: { readonly tookMs: number; readonly atMs: number }
  readonly failedAtMs: number
}

/** What a node remembers about its peers from one fetch to the next. */
export class Holders {
  readonly clock: SourcesOptions['clock']
  readonly #options: SourcesOptions
  /** Least recently asked first. */
  readonly #known = new Map<PeerId, Holder>()
  readonly #busy = new Set<PeerId>()

  constructor(options: SourcesOptions) {
    this.#options = options
    this.clock = options.clock
  }

  /** The idle ones among these peers: those that were never asked, then the quickest, then those that failed, in turn.
   *  A peer without a recent reply is presumed quick, so that a slow one cannot keep the first place unchallenged. */
  ranked(peers: readonly PeerId[]): PeerId[] {
    const sinceMs = this.clock.elapsedMs() - memoryMs
    return peers
      .filter((peer) => !this.#busy.has(peer))
      .map((peer) => {
        const { slowest, failedAtMs = sinceMs } = this.#known.get(peer) ?? {}
        const isStale = slowest !== undefined && slowest.atMs <= sinceMs
        const tookMs = isStale ? patienceMs(this.#options.roundTripMs?.(peer)) : (slowest?.tookMs ?? 0)
        return { peer, tookMs, failedAtMs: Math.max(failedAtMs, sinceMs) }
      })
      .sort((a, b) => a.failedAtMs - b.failedAtMs || a.tookMs - b.tookMs)
      .map(({ peer }) => peer)
  }

  /** How long after the previous request each of these peers is asked. One that was never asked is presumed to be as
   *  quick as the quickest of the others. */
  waitsMs(peers: readonly PeerId[], hedgeCount: number): number[] {
    const measuredMs = peers.flatMap((peer) => this.#known.get(peer)?.slowest.tookMs ?? [])
    const presumedMs = measuredMs.length === 0 ? 0 : Math.min(...measuredMs)
    return peers.map((peer) => {
      const tookMs = this.#known.get(peer)?.slowest.tookMs
      const waitMs = patienceMs(this.#options.roundTripMs?.(peer), tookMs ?? presumedMs)
      return tookMs === undefined
        ? Math.min(untried.waitMaxMs, untried.backoff ** hedgeCount * waitMs)
        : waitMs
    })
  }

  hasFailed(peer: PeerId): boolean {
    const { failedAtMs = Number.NEGATIVE_INFINITY } = this.#known.get(peer) ?? {}
    return failedAtMs > this.clock.elapsedMs() - memoryMs
  }

  /** A peer gets one request at a time. */
  onAsked(peer: PeerId): void {
    this.#busy.add(peer)
  }

  onEnded(
    peer: PeerId,
    { tookMs, hasFailed }: { readonly tookMs: number; readonly hasFailed: boolean },
  ): void {
    const atMs = this.clock.elapsedMs()
    const { slowest, failedAtMs = Number.NEGATIVE_INFINITY } = this.#known.get(peer) ?? {}
    const stays = slowest !== undefined && slowest.tookMs > tookMs && slowest.atMs > atMs - memoryMs
    this.#busy.delete(peer)
    this.#known.delete(peer)
    this.#known.set(peer, {
      slowest: stays ? slowest : { tookMs, atMs },
      failedAtMs: hasFailed ? atMs : failedAtMs,
    })
    const [oldest] = this.#known.keys()
    if (oldest !== undefined && this.#known.size > knownMax) this.#known.delete(oldest)
  }
}

interface Wanted {
  /** The peers that may be asked now. Must leave out those that have just failed. */
  candidates(): readonly PeerId[]
  /** Asks a peer for what is missing, and never rejects. Resolves to false if the peer withheld what it should have. */
  request(peer: PeerId, watch: Pick<Transfer, 'signal' | 'onBytes'>): Promise<boolean>
  /** Called when the last request has ended by itself, and no peer is left to ask. */
  onIdle?(): void
  /** Shortens every wait to this. */
  waitMaxMs?(): number | undefined
}

interface Request {
  readonly askedMs: number
  readonly abort: AbortController
  /** A later request has ended first. */
  isOvertaken: boolean
}

/** The requests for one piece of data. */
export class HedgedFetch {
  readonly #holders: Holders
  readonly #wanted: Wanted
  readonly #running = new Map<PeerId, Request>()
  #cancelTimer: () => void = () => undefined

  constructor(holders: Holders, wanted: Wanted) {
    this.#holders = holders
    this.#wanted = wanted
  }

  /** Asks the peers whose time has come. Call whenever there may be a new candidate. */
  advance(): void {
    const { clock } = this.#holders
    this.#cancelTimer()
    const peers = this.#holders.ranked(this.#wanted.candidates())
    const maxMs = this.#wanted.waitMaxMs?.() ?? Number.POSITIVE_INFINITY
    const waitsMs = this.#holders.waitsMs(peers, Math.max(0, this.#running.size - 1))
    const leftMs = peers.map((peer, at) => Math.min(waitsMs[at] ?? 0, maxMs) - this.#waitedMs(peer))
    const due = peers[leftMs.findIndex((ms) => ms <= 0)]
    if (due !== undefined) {
      this.#ask(due)
      this.advance()
    } else if (peers.length > 0) {
      this.#cancelTimer = clock.schedule(Math.max(1, Math.min(...leftMs)), () => this.advance())
    }
  }

  /** Cancels all requests. Call when the data has arrived, by whatever route, or is no longer wanted.
   *  @param winner the peer whose reply brought the data. */
  cancel(winner?: PeerId): void {
    this.#cancelTimer()
    if (winner !== undefined) this.#overtakeWith(winner)
    for (const [peer, { abort, isOvertaken }] of this.#running) {
      // A silent peer must not keep its rank. Nor may a quick empty reply discredit the peer that was sending the data.
      this.#release(peer, isOvertaken && peer !== winner)
      abort.abort()
    }
  }

  /** The time since the last request that this peer has to wait for. One that has failed is asked while it is the only
   *  known holder, and must not then delay a better one. */
  #waitedMs(peer: PeerId): number {
    const holders = this.#holders
    const [, last] =
      [...this.#running].findLast(([asked]) => holders.hasFailed(peer) || !holders.hasFailed(asked)) ?? []
    return last === undefined ? Number.POSITIVE_INFINITY : holders.clock.elapsedMs() - last.askedMs
  }

  #ask(peer: PeerId): void {
    const abort = new AbortController()
    this.#holders.onAsked(peer)
    this.#running.set(peer, { askedMs: this.#holders.clock.elapsedMs(), abort, isOvertaken: false })
    const watch = { signal: abort.signal, onBytes: () => undefined }
    void this.#wanted.request(peer, watch).then((isAnswered) => {
      if (abort.signal.aborted) return
      this.#overtakeWith(peer)
      this.#release(peer, !isAnswered)
      this.advance()
      if (this.#running.size === 0) this.#wanted.onIdle?.()
    })
  }

  #overtakeWith(peer: PeerId): void {
    for (const [earlier, request] of this.#running) {
      if (earlier === peer) return
      request.isOvertaken = true
    }
  }

  #release(peer: PeerId, hasFailed: boolean): void {
    const nowMs = this.#holders.clock.elapsedMs()
    this.#holders.onEnded(peer, { tookMs: nowMs - (this.#running.get(peer)?.askedMs ?? nowMs), hasFailed })
    this.#running.delete(peer)
  }
}
