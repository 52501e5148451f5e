// Rate limit for batches from untrusted peers: those that are neither validators nor listed by the operator (protocol
// §4). Most of a batch's cost comes after admission, when every validator sequences and stores the batch's messages. So
// the limit is a budget of messages, from which a batch's cost is deducted (charged) up front. A batch over the budget
// is queued here, undecoded.
//
// Any load raises everyone's latency. So while validators have clients of their own, the budget is small: a fixed rate,
// plus one message for each message that those clients submit. Beyond the fixed rate, untrusted peers can therefore at
// most double the load.
import { authorOf, messageCountOf, peerIdOf } from '../../codec/index.ts'
import type { Hash, PeerId } from '../../types/index.ts'
import { type BudgetClock, FairBudget } from '../peers/fair-budget.ts'
import { BoundedSet } from '../../util/bounded-set.ts'

/** An encoded batch and the hash of those bytes. */
export interface HashedBatch {
  readonly bytes: Uint8Array
  readonly hash: Hash
}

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
/** Maximum queued batches and bytes per account. Senders retry dropped batches. */
const heldMax = 1_024
const heldBytesMax = 2 * 1024 * 1024
const rememberedBatches = 20_000

/** A peer has separate accounts for its own and for relayed batches, so that a flood that the peer relays does not
 *  delay the peer's own batches. */
type Account = `${PeerId} ${'own' | 'relayed'}`

function accountOf(peer: PeerId, { bytes }: HashedBatch): Account {
  const author = authorOf(bytes)
  return `${peer} ${author !== undefined && peerIdOf(author) === peer ? 'own' : 'relayed'}`
}

interface Held {
  readonly hashes: Set<Hash>
  sizeBytes: number
}

export class BatchBudget {
  readonly #budget: FairBudget<Account>
  /** Batches already charged in full, on any channel. */
  readonly #paid = new BoundedSet(rememberedBatches)
  readonly #held = new Map<Account, Held>()
  readonly #now: () => number
  #validatorsBatchMs = Number.NEGATIVE_INFINITY

  constructor(messagesPerSecond: number, clock: BudgetClock) {
    this.#now = clock.now
    const isIdle = () => clock.now() - this.#validatorsBatchMs >= idle.afterMs
    const perSecond = () => messagesPerSecond * (isIdle() ? idle.factor : 1)
    this.#budget = new FairBudget({ ...limits, perSecond }, clock)
  }

  /** Charges for a batch and returns true if the budget allows the batch now. Returns false if it does not. */
  take(from: PeerId, batch: HashedBatch): boolean {
    if (!this.#budget.take(accountOf(from, batch), this.#costOf(batch))) return false
    this.#paid.add(batch.hash)
    return true
  }

  /** Queues a batch and calls `admit` when the budget allows the batch. Returns false, dropping the batch, if the
   *  peer's queue is full. */
  hold(peer: PeerId, batch: HashedBatch, admit: () => void): boolean {
    const from = accountOf(peer, batch)
    const { hash, bytes } = batch
    const held = this.#held.get(from) ?? { hashes: new Set(), sizeBytes: 0 }
    if (held.hashes.has(hash)) return true
    if (held.hashes.size >= heldMax || held.sizeBytes >= heldBytesMax) return false
    this.#held.set(from, held)
    held.hashes.add(hash)
    held.sizeBytes += bytes.length
    const costOf = () => this.#costOf(batch)
    this.#budget.wait(from, costOf, () => {
      held.hashes.delete(hash)
      held.sizeBytes -= bytes.length
      if (held.hashes.size === 0) this.#held.delete(from)
      this.#paid.add(hash)
      admit()
    })
    return true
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
    for (const account of [`${peer} own`, `${peer} relayed`] as const) {
      this.#held.delete(account)
      this.#budget.forget(account)
    }
  }

  #costOf({ bytes, hash }: HashedBatch): number {
    const cost = batchCost + messageCountOf(bytes) + bytes.length / bytesPerMessageCost
    return this.#paid.has(hash) ? cost * copyCostFactor : cost
  }
}
