// Fetches batches that a validator listed and this node lacks (protocol K4). Decides whom to ask and when. Received
// batches are admitted like gossip. Without this file a lost gossip message would be a lost message.
import { maxRequestedBatches } from '../../codec/index.ts'
import type { Batch, BatchId, Genesis, Height, PeerId, ValidatorIndex } from '../../types/index.ts'
import type { BlockInterval, Clock, ConnectedPeer, Log, Transport } from '../ports.ts'

/** Most listed batches are on their way already. Under load they take up to half a block's time. */
const patienceMinMs = 30
const patienceMaxMs = 250
/** Time between two rounds of requests. */
const roundMs = 20
/** Time before the same peer is asked for the same batch again. */
const retryMs = 500
/** Time before the next peer is asked for a batch that a block waits for. */
const urgentMs = 125
/** Ids in one request. The reply is bounded to some MiB. */
const idsPerRequest = Math.min(64, maxRequestedBatches)
/** Most wanted batches. n validators list at most n · K, and a liar's invented ones are dropped with the height. */
const wantedMax = 60_000

interface Want {
  readonly id: BatchId
  /** The batch is dropped when this height is final and a peer was asked for it. Heights may be shorter than any
   *  delay. */
  height: Height
  readonly holders: Set<ValidatorIndex>
  /** A block waits for the batch, so any peer is asked, at once. */
  isUrgent: boolean
  notBeforeMs: number
  readonly askedMs: Map<PeerId, number>
}

export interface BatchFetcherOptions {
  readonly genesis: Pick<Genesis, 'deltaMs'>
  readonly transport: Pick<Transport<'batches'>, 'peers' | 'ask'>
  readonly clock: Clock
  readonly log: Log
  readonly blockPace: BlockInterval
  /** Called with a received batch and the peer that sent it. */
  readonly onBatch: (batch: Batch, from: ConnectedPeer) => void
}

export class BatchFetcher {
  readonly #options: BatchFetcherOptions
  readonly #urgentMs: number
  readonly #wants = new Map<BatchId, Want>()
  readonly #busy = new Set<PeerId>()
  /** Time of each connected peer's last failure to bring a batch. A batch is wanted again at each height, and quick heights leave
   *  time for one request: without this the same lister would always get it, perhaps a liar or a node that stands by. */
  readonly #failedMs = new Map<PeerId, number>()
  #cancelRound: (() => void) | undefined
  #isStopped = false
  #settledHeight: Height = 0

  constructor(options: BatchFetcherOptions) {
    this.#options = options
    // In the synchronous model a validator that begins a height late is left out of its block (protocol T1). Peers that
    // lie may be most of those asked.
    this.#urgentMs = Math.min(urgentMs, (options.genesis.deltaMs ?? Number.POSITIVE_INFINITY) / 10)
  }

  get wantedCount(): number {
    return this.#wants.size
  }

