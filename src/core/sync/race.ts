// The rule by which a node chooses the source of a bulk download: sync and repair (protocol §4). It asks the peer that
// has delivered the most bytes per second, and hedges, by asking another peer for the same data, in two cases:
// - The download is *late*: it recently got at most half the rate of the fastest peer.
// - A *trial* is due. A slow peer looks like a slow link until it is compared with another, so a download that outlasts
//   a round trip tries the others in turn, ever more rarely.
// A request that sends duplicates without catching up is cancelled. A silent one costs nothing, and keeps running.
//
// Letting every idle peer repeat the oldest request would need no rates. But state sync and repair have one request at
// a time, so a slow link would carry everything once per peer. Peers influence the rates, but can postpone a trial
// only by `trialPauseMaxMs`.
import type { PeerId } from '../types/index.ts'
import type { Sources } from './sources.ts'
import { Transfer } from './transfer.ts'

export interface Download {
  /** The peers that may be asked now, preferred ones first. Must leave out those that have just failed. */
  candidates(): readonly PeerId[]
  /** Asks a peer for what is missing, and tells `transfer` what arrives. Resolves when the request is over, and never
   *  rejects. */
  request(transfer: Transfer): Promise<void>
  /** Called when a request has ended by itself without completing the download, and its peer is free again. */
  onEnded?(): void
  /** Whether the node waits for this download (`now`, the default), for an earlier one (`later`), or for neither.
   *  `advance` must be called when that changes. */
  need?(): 'now' | 'later' | 'none'
}

/** A download is late if the fastest peer is this many times as fast. */
export const lateFactor = { now: 2, later: 4 }
/** A request that is behind continues if it is this much faster than the leading one. */
const gainingFactor = 1.5
/** Each hedge without progress doubles the wait for the next, up to this factor. */
const backoffMax = 8
/** After a hedge has lost, trials pause until the download could have received this multiple of the wasted bytes. */
const wasteFactor = 4
const trialPauseMaxMs = 60_000
/** A stream's initial window. This much of a reply may be in flight, even after the request is cancelled. */
const windowBytes = 256 * 1024
/** What counts as wasted if the hedge shared this node's link, because the next trial would probably show the same. */
const sharedLinkBytes = 4 * windowBytes
/** 200 kbit/s. A lower rate is blamed on the peers, not on this node's link. */
const slowLinkBytesPerMs = 25
/** How often a download looks for new candidates. */
const idleReviewMs = 1_000

export class Race {
  readonly #sources: Sources
  readonly #download: Download
  /** Oldest first. */
  #running: Transfer[] = []
  /** When the download last turned to another peer. */
  #turnedMs = 0
  #hedgesWithoutProgress = 0
  #hedgeCount = 0
  /** When the download last started or hedged. */
  #hedgedMs = 0
  #timer: { readonly atMs: number; readonly cancel: () => void } | undefined
  #isOver = false

  constructor(sources: Sources, download: Download) {
    this.#sources = sources
    this.#download = download
  }

  /** False if no request is running. */
  get isRunning(): boolean {
    return this.#running.length > 0
  }

  /** Starts the download, or applies the rule to it. Call whenever there may be a new candidate. */
  advance(): void {
    if (this.#isOver) return
    if (!this.isRunning) {
      const [best] = this.#sources.ranked(this.#idle())
      if (best === undefined) return
      this.#hedgedMs = this.#nowMs
      this.#start(best)
    }
    const need = this.#download.need?.() ?? 'now'
    this.#cancelLosers()
    if (need !== 'none') this.#reviewAt(this.#hedge(need))
  }

  /** Ends the download, and cancels all requests except the one that completed it. */
  end(winner?: Transfer): void {
    this.#isOver = true
    this.#timer?.cancel()
    for (const transfer of this.#running) {
      this.#remove(transfer)
      if (transfer === winner) continue
      transfer.cancel()
      if (winner === undefined) continue
      if (transfer.startMs <= winner.startMs) {
        // It was overtaken, and bytes that never became a record may have been padding.
        if (!transfer.hasRecords) this.#sources.note(transfer.peer, { bytesPerMs: 0 })
      } else if (transfer.firstBytesMs === undefined) {
        // Nothing was compared. A peer that always finishes just after the hedge would stretch its own deadline.
        this.#sources.discard(winner.peer)
      } else this.#charge(winner.recordBytes, winner)
    }
  }

  #idle(): PeerId[] {
    return this.#download.candidates().filter((peer) => !this.#sources.isBusy(peer))
  }

