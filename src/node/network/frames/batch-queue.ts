// Queues undecoded batches until a shared budget allows them.
import { authorOf, peerIdOf } from '../../../core/codec/index.ts'
import type { Hash, PeerId } from '../../../core/types/index.ts'
import type { FairBudget } from '../peers/fair-budget.ts'

/** An encoded batch and the hash of those bytes. */
export interface HashedBatch {
  readonly bytes: Uint8Array
  readonly hash: Hash
}

/** Maximum queued batches and bytes per party. Senders retry dropped batches. */
const heldMax = 1_024
const heldBytesMax = 2 * 1024 * 1024

/** A peer's own batches and those that it relays count separately, so that a flood that the peer relays does not delay
 *  its own batches. */
export type Party = `${PeerId} ${'own' | 'relayed'}`

export function isAuthor(peer: PeerId, batchFrame: Uint8Array): boolean {
  const author = authorOf(batchFrame)
  return author !== undefined && peerIdOf(author) === peer
}

function partyOf(peer: PeerId, { bytes }: HashedBatch): Party {
  return `${peer} ${isAuthor(peer, bytes) ? 'own' : 'relayed'}`
}

interface Held {
  readonly hashes: Set<Hash>
  sizeBytes: number
}

export class BatchQueue {
  readonly #budget: FairBudget<Party>
  readonly #costOf: (batch: HashedBatch) => number
  readonly #held = new Map<Party, Held>()

  constructor(budget: FairBudget<Party>, costOf: (batch: HashedBatch) => number) {
    this.#budget = budget
    this.#costOf = costOf
  }

  /** Charges for a batch and returns true if the budget allows the batch now. Returns false if it does not. */
  take(from: PeerId, batch: HashedBatch): boolean {
    return this.#budget.take(partyOf(from, batch), this.#costOf(batch))
  }

  /** Queues a batch and calls `admit` when the budget allows the batch. Returns false, dropping the batch, if the
   *  peer's queue is full. */
  hold(peer: PeerId, batch: HashedBatch, admit: () => void): boolean {
    const from = partyOf(peer, batch)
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
      admit()
    })
    return true
  }

  /** Drops the queued batches of a disconnected peer. */
  forget(peer: PeerId): void {
    for (const party of [`${peer} own`, `${peer} relayed`] as const) {
      this.#held.delete(party)
      this.#budget.forget(party)
    }
  }
}
