// Handover: retransmits overdue batches to this node's peers, because gossip may have lost them (protocol K4). Every
// node does so for every batch in its pool, so a batch reaches the validators over any number of hops.
import { encodeFrame } from '../../codec/index.ts'
import { type CoreState, hasQuorumCommitted } from '../../consensus/index.ts'
import type { Mempool } from '../../mempool/index.ts'
import { isQuorum, powerOf } from '../../quorum/index.ts'
import { inTurn, validatorsPerRound } from '../../util/in-turn.ts'
import { mark } from '../../util/marks.ts'
import type { Batch, BatchId, PeerId } from '../../types/index.ts'
import { logFailure } from '../failed-requests.ts'
import type { BlockInterval, Clock, ConnectedPeer, Log, Transport } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'

export interface HandoverOptions {
  readonly transport: Pick<Transport<'batches'>, 'peers' | 'ask'>
  readonly clock: Clock
  readonly log: Log
  readonly core: Pick<CoreState, 'context' | 'commitments'>
  readonly mempool: Pick<Mempool, 'inOrder'>
  readonly sets: Pick<ValidatorSets, 'next'>
  readonly blockPace: BlockInterval
}

/** Limits of one request. Without them, handover would consume most of the capacity under overload. */
const requestMax = { batches: 64, bytes: 256 * 1024 } as const
/** Backpressure: a peer with more unacknowledged bytes gets no more offers, which would pile up on a slow link. */
const unansweredMaxBytes = 2 * requestMax.bytes
const roundMs = 500
/** A batch is overdue after this many milliseconds or blocks, whichever is longer. The wait doubles with each offer. */
const firstWait = { ms: 1_000, blocks: 4 } as const
/** Also the initial wait for other nodes' batches while blocks are full: every node has those, and they are merely
 *  queued. */
const longestWaitMs = 10_000
/** A batch is offered this often to a few validators, which may all be Byzantine, and from then on to all. */
const offersToFew = 2
/** Maximum number of non-validator peers that get an offer. */
const otherPeersMax = 8

interface Wait {
  sinceMs: number
  offers: number
  /** Whether the batch or a predecessor has become overdue since its last offer. */
  isOverdue: boolean
}

export class Handover {
  readonly #options: HandoverOptions
  /** One entry per batch in the pool. */
  #waits = new Map<BatchId, Wait>()
  /** Unacknowledged offer bytes per peer. Zero entries are removed. */
  readonly #unanswered = new Map<PeerId, number>()
  #roundCount = 0
  #height = 0
  #roundsAtHeight = 0
  #fullBlockMs = Number.NEGATIVE_INFINITY
  /** Whether some overdue batches did not fit in the last round. */
  #hasMore = false
  #cancelRound: (() => void) | undefined

  constructor(options: HandoverOptions) {
    this.#options = options
  }