  #start(peer: PeerId, previous?: Transfer): void {
    const transfer = new Transfer(this.#sources, peer, previous)
    if (previous === undefined) this.#turnedMs = transfer.startMs
    this.#sources.onAsked(peer)
    this.#running.push(transfer)
    void this.#download.request(transfer).then(() => this.#onEnded(transfer))
  }

  #onEnded(transfer: Transfer): void {
    if (!this.#running.includes(transfer)) return
    this.#remove(transfer)
    if (transfer.progressMs === undefined && transfer.hasRecords)
      this.#charge(transfer.recordBytes, this.#leader)
    // Records that advanced nothing were duplicates if another request is running, and otherwise wrong.
    const hasFailed = !transfer.hasRecords || (transfer.progressMs === undefined && !this.isRunning)
    if (hasFailed) this.#sources.note(transfer.peer, { bytesPerMs: 0 })
    if (transfer.progressMs !== undefined) {
      this.#hedgesWithoutProgress = 0
      // The rest goes to the fastest peer, unless that one is already sending it.
      const sending = this.#running.filter(({ firstBytesMs }) => firstBytesMs !== undefined)
      const [best] = this.#sources.ranked([...sending.map(({ peer }) => peer), ...this.#idle()])
      if (best !== undefined && !this.#sources.isBusy(best))
        this.#start(best, best === transfer.peer ? transfer : undefined)
    }
    this.advance()
    this.#download.onEnded?.()
  }

  #remove(transfer: Transfer): void {
    this.#running = this.#running.filter((each) => each !== transfer)
    this.#sources.onEnded(transfer.peer)
  }

  /** Pauses trials for a multiple of the time that the leader needs for the bytes which a hedge has wasted. A leader
   *  cannot lengthen the pause by being slower than any link. */
  #charge(wastedBytes: number, leader: Transfer | undefined): void {
    const bytesPerMs = (leader && this.#sources.measureOf(leader.peer)?.bytesPerMs) ?? 0
    if (bytesPerMs === 0) return
    const wastedMs = wastedBytes / Math.max(bytesPerMs, slowLinkBytesPerMs)
    this.#sources.pauseTrials(Math.min(trialPauseMaxMs, wasteFactor * wastedMs))
  }

