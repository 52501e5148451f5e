// Mempool admission for verified batches. Looks up which messages are already in the chain, for several batches at a
// time, then adds the batches to the pool. The pool's quotas apply only here. A batch is admitted only after its
// predecessors, the batches from the same author that must be ordered before it (protocol O2). Until then it waits as
// an orphan (orphans.ts).
import { isTrailer, predecessorsOf, releasedBy } from '../../../core/codec/index.ts'
import type { CoreState } from '../../../core/consensus/index.ts'
import type { AddResult, Mempool, Origin } from '../../../core/mempool/index.ts'
import {
  checkReservedMessage,
  isReserved,
  oldestEntryOf,
  oldestThatCounts,
} from '../../../core/sequencing/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { Batch, BatchId, Height, MessageId, TimeMs } from '../../../core/types/index.ts'
import type { HeldBatches } from '../blocks/held-batches.ts'
import type { Clock } from '../ports.ts'
import { type AdmissionContext, nextBlockOf } from './next-block.ts'
import type { Orphan, Orphans } from './orphans.ts'
import type { PoolWork } from './pool-work.ts'

/** Limit of the lookup queue. Further batches are dropped, which is safe because gossip is lossy anyway. */
const waitingMax = 4096
const waitingMaxBytes = 64 * 1024 * 1024
const batchesPerRound = 128
/** Before this validator lists its pending batches for a block, it waits for outstanding admissions, but only if they
 *  are within these limits. Waiting for more would cost more than it gains, and would let untrusted peers delay
 *  votes. */
const awaitedMax = { batches: 16, messages: 1_000 } as const
/** Interval for reviewing orphans while no block is finalized. */
const reviewEveryMs = 500

type Admitted = AddResult | { readonly kind: 'in-chain' | 'orphan' | 'release' }

interface Offer {
  readonly batch: Batch
  readonly from: Origin
  readonly isPinned: boolean
  readonly receivedAt: number
  /** Predecessors that are known to be no longer pending (O4). */
  readonly released: readonly BatchId[]
  readonly done: (result: Admitted) => void
}

export interface PoolAdmissionOptions extends AdmissionContext {
  readonly store: ChainStore
  readonly mempool: Mempool
  readonly orphans: Orphans
  readonly core: Pick<CoreState, 'commitments'>
  readonly clock: Clock
  readonly verifySigned: Parameters<typeof checkReservedMessage>[0]['verify']
  readonly batches: Pick<HeldBatches, 'hold' | 'release' | 'keep'>
  readonly poolWork: Pick<PoolWork, 'notify'>
  readonly onFatal: (error: unknown) => void
}

export class PoolAdmission {
  readonly #options: PoolAdmissionOptions
  #waiting: Offer[] = []
  #waitingBytes = 0
  /** Outstanding offers, both queued and in the current lookup. */
  readonly #open = { batches: 0, messages: 0 }
  readonly #listeners = new Set<(ids: readonly BatchId[]) => void>()
  #isRunning = false
  /** The lookup in progress. */
  #round: Promise<void> = Promise.resolve()
  #isStopped = false
  #droppedCount = 0
  #cancelReview: (() => void) | undefined

  constructor(options: PoolAdmissionOptions) {
    this.#options = options
  }

  get droppedCount(): number {
    return this.#droppedCount
  }

  /** Calls `listener` with all batches that enter the pool from now on. */
  onAdded(listener: (ids: readonly BatchId[]) => void): void {
    this.#listeners.add(listener)
  }

