// Limits the work that batches of untrusted peers cause (protocol §4). Most of it comes after admission, when every validator
// sequences and stores their messages, so it is counted in messages and paid in advance. A batch beyond the budget waits here,
// undecoded.
//
// Any load raises the latency of everybody else. So the budget is small while validators have clients of their own, and grows
// by as much as those submit: untrusted peers can at most double the load, beyond a fixed rate.
import { authorOf, messageCountOf, peerIdOf } from '../../codec/index.ts'
import type { Hash, PeerId } from '../../types/index.ts'
import { type BudgetClock, FairBudget } from '../peers/fair-budget.ts'
import { RecentSet } from '../../util/recent-set.ts'

/** A batch's frame and its hash. */
export interface HashedBatch {
  readonly bytes: Uint8Array
  readonly hash: Hash
}

/** A batch's signature, gossip and commitment entries cost as much as so many messages. */
const batchCost = 10
const bytesPerMessageCost = 2048
/** A copy of a known batch is decoded and looked up, but not sequenced again. */
const copyCostFactor = 1 / 16
const limits = {
  /** One request of the largest size. */
  burst: 11_000,
  /** Twenty small batches. */
  creditMax: 20 * (batchCost + 1),
  debtMax: 100_000,
  /** Batches that have waited start together, and share a block. */
  tickMs: 250,
}
/** The rate is so many times higher when no validator has made a batch for so long. */
const idle = { factor: 10, afterMs: 10_000 }
/** Most batches and bytes that wait for each account. Senders offer dropped batches again. */
const heldMax = 1_024
const heldBytesMax = 2 * 1024 * 1024
const rememberedBatches = 20_000

/** A peer has one account for its own batches and one for those that it relays, so that relaying a flood does not delay its own. */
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
  /** Batches that were paid for in full, however they arrived. */
  readonly #paid = new RecentSet(rememberedBatches)
  readonly #held = new Map<Account, Held>()
  readonly #now: () => number
  #validatorsBatchMs = Number.NEGATIVE_INFINITY

  constructor(messagesPerSecond: number, clock: BudgetClock) {
    this.#now = clock.now
    const isIdle = () => clock.now() - this.#validatorsBatchMs >= idle.afterMs
    const perSecond = () => messagesPerSecond * (isIdle() ? idle.factor : 1)
    this.#budget = new FairBudget({ ...limits, perSecond }, clock)
  }

  /** Pays for a batch that may be admitted now. Returns false if there is no room. */
  take(from: PeerId, batch: HashedBatch): boolean {
    if (!this.#budget.take(accountOf(from, batch), this.#costOf(batch))) return false
    this.#paid.add(batch.hash)
    return true
  }

  /** Calls `admit` when it is the batch's turn. Returns false if the batch is dropped, because too many of the peer wait. */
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

  /** Pays for a batch that another validator or a listed peer has admitted. So the budget holds for the network, not once for each validator. */
  chargeAll(batch: HashedBatch): void {
    if (!this.#paid.has(batch.hash)) this.#budget.chargeAll(this.#costOf(batch))
    this.#paid.add(batch.hash)
  }

  /** Records a batch that a validator made, which is free once. Returns false for a copy. */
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

  /** Drops the waiting batches of a peer that has disconnected. */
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
