// Fetches batches that a validator listed and this node lacks (protocol K4), so that gossip loss does not become
// message loss. Handles peer selection and retries. Fetched batches go through the same admission as gossip.
import { maxRequestedBatches } from '../../codec/index.ts'
import type { Batch, BatchId, Genesis, Height, PeerId, ValidatorIndex } from '../../types/index.ts'
import { logFailure } from '../failed-requests.ts'
import type { BlockInterval, Clock, ConnectedPeer, Log, Transport } from '../ports.ts'

/** Delay before fetching: most listed batches are already in flight. Under load they take up to half a block
 *  interval. */
const gossipWaitMinMs = 30
const gossipWaitMaxMs = 250
/** Interval between rounds of requests. */
const roundMs = 20
/** Delay before retrying the same batch with the same peer. */
const retryMs = 500
/** Delay before trying the next peer for a batch that a block is waiting for. */
const urgentMs = 125
/** The reply is limited to a few MiB. */
const idsPerRequest = Math.min(64, maxRequestedBatches)
/** Limit on wanted batches. n validators list at most n · M, and a Byzantine validator's fake ids are dropped with the
 *  height. */
const wantedMax = 60_000

interface Want {
  readonly id: BatchId
  /** The entry is dropped once this height is final and at least one peer has been asked. A height may be shorter than
   *  any of the delays. */
  height: Height
  readonly holders: Set<ValidatorIndex>
  /** A block is waiting for the batch, so ask immediately, and ask any peer. */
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
  /** When each connected peer last failed to deliver a batch. A batch's `Want` is recreated at each height, and a short
   *  height leaves time for only one request. Without this record, that request would always go to the same peer, which
   *  may be Byzantine or a standby. */
  readonly #failedMs = new Map<PeerId, number>()
  #cancelRound: (() => void) | undefined
  #isStopped = false
  #settledHeight: Height = 0

  constructor(options: BatchFetcherOptions) {
    this.#options = options
    // The synchronous model moves on to the next peer sooner. Most of the peers asked may be Byzantine, and a validator
    // that starts a height late has its commitment left out of that height's block (protocol T1).
    this.#urgentMs = Math.min(urgentMs, (options.genesis.deltaMs ?? Number.POSITIVE_INFINITY) / 10)
  }

  get wantedCount(): number {
    return this.#wants.size
  }

  /** Requests a batch until it arrives or `height` is final, but at least once. Later calls can add holders and raise
   *  the urgency. */
  want(id: BatchId, details: { height: Height; holders: Iterable<ValidatorIndex>; isUrgent: boolean }): void {
    if (this.#isStopped) return
    const { height, holders, isUrgent } = details
    const nowMs = this.#options.clock.elapsedMs()
    const gossipWaitMs = Math.max(
      gossipWaitMinMs,
      Math.min(gossipWaitMaxMs, this.#options.blockPace.intervalMs / 2),
    )
    let want = this.#wants.get(id)
    if (want === undefined) {
      if (this.#wants.size >= wantedMax && !isUrgent) return
      const notBeforeMs = nowMs + (isUrgent ? 0 : gossipWaitMs)
      want = { id, height, holders: new Set(), isUrgent, notBeforeMs, askedMs: new Map() }
      this.#wants.set(id, want)
    }
    for (const holder of holders) want.holders.add(holder)
    want.height = Math.max(want.height, height)
    if (isUrgent && !want.isUrgent) {
      want.isUrgent = true
      want.notBeforeMs = nowMs
    }
    this.#scheduleRound(isUrgent ? 0 : gossipWaitMs)
  }

  /** Call when the batch arrives by any route. */
  arrived(id: BatchId): void {
    this.#wants.delete(id)
  }

  /** Drops wanted batches of heights up to `height`, except those not yet requested. */
  onFinal(height: Height, arrived: Iterable<BatchId> = []): void {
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
      // Once its height has ended, a batch is dropped after this request, or if no peer has been available for a
      // while.
      const isOver = want.height <= this.#settledHeight
      if (isOver && (peer !== undefined || nowMs > want.notBeforeMs + retryMs)) this.#wants.delete(want.id)
      if (peer === undefined) continue
      want.askedMs.set(peer.peerId, nowMs)
      want.notBeforeMs = nowMs + (want.isUrgent ? this.#urgentMs : retryMs)
      asks.set(peer, [...(asks.get(peer) ?? []), want.id])
    }
    for (const [peer, ids] of asks) void this.#ask(peer, ids)
  }

  /** Prefers the least recently asked peer, then one that listed the batch, then the one that failed least recently. */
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
      // Accept the batch even if its height has ended. Otherwise it could never arrive when heights are shorter than a
      // round trip.
      for (const frame of frames) {
        if (this.#isStopped || frame.kind !== 'batch' || !asked.delete(frame.batch.id)) continue
        this.#wants.delete(frame.batch.id)
        onBatch(frame.batch, peer)
      }
    } catch (error) {
      logFailure(log, { peer: peer.peerId, error }, 'a request for batches failed')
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