  /** Offers a batch to the pool, by default with the current time as its receive time. The refusal `full` can also mean
   *  that the lookup queue is full. */
  offer(offer: {
    batch: Batch
    from: Origin
    isPinned: boolean
    receivedAt?: number
    released?: readonly BatchId[]
  }): Promise<Admitted> {
    const { mempool, orphans, clock } = this.#options
    const named = releasedBy(offer.batch)
    if (named.length > 0) {
      this.#offerAgain(orphans.onRelease(named, offer.batch.author))
      return Promise.resolve({ kind: 'release' })
    }
    if (!offer.isPinned && mempool.get(offer.batch.id) !== undefined)
      return Promise.resolve({ kind: 'known' })
    const isFull = this.#waiting.length >= waitingMax || this.#waitingBytes >= waitingMaxBytes
    if (isFull && (offer.from.kind === 'peer' || offer.from.kind === 'author')) {
      this.#droppedCount += 1
      return Promise.resolve({ kind: 'refused', reason: 'full' })
    }
    this.#options.batches.hold(offer.batch)
    this.#waitingBytes += offer.batch.bytes.length
    this.#count(offer.batch, 1)
    return new Promise((done) => {
      const { receivedAt = clock.nowMs(), released = [] } = offer
      this.#waiting.push({ ...offer, receivedAt, released, done })
      if (!this.#isRunning) void this.#run()
    })
  }

  /** Adds one of this node's batches synchronously, and pins it so that the pool keeps it. The next write saves it.
   *  None of the batch's messages may be in the chain.
   *  @param acceptedAt the receive time of messages that this node has already acknowledged. Quotas then do not apply. */
  addOwn(batch: Batch, acceptedAt?: TimeMs): AddResult {
    const { mempool, clock } = this.#options
    const result = mempool.add({
      batch,
      receivedAt: acceptedAt ?? clock.nowMs(),
      from: { kind: acceptedAt === undefined ? 'local' : 'restored' },
      deadMessages: new Set(this.#invalidReserved([batch])),
      isPinned: true,
    })
    if (result.kind !== 'refused') this.#options.batches.keep(batch)
    if (result.kind === 'added') this.#announce([batch.id])
    return result
  }

  /** Call when a block is final and the pool has been updated.
   *  @param gone the block's batches, and the other batches that left the pool at the same time. */
  onFinal(gone: readonly BatchId[]): void {
    const freed = gone.flatMap((id) => this.#options.orphans.onGone(id))
    this.#offerAgain(freed)
    this.#reviewOrphans()
  }

  /** K5: forgets the batches of other nodes, whose authors offer them again. Returns those that left the pool. */
  dropOthers(): BatchId[] {
    this.#options.orphans.clear()
    return this.#options.mempool.removeUnpinned()
  }

  /** Resolves when all batches offered so far have been admitted or refused, or immediately if there are too many to
   *  wait for. */
  async settled(): Promise<void> {
    for (let rounds = 0; rounds < 2 && this.#isRunning && this.#areFew; rounds++)
      // The code that started the round reports any failure.
      await this.#round.catch(() => undefined)
  }

  get #areFew(): boolean {
    return this.#open.batches <= awaitedMax.batches && this.#open.messages <= awaitedMax.messages
  }

  #count({ messages }: Batch, sign: 1 | -1): void {
    this.#open.batches += sign
    this.#open.messages += sign * messages.length
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelReview?.()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    try {
      while (this.#waiting.length > 0 && !this.#isStopped) {
        this.#round = this.#admit(this.#waiting.splice(0, batchesPerRound))
        await this.#round
      }
    } catch (error) {
      if (!this.#isStopped) this.#options.onFatal(error)
    } finally {
      this.#isRunning = false
    }
  }

  async #admit(offers: readonly Offer[]): Promise<void> {
    const { mempool, orphans, head } = this.#options
    const batches = offers.map(({ batch }) => batch)
    // If a block is finalized during the lookup, the result is stale and the lookup is repeated.
    let height: number
    let inChain: ReadonlySet<BatchId>
    let deadMessages: ReadonlySet<MessageId>
    do {
      height = head.state.height
      const predecessors = offers.flatMap((offer) => this.#unpooledPredecessors(offer))
      inChain = await this.#batchesInChain([...batches.map(({ id }) => id), ...predecessors])
      deadMessages = await this.#messagesInChain(batches)
    } while (head.state.height !== height)
    const reserved = this.#invalidReserved(batches)
    if (reserved.length > 0) deadMessages = new Set([...deadMessages, ...reserved])
    const added: BatchId[] = []
    const useless: BatchId[] = []
    for (const offer of offers) {
      const { batch, from, isPinned, released, receivedAt, done } = offer
      this.#options.batches.release(batch)
      this.#waitingBytes -= batch.bytes.length
      this.#count(batch, -1)
      orphans.remove(batch.id)
      if (inChain.has(batch.id)) {
        done({ kind: 'in-chain' })
        continue
      }
      const missing = this.#unpooledPredecessors(offer).filter((id) => !inChain.has(id))
      if (missing.length > 0 && mempool.get(batch.id) === undefined) {
        this.#keepOrphan({ batch, from, missing: new Set(missing), released })
        done({ kind: 'orphan' })
        continue
      }
      const result = mempool.add({ batch, receivedAt, from, deadMessages, isPinned })
      if (result.kind === 'added') added.push(batch.id)
      if (result.kind === 'refused' && result.reason === 'no-new-message') useless.push(batch.id)
      // Dropping a batch for lack of room would stall its successors until its author retransmits it (K4).
      else if (result.kind === 'refused') this.#keepOrphan({ batch, from, missing: new Set(), released })
      done(result)
    }
    this.#offerAgain([
      ...added.flatMap((id) => orphans.onPooled(id)),
      ...useless.flatMap((id) => orphans.onGone(id)),
    ])
    if (added.length > 0) this.#announce(added)
  }

  #announce(added: readonly BatchId[]): void {
    this.#options.poolWork.notify()
    for (const listener of this.#listeners) listener(added)
  }

  /** Predecessors that the batch must wait for, unless they are in the chain. A batch restored from disk waits for
   *  none, because such batches are offered in order. */
  #unpooledPredecessors({ batch, from, released }: Offer): BatchId[] {
    const { mempool, orphans } = this.#options
    if (from.kind === 'restored') return []
    const gone = new Set(released)
    return predecessorsOf(batch).filter(
      (id) => mempool.get(id) === undefined && !gone.has(id) && !orphans.isGone(id),
    )
  }