  get #nowMs(): number {
    return this.#sources.clock.elapsedMs()
  }

  /** The request that last advanced the download, or else the oldest one that has received anything. */
  get #leader(): Transfer | undefined {
    const lastOf = ({ progressMs }: Transfer) => progressMs ?? -Number.MAX_VALUE
    return this.#running
      .filter(({ activeSinceMs }) => activeSinceMs !== undefined)
      .sort((a, b) => lastOf(b) - lastOf(a))[0]
  }

  #cancelLosers(): void {
    const leader = this.#leader
    if (leader?.activeSinceMs === undefined) return
    for (const transfer of this.#running) {
      if (transfer === leader || transfer.firstBytesMs === undefined) continue
      const sinceMs = Math.max(transfer.firstBytesMs, leader.activeSinceMs)
      if (this.#nowMs - sinceMs < this.#sources.patienceMs(transfer.peer)) continue
      const [own, leaders] = [transfer.bytesPerMsIn(sinceMs), leader.bytesPerMsIn(sinceMs)]
      if (own === undefined || leaders === undefined) continue
      if (transfer.bytesSince(sinceMs) > gainingFactor * leader.bytesSince(sinceMs)) continue
      if (transfer.firstBytesMs < sinceMs) transfer.measureFrom(sinceMs)
      this.#remove(transfer)
      transfer.cancel()
      // If this node's link is the limit, the two are about as fast, and the leader was faster alone.
      const leadersAlone = leader.bytesPerMsIn(leader.activeSinceMs, sinceMs) ?? leader.formerBytesPerMs
      const isLinkShared = own >= leaders / 2 && leaders < 0.8 * leadersAlone
      this.#charge(isLinkShared ? sharedLinkBytes : transfer.bytesSince(sinceMs), leader)
    }
  }

  /** Asks another peer if the download is late or a trial is due. @returns when to check again. */
  #hedge(need: 'now' | 'later'): number {
    const sources = this.#sources
    const nowMs = this.#nowMs
    const running = this.#running.map(({ peer }) => peer)
    const idle = this.#idle()
    if (this.#running.some(({ progressMs }) => progressMs !== undefined && progressMs > this.#turnedMs))
      this.#hedgesWithoutProgress = 0
    const backoff = Math.min(2 ** this.#hedgesWithoutProgress, backoffMax)
    const { bytesPerMs, gapMs } = sources.bestOf([...running, ...idle]) ?? { bytesPerMs: 0, gapMs: 0 }
    let nextMs = nowMs + idleReviewMs
    if (running.length > 1) nextMs = nowMs + Math.min(...running.map((peer) => sources.patienceMs(peer))) / 2
    // The wait depends on the peer that would take over, because a slow peer could stretch its own.
    for (const peer of sources.ranked(idle)) {
      const patienceMs = sources.patienceMs(peer, gapMs)
      const dueMs = this.#turnedMs + backoff * patienceMs
      const isLate = dueMs <= nowMs && this.#isBelow(bytesPerMs / lateFactor[need], patienceMs)
      if (isLate) {
        for (const transfer of this.#running) transfer.measureFrom(nowMs - patienceMs)
        return this.#hedgeWith(peer)
      }
      nextMs = Math.min(nextMs, dueMs > nowMs ? dueMs : nowMs + patienceMs / 2)
    }
    if (need === 'later') return nextMs
    // A peer can overstate its round trip, and must not hold up the trials of those behind it.
    for (const peer of sources.inTurn(idle)) {
      const trialMs = Math.max(sources.nextTrialMs, this.#hedgedMs + this.#trialWaitMs(peer))
      if (trialMs <= nowMs) return this.#hedgeWith(peer)
      nextMs = Math.min(nextMs, trialMs)
    }
    return nextMs
  }

  #trialWaitMs(peer: PeerId): number {
    const newest = this.#running.at(-1)
    // The bytes of a hedge that has not taken the lead may be queued behind those of the older requests.
    const older = newest === this.#leader ? [] : this.#running.slice(0, -1)
    const bytesPerMs = this.#sources.bestOf(older.map(({ peer }) => peer))?.bytesPerMs ?? 0
    const queuedMs = bytesPerMs < slowLinkBytesPerMs ? 0 : windowBytes / bytesPerMs
    const waitMs = 2 ** this.#hedgeCount * this.#sources.patienceMs(peer)
    return Math.min(Math.max(waitMs, queuedMs), trialPauseMaxMs)
  }

  #isBelow(bytesPerMs: number, overMs: number): boolean {
    return this.#running.every((each) => each.bytesSince(this.#nowMs - overMs) <= bytesPerMs * overMs)
  }

  #hedgeWith(peer: PeerId): number {
    this.#hedgesWithoutProgress += 1
    this.#hedgeCount += 1
    this.#hedgedMs = this.#nowMs
    this.#start(peer)
    return this.#nowMs + this.#sources.patienceMs(peer) / 2
  }

  #reviewAt(atMs: number): void {
    if (this.#isOver || (this.#timer !== undefined && this.#timer.atMs <= atMs)) return
    this.#timer?.cancel()
    const cancel = this.#sources.clock.schedule(Math.max(1, atMs - this.#nowMs), () => {
      this.#timer = undefined
      this.advance()
    })
    this.#timer = { atMs, cancel }
  }
}