  /** Requests a batch until it arrives, or until `height` is final, but at least once. Further calls add holders and
   *  urgency. */
  want(id: BatchId, details: { height: Height; holders: Iterable<ValidatorIndex>; isUrgent: boolean }): void {
    if (this.#isStopped) return
    const { height, holders, isUrgent } = details
    const nowMs = this.#options.clock.elapsedMs()
    const patienceMs = Math.max(
      patienceMinMs,
      Math.min(patienceMaxMs, this.#options.blockPace.intervalMs / 2),
    )
    let want = this.#wants.get(id)
    if (want === undefined) {
      if (this.#wants.size >= wantedMax && !isUrgent) return
      const notBeforeMs = nowMs + (isUrgent ? 0 : patienceMs)
      want = { id, height, holders: new Set(), isUrgent, notBeforeMs, askedMs: new Map() }
      this.#wants.set(id, want)
    }
    for (const holder of holders) want.holders.add(holder)
    want.height = Math.max(want.height, height)
    if (isUrgent && !want.isUrgent) {
      want.isUrgent = true
      want.notBeforeMs = nowMs
    }
    this.#scheduleRound(isUrgent ? 0 : patienceMs)
  }

  /** Call when the batch arrived in any way. */
  arrived(id: BatchId): void {
    this.#wants.delete(id)
  }

  /** Drops wanted batches of heights up to `height`, except those for which nobody was asked yet. */
  settle(height: Height, arrived: Iterable<BatchId> = []): void {
    for (const id of arrived) this.#wants.delete(id)
    this.#settledHeight = height
    for (const want of this.#wants.values())
      if (want.height <= height && want.askedMs.size > 0) this.#wants.delete(want.id)
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelRound?.()
    this.#wants.clear()
  }

  #scheduleRound(delayMs: number): void {
    if (this.#isStopped || this.#cancelRound !== undefined || this.#wants.size === 0) return
    this.#cancelRound = this.#options.clock.schedule(delayMs, () => {
      this.#cancelRound = undefined
      this.#round()
      this.#scheduleRound(roundMs)
    })
  }

  #round(): void {
    const nowMs = this.#options.clock.elapsedMs()
    const peers = this.#options.transport.peers().filter(({ peerId }) => !this.#busy.has(peerId))
    const asks = new Map<ConnectedPeer, BatchId[]>()
    for (const want of this.#wants.values()) {
      if (want.notBeforeMs > nowMs) continue
      const peer = this.#choose(want, peers, { asks, nowMs })
      // A batch whose height is over is forgotten after this request, or if nobody could be asked for some time.
      const isOver = want.height <= this.#settledHeight
      if (isOver && (peer !== undefined || nowMs > want.notBeforeMs + retryMs)) this.#wants.delete(want.id)
      if (peer === undefined) continue
      want.askedMs.set(peer.peerId, nowMs)
      want.notBeforeMs = nowMs + (want.isUrgent ? this.#urgentMs : retryMs)
      asks.set(peer, [...(asks.get(peer) ?? []), want.id])
    }
    for (const [peer, ids] of asks) void this.#ask(peer, ids)
  }

  /** Prefers the peer not asked for longest, among equals a lister, and then the one that has not failed for longest. */
  #choose(
    want: Want,
    peers: readonly ConnectedPeer[],
    round: { asks: ReadonlyMap<ConnectedPeer, BatchId[]>; nowMs: number },
  ): ConnectedPeer | undefined {
    let best: { peer: ConnectedPeer; askedMs: number; isHolder: boolean; failedMs: number } | undefined
    for (const peer of peers) {
      const askedMs = want.askedMs.get(peer.peerId) ?? Number.NEGATIVE_INFINITY
      const isTooSoon = round.nowMs - askedMs < retryMs
      const isHolder = peer.validator !== null && want.holders.has(peer.validator)
      if (isTooSoon || (!isHolder && !want.isUrgent) || (round.asks.get(peer)?.length ?? 0) >= idsPerRequest)
        continue
      const failedMs = this.#failedMs.get(peer.peerId) ?? Number.NEGATIVE_INFINITY
      const isBetter =
        best === undefined ||
        askedMs < best.askedMs ||
        (askedMs === best.askedMs && (isHolder === best.isHolder ? failedMs < best.failedMs : isHolder))
      if (isBetter) best = { peer, askedMs, isHolder, failedMs }
    }
    return best?.peer
  }

  async #ask(peer: ConnectedPeer, wanted: BatchId[]): Promise<void> {
    const { transport, log, onBatch } = this.#options
    this.#busy.add(peer.peerId)
    const asked = new Set(wanted)
    try {
      const frames = await transport.ask(peer.peerId, 'batches', { wanted, pushed: [] })
      // Accepts the batch even if its height is over. Otherwise a batch could never arrive when heights are shorter
      // than a request.
      for (const frame of frames) {
        if (this.#isStopped || frame.kind !== 'batch' || !asked.delete(frame.batch.id)) continue
        this.#wants.delete(frame.batch.id)
        onBatch(frame.batch, peer)
      }
    } catch (error) {
      log.debug({ peer: peer.peerId, error }, 'a request for batches failed')
    } finally {
      this.#busy.delete(peer.peerId)
      if (asked.size > 0) this.#noteFailure(peer)
      this.#scheduleRound(roundMs)
    }
  }

  #noteFailure({ peerId }: ConnectedPeer): void {
    const { transport, clock } = this.#options
    this.#failedMs.set(peerId, clock.elapsedMs())
    const connected = new Set(transport.peers().map((peer) => peer.peerId))
    for (const known of this.#failedMs.keys()) if (!connected.has(known)) this.#failedMs.delete(known)
  }
}
