// Fetches batches that a validator listed and this node lacks (protocol K4), so that gossip loss does not become
// message loss. Decides when to ask and who may be asked; core/sync/holders.ts chooses among those. Fetched batches go through
// the same admission as gossip.
import { maxRequestedBatches, type RequestWatch } from '../../../core/codec/index.ts'
import { HedgedFetch, Holders } from '../../../core/sync/index.ts'
import type { Batch, BatchId, Genesis, Height, PeerId, ValidatorIndex } from '../../../core/types/index.ts'
import { logFailure } from '../failed-requests.ts'
import type { BlockInterval, Clock, ConnectedPeer, Log, Transport } from '../ports.ts'
import { typicalRoundTripMs } from './round-trip.ts'

/** Delay before fetching: most listed batches are already in flight. Under load they take up to half a block
 *  interval. Between distant nodes, the maximum is a round trip. */
const gossipWaitMinMs = 30
const gossipWaitMaxMs = 250
/** Interval between rounds of requests. */
const roundMs = 20
/** Delay before asking a peer again for a batch that it did not send. */
const retryMs = 500
/** In the synchronous model, the longest delay before trying the next peer for a batch that a block is waiting for. */
const synchronousHedgeMaxMs = 125
/** The reply is limited to a few MiB. */
const idsPerRequest = Math.min(64, maxRequestedBatches)
/** A reply of this size may have been cut off by that limit. A smaller one has all that the peer will send. */
const fullReplyBytes = 1024 * 1024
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
  /** Peers that may be asked once, although they did not list it. */
  relays?: Set<PeerId>
  notBeforeMs: number
  /** When each peer last failed to send it. */
  readonly failedMs: Map<PeerId, number>
}

/** Batches that are requested together. A fetch outlives its wants, so that a batch which is listed again at the next
 *  height is not requested twice. */
interface Fetch {
  readonly missing: Set<BatchId>
  readonly requests: HedgedFetch
}

export interface BatchFetcherOptions {
  readonly genesis: Pick<Genesis, 'deltaMs'>
  readonly transport: Pick<Transport<'batches'>, 'peers' | 'ask' | 'roundTripMs'>
  readonly clock: Clock
  readonly log: Log
  readonly blockPace: BlockInterval
  /** Called with a received batch, the peer that sent it, and a validator that lists it. */
  readonly onBatch: (batch: Batch, from: ConnectedPeer) => void
}

export class BatchFetcher {
  readonly #options: BatchFetcherOptions
  readonly #holders: Holders
  readonly #wants = new Map<BatchId, Want>()
  readonly #fetches = new Map<BatchId, Fetch>()
  /** The connected peers and their distance, as of the last round. */
  #peers: ReadonlyMap<PeerId, ConnectedPeer> = new Map()
  #roundTripMs = 0
  #nextRound: { readonly atMs: number; readonly cancel: () => void } | undefined
  #isStopped = false
  #settledHeight: Height = 0

  constructor(options: BatchFetcherOptions) {
    const { clock, transport } = options
    this.#options = options
    this.#holders = new Holders({ clock, roundTripMs: (peer) => transport.roundTripMs?.(peer) })
  }

  get wantedCount(): number {
    return this.#wants.size
  }