  start(): void {
    this.#cancelRound = this.#options.clock.schedule(roundMs, () => {
      if (!this.#isHeightSlow()) this.#round()
      this.start()
    })
  }

  stop(): void {
    this.#cancelRound?.()
    this.#hasMore = false
  }

  /** Call with the batches of each final block. A block that is not full triggers an extra round if overdue batches
   *  were left over from the last one. */
  onFinal(batches: readonly Batch[]): void {
    const { limits, entriesMax } = this.#options.sets.next
    const sizeBytes = batches.reduce((sum, { bytes }) => sum + bytes.length, 0)
    const isFull =
      2 * sizeBytes > limits.maxBlockBytes ||
      2 * batches.length > Math.min(entriesMax, limits.maxBlockBatches)
    if (isFull) this.#fullBlockMs = this.#options.clock.elapsedMs()
    else if (this.#hasMore) this.#round()
  }

  #round(): void {
    const { own, foreign } = this.#overdue()
    this.#hasMore = false
    if (own.length + foreign.length === 0) return
    this.#roundCount += 1
    const { transport, core } = this.#options
    const { powers, thresholds, self } = core.context.voters
    const peers = transport.peers()
    const validators = peers.filter(({ validator }) => validator !== null)
    const reached = new Set([
      ...validators.flatMap(({ validator }) => validator ?? []),
      ...(self === undefined ? [] : [self]),
    ])
    if (isQuorum(thresholds, powerOf(powers, reached))) {
      // One honest validator is enough, because the others fetch what it lists.
      const isStuck = own.some(({ id }) => (this.#waits.get(id)?.offers ?? 0) >= offersToFew)
      this.#offer(own, isStuck ? validators : inTurn(validators, validatorsPerRound, this.#roundCount))
      if (self === undefined) this.#offer(foreign, inTurn(validators, 1, this.#roundCount))
    } else {
      const others = peers.filter(({ validator }) => validator === null)
      for (const batches of [own, foreign])
        this.#offer(batches, [...validators, ...inTurn(others, otherPeersMax, this.#roundCount)])
    }
  }

  /** Whether the last round's height is still being decided although a quorum has committed. No offer can change its
   *  block, and offers would only add to the load that is slowing it. One round per `longestWaitMs` still runs,
   *  because this node may be the only one that cannot get the block. */
  #isHeightSlow(): boolean {
    const { core } = this.#options
    this.#roundsAtHeight = core.context.height === this.#height ? this.#roundsAtHeight + 1 : 0
    this.#height = core.context.height
    return this.#roundsAtHeight % (longestWaitMs / roundMs) > 0 && hasQuorumCommitted(core)
  }

  /** Oldest first. */
  #overdue(): { own: Batch[]; foreign: Batch[] } {
    const { mempool, clock, blockPace } = this.#options
    const nowMs = clock.elapsedMs()
    const firstWaitMs = Math.max(firstWait.ms, firstWait.blocks * blockPace.intervalMs)
    const isCongested = nowMs - this.#fullBlockMs < firstWaitMs
    const overdue = { own: [] as Batch[], foreign: [] as Batch[] }
    const waits = this.#waits
    this.#waits = new Map()
    const stalled = new Set<BatchId>()
    for (const { batch, isPinned, isWithheld, after } of mempool.inOrder()) {
      if (isWithheld) continue
      const wait = waits.get(batch.id) ?? { sinceMs: nowMs - roundMs / 2, offers: 0, isOverdue: false }
      this.#waits.set(batch.id, wait)
      const waitMs = isCongested && !isPinned ? longestWaitMs : firstWaitMs * 2 ** wait.offers
      // While blocks are full, a batch is expected to wait for its predecessors, and becomes overdue only in the same
      // round as one of them. If batches that arrive later also became overdue because a predecessor already is, a busy
      // node would send everything twice.
      const isQueued = isCongested && after.length > 0
      if (isQueued) wait.sinceMs = nowMs
      const isStalled = isQueued
        ? after.some((id) => stalled.has(id))
        : !wait.isOverdue && nowMs - wait.sinceMs >= Math.min(waitMs, longestWaitMs)
      if (isStalled) stalled.add(batch.id)
      wait.isOverdue ||= isStalled
      if (wait.isOverdue) overdue[isPinned ? 'own' : 'foreign'].push(batch)
    }
    return overdue
  }

  #offer(batches: readonly Batch[], peers: readonly ConnectedPeer[]): void {
    const { clock } = this.#options
    if (peers.length === 0 || batches.length === 0) return
    const pushed: Uint8Array[] = []
    let sizeBytes = 0
    for (const batch of batches) {
      sizeBytes += batch.bytes.length
      if (pushed.length === requestMax.batches || (pushed.length > 0 && sizeBytes > requestMax.bytes)) break
      pushed.push(encodeFrame({ kind: 'batch', batch }))
      const offers = (this.#waits.get(batch.id)?.offers ?? 0) + 1
      this.#waits.set(batch.id, { sinceMs: clock.elapsedMs(), offers, isOverdue: false })
    }
    this.#hasMore ||= pushed.length < batches.length
    mark('an overdue batch was handed over')
    for (const { peerId } of peers) this.#push(peerId, pushed)
  }

  #push(peer: PeerId, pushed: readonly Uint8Array[]): void {
    const { transport, log } = this.#options
    if ((this.#unanswered.get(peer) ?? 0) > unansweredMaxBytes) return
    const sizeBytes = pushed.reduce((sum, { length }) => sum + length, 0)
    const count = (change: number) => {
      const unanswered = (this.#unanswered.get(peer) ?? 0) + change
      if (unanswered === 0) this.#unanswered.delete(peer)
      else this.#unanswered.set(peer, unanswered)
    }
    count(sizeBytes)
    transport
      .ask(peer, 'batches', { wanted: [], pushed })
      .catch((error: unknown) => logFailure(log, { peer, error }, 'batches could not be handed over'))
      .finally(() => count(-sizeBytes))
  }
}