  #keepOrphan(orphan: Orphan): void {
    this.#options.orphans.add(orphan)
    this.#scheduleReview()
  }

  /** Retried orphans get a new receive time. If they kept the original time, an author could reserve an early position
   *  in the order by sending a batch without its predecessor, and claim that position at any time by sending the
   *  predecessor. */
  #offerAgain(freed: readonly Orphan[]): void {
    const { orphans } = this.#options
    for (const { batch, from, released } of freed.filter(
      ({ batch }) => orphans.get(batch.id) !== undefined,
    )) {
      orphans.remove(batch.id)
      void this.offer({ batch, from, isPinned: false, released })
    }
  }

  #reviewOrphans(): void {
    const { mempool, orphans, core, head } = this.#options
    if (orphans.count === 0) return
    const commitments = [...head.state.lastBlock.commitments, ...core.commitments.values()].filter(
      ({ height }) => height <= head.state.height + 1,
    )
    mempool.reserveForOldest(
      commitments.flatMap((commitment) => {
        const oldest = oldestEntryOf(commitment)
        return oldest === undefined ? [] : { validator: commitment.validator, batchId: oldest.batchId }
      }),
    )
    for (const commitment of commitments) orphans.onListed(commitment)
    this.#offerAgain(orphans.withRoom())
  }

  #scheduleReview(): void {
    const { orphans, clock } = this.#options
    if (this.#cancelReview !== undefined || this.#isStopped || orphans.count === 0) return
    this.#cancelReview = clock.schedule(reviewEveryMs, () => {
      this.#cancelReview = undefined
      this.#reviewOrphans()
      this.#scheduleReview()
    })
  }

  /** Lowest height in the next block's deduplication window. */
  get #oldest(): Height {
    const { set, height } = this.#options.head.state
    return oldestThatCounts(set, height + 1)
  }

  async #batchesInChain(ids: readonly BatchId[]): Promise<Set<BatchId>> {
    if (ids.length === 0) return new Set()
    const heights = await this.#options.store.batchHeights(ids)
    return new Set(ids.filter((_, at) => (heights[at] ?? 0) >= this.#oldest))
  }

  /** Pending messages of the pool are not in the chain, so they are not looked up. */
  async #messagesInChain(batches: readonly Batch[]): Promise<Set<MessageId>> {
    const { store, mempool } = this.#options
    const ids = batches.flatMap(({ messageIds }) => messageIds).filter((id) => !mempool.hasMessage(id))
    if (ids.length === 0) return new Set()
    return store.messagesSince(ids, this.#oldest)
  }

  #invalidReserved(batches: readonly Batch[]): MessageId[] {
    const { head, verifySigned } = this.#options
    const isConvicted = (validator: number) => head.state.convicted.has(validator)
    const invalid: MessageId[] = []
    for (const { messages, messageIds } of batches) {
      // A batch has at most one reserved message (`decodeBatch`).
      const at = messages.findIndex(isReserved)
      const [message, id] = [messages[at], messageIds[at]]
      if (message === undefined || id === undefined || isTrailer(message)) continue
      const fault = checkReservedMessage({
        message,
        isConvicted,
        verify: verifySigned,
        ...nextBlockOf(this.#options),
      })
      if (fault !== undefined) invalid.push(id)
    }
    return invalid
  }
}
