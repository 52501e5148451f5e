// Rate limit for batches from untrusted peers: those that are neither validators nor listed by the operator (protocol
// §4). Most of a batch's cost comes after admission, when every validator sequences and stores the batch's messages. So
// the limit is a budget of messages, from which a batch's cost is deducted (charged) up front. A batch over the budget
// is queued here, undecoded.
//
// Any load raises everyone's latency. So while validators have clients of their own, the budget is small: a fixed rate,
// plus one message for each message that those clients submit. Beyond the fixed rate, untrusted peers can therefore at
// most double the load.
import { messageCountOf } from '../../../core/codec/index.ts'
import type { PeerId } from '../../../core/types/index.ts'
import { type BudgetClock, FairBudget } from '../peers/fair-budget.ts'
import { BoundedSet } from '../../../util/bounded-set.ts'
import { BatchQueue, type HashedBatch, type Party } from './batch-queue.ts'

/** Fixed cost of a batch (signature, gossip, commitment entries), in messages. */
const batchCost = 10
const bytesPerMessageCost = 2048
/** Cost of a duplicate batch relative to its first copy. A duplicate is decoded and looked up, but not sequenced
 *  again. */
const copyCostFactor = 1 / 16
const limits = {
  /** One request of the maximum size. */
  burst: 11_000,
  /** Twenty small batches. */
  creditMax: 20 * (batchCost + 1),
  debtMax: 100_000,
  /** Queued batches are released together, so that they share a block. */
  tickMs: 250,
}
/** The rate is multiplied by `factor` once no validator has created a batch for `afterMs`. */
const idle = { factor: 10, afterMs: 10_000 }
const rememberedBatches = 20_000

export class BatchBudget {
  readonly #budget: FairBudget<Party>
  /** Batches already charged in full, on any channel. */
  readonly #paid = new BoundedSet(rememberedBatches)
  readonly #queue: BatchQueue
  readonly #now: () => number
  #validatorsBatchMs = Number.NEGATIVE_INFINITY

  constructor(messagesPerSecond: number, clock: BudgetClock) {
    this.#now = clock.now
    const isIdle = () => clock.now() - this.#validatorsBatchMs >= idle.afterMs
    const perSecond = () => messagesPerSecond * (isIdle() ? idle.factor : 1)
    this.#budget = new FairBudget({ ...limits, perSecond }, clock)
    this.#queue = new BatchQueue(this.#budget, (batch) => this.#costOf(batch))
  }

  /** Charges for a batch and returns true if the budget allows the batch now. Returns false if it does not. */
  take(from: PeerId, batch: HashedBatch): boolean {
    if (!this.#queue.take(from, batch)) return false
    this.#paid.add(batch.hash)
    return true
  }

  /** Queues a batch and calls `admit` when the budget allows the batch. Returns false, dropping the batch, if the
   *  peer's queue is full. */
  hold(peer: PeerId, batch: HashedBatch, admit: () => void): boolean {
    return this.#queue.hold(peer, batch, () => {
      this.#paid.add(batch.hash)
      admit()
    })
  }

  /** Charges for a batch that another validator or a listed peer admitted, so that the budget applies to the whole
   *  network rather than per validator. */
  chargeAll(batch: HashedBatch): void {
    if (!this.#paid.has(batch.hash)) this.#budget.chargeAll(this.#costOf(batch))
    this.#paid.add(batch.hash)
  }

  /** Records a validator's batch, whose first copy is free. Returns false for a duplicate. */
  waive({ hash }: HashedBatch): boolean {
    if (this.#paid.has(hash)) return false
    this.#paid.add(hash)
    return true
  }

  /** Call with each new batch of a validator, after its signature was verified. */
  noteValidatorsBatch(messageCount: number): void {
    this.#budget.grant(messageCount)
    this.#validatorsBatchMs = this.#now()
  }

  /** Drops the queued batches of a disconnected peer. */
  forget(peer: PeerId): void {
    this.#queue.forget(peer)
  }

  #costOf({ bytes, hash }: HashedBatch): number {
    const cost = batchCost + messageCountOf(bytes) + bytes.length / bytesPerMessageCost
    return this.#paid.has(hash) ? cost * copyCostFactor : cost
  }
}