  /** Requests a batch until it arrives or `height` is final, but at least once. Later calls can add holders and raise
   *  the urgency. */
  want(
    id: BatchId,
    details: {
      height: Height
      holders: Iterable<ValidatorIndex>
      isUrgent: boolean
      relays?: readonly PeerId[]
    },
  ): void {
    if (this.#isStopped) return
    const { height, holders, isUrgent, relays } = details
    const nowMs = this.#options.clock.elapsedMs()
    const gossipWaitMs = Math.max(
      gossipWaitMinMs,
      Math.min(Math.max(gossipWaitMaxMs, this.#roundTripMs), this.#options.blockPace.intervalMs / 2),
    )
    let want = this.#wants.get(id)
    if (want === undefined) {
      if (this.#wants.size >= wantedMax && !isUrgent) return
      const notBeforeMs = nowMs + (isUrgent ? 0 : gossipWaitMs)
      want = { id, height, holders: new Set(), isUrgent, notBeforeMs, failedMs: new Map() }
      this.#wants.set(id, want)
    }
    for (const holder of holders) want.holders.add(holder)
    if (relays !== undefined) want.relays = new Set(relays)
    want.height = Math.max(want.height, height)
    if (isUrgent && !want.isUrgent) {
      want.isUrgent = true
      want.notBeforeMs = nowMs
    }
    this.#scheduleRound(isUrgent ? 0 : gossipWaitMs)
  }

  /** Call when the batch arrives by any route. */
  arrived(id: BatchId): void {
    this.#settle(id)
  }

  /** Drops wanted batches of heights up to `height`, except those not yet requested. */
  onFinal(height: Height, arrived: Iterable<BatchId> = []): void {
    for (const id of arrived) this.#settle(id)
    this.#settledHeight = height
    for (const want of this.#wants.values()) {
      const wasAsked = this.#fetches.has(want.id) || want.failedMs.size > 0
      if (want.height <= height && wasAsked) this.#wants.delete(want.id)
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#nextRound?.cancel()
    this.#wants.clear()
    for (const { requests } of this.#fetches.values()) requests.cancel()
  }

  #settle(id: BatchId, sender?: PeerId): void {
    const fetch = this.#fetches.get(id)
    this.#wants.delete(id)
    this.#fetches.delete(id)
    fetch?.missing.delete(id)
    if (fetch?.missing.size === 0) fetch.requests.cancel(sender)
  }

  #scheduleRound(delayMs: number): void {
    const { clock } = this.#options
    const atMs = clock.elapsedMs() + delayMs
    if (this.#isStopped || this.#wants.size === 0) return
    if (this.#nextRound !== undefined && this.#nextRound.atMs <= atMs) return
    this.#nextRound?.cancel()
    const cancel = clock.schedule(delayMs, () => {
      this.#nextRound = undefined
      this.#round()
      this.#scheduleRound(roundMs)
    })
    this.#nextRound = { atMs, cancel }
  }

  /** Reviews the fetches in progress, and starts one with each idle peer that is the best source of some batches. */
  #round(): void {
    const { clock, transport } = this.#options
    if (this.#wants.size === 0) return
    const nowMs = clock.elapsedMs()
    const connected = transport.peers()
    this.#peers = new Map(connected.map((peer) => [peer.peerId, peer]))
    this.#roundTripMs = typicalRoundTripMs(transport, connected)
    for (const { requests } of new Set(this.#fetches.values())) requests.advance()
    const idle = this.#idlePeers()
    const groups = new Map<PeerId, BatchId[]>()
    for (const want of this.#wants.values()) {
      if (want.notBeforeMs > nowMs || this.#fetches.has(want.id)) continue
      const withRoom = idle.filter(({ peerId }) => (groups.get(peerId)?.length ?? 0) < idsPerRequest)
      const [peer] = sourcesOf([want], withRoom, nowMs)
      // Once its height has ended, a batch is dropped after this request, or if no peer has been available for a
      // while.
      const isOver = want.height <= this.#settledHeight
      if (isOver && (peer !== undefined || nowMs > want.notBeforeMs + retryMs)) this.#wants.delete(want.id)
      if (peer !== undefined) groups.set(peer, [...(groups.get(peer) ?? []), want.id])
    }
    for (const [peer, ids] of groups) this.#startFetch(ids, peer)
  }

  /** Quickest first. */
  #idlePeers(): ConnectedPeer[] {
    return this.#holders.ranked([...this.#peers.keys()]).flatMap((peer) => this.#peers.get(peer) ?? [])
  }

  #startFetch(ids: readonly BatchId[], first: PeerId): void {
    const { genesis, clock } = this.#options
    const missing = new Set(ids)
    const wants = () => [...missing].flatMap((id) => this.#wants.get(id) ?? [])
    let isFirst = true
    const requests = new HedgedFetch(this.#holders, {
      candidates: () => (isFirst ? [first] : sourcesOf(wants(), this.#idlePeers(), clock.elapsedMs())),
      request: (peer, watch) => {
        isFirst = false
        return this.#ask(missing, peer, watch)
      },
      onIdle: () => {
        for (const id of missing) this.#fetches.delete(id)
        missing.clear()
      },
      // The synchronous model cannot wait for measurements. Most of the peers asked may be Byzantine, and a validator
      // that starts a height late has its commitment left out of that height's block (protocol T1).
      waitMaxMs: () =>
        genesis.deltaMs !== undefined && wants().some(({ isUrgent }) => isUrgent)
          ? Math.min(synchronousHedgeMaxMs, genesis.deltaMs / 10)
          : undefined,
    })
    const fetch = { missing, requests }
    for (const id of ids) this.#fetches.set(id, fetch)
    requests.advance()
  }

  /** @returns false if the peer withheld a batch that it had listed. */
  async #ask(missing: ReadonlySet<BatchId>, peerId: PeerId, watch: RequestWatch): Promise<boolean> {
    const { transport, log, onBatch } = this.#options
    const peer = this.#peers.get(peerId) ?? { peerId, validator: null }
    const asked = new Set(missing)
    const listed = [...asked].filter((id) => isListedBy(this.#wants.get(id), peer.validator))
    let sizeBytes = 0
    try {
      const frames = await transport.ask(peerId, 'batches', { wanted: [...asked], pushed: [] }, watch)
      const batches = frames.flatMap((frame) =>
        frame.kind === 'batch' && asked.delete(frame.batch.id) ? frame.batch : [],
      )
      for (const { bytes } of batches) sizeBytes += bytes.length
      // Accept a batch even if its height has ended. Otherwise it could never arrive when heights are shorter than a
      // round trip.
      const needed = batches
        .filter(({ id }) => missing.has(id))
        .map((batch) => ({ batch, validator: listerOf(this.#wants.get(batch.id), peer) }))
      for (const { batch } of needed) this.#settle(batch.id, peerId)
      for (const { batch, validator } of needed) if (!this.#isStopped) onBatch(batch, { peerId, validator })
    } catch (error) {
      logFailure(log, { peer: peerId, error }, 'a request for batches failed')
    }
    if (sizeBytes >= fullReplyBytes || watch.signal.aborted) return true
    for (const id of asked) this.#noteFailure(id, peerId)
    return !listed.some((id) => asked.has(id))
  }

  /** The batch goes to the back of the queue, so that those which no peer has do not fill every request. */
  #noteFailure(id: BatchId, peer: PeerId): void {
    const want = this.#wants.get(id)
    if (want === undefined) return
    want.failedMs.set(peer, this.#options.clock.elapsedMs())
    want.relays?.delete(peer)
    this.#wants.delete(id)
    this.#wants.set(id, want)
  }
}

/** The validator whose share of the pool takes a batch from this peer: the peer itself, or else one that listed it. */
function listerOf(want: Want | undefined, { validator }: ConnectedPeer): ValidatorIndex | null {
  return validator ?? want?.holders.values().next().value ?? null
}

function isListedBy(want: Want | undefined, validator: ValidatorIndex | null): boolean {
  return validator !== null && want?.holders.has(validator) === true
}

/** The peers that may be asked for some of these batches: those that listed one, or else its relays, or any if
 *  one is urgent. Those others take turns, or the quickest ones without the batch would be asked forever. */
function sourcesOf(wants: readonly Want[], peers: readonly ConnectedPeer[], nowMs: number): PeerId[] {
  const having = (mayHave: (want: Want, peer: ConnectedPeer) => boolean) =>
    peers
      .filter((peer) =>
        wants.some(
          (want) =>
            mayHave(want, peer) &&
            nowMs - (want.failedMs.get(peer.peerId) ?? Number.NEGATIVE_INFINITY) >= retryMs,
        ),
      )
      .map(({ peerId }) => peerId)
  const holders = having((want, { validator }) => isListedBy(want, validator))
  if (holders.length > 0) return holders
  const others = having(({ isUrgent, relays }, { peerId }) => isUrgent || relays?.has(peerId) === true)
  const failedMs = others.map((peer) =>
    Math.min(...wants.map((want) => want.failedMs.get(peer) ?? Number.NEGATIVE_INFINITY)),
  )
  const earliestMs = Math.min(...failedMs)
  return others.filter((_, at) => failedMs[at] === earliestMs)
}
