// Step 3 of admission.ts: limits for batches, applied before decoding. Unlike other data from peers, a batch costs far
// more than its size suggests, and needs no validator's signature.
import { authorOf, bytesToHex, messageCountOf, peerIdOf, signatureBytes } from '../../codec/index.ts'
import { isSmallOrder } from '../../crypto/portable/index.ts'
import type { Batch, Hash, PeerId } from '../../types/index.ts'
import type { BudgetClock } from '../peers/fair-budget.ts'
import type { PeerScores } from '../peers/peer-scores.ts'
import type { NetworkSets } from '../ports.ts'
import { type Arrival, detached, isMetered } from './arrival.ts'
import { BatchBudget, type HashedBatch } from './batch-budget.ts'

export interface BatchLimitsOptions extends BudgetClock {
  readonly sets: Pick<NetworkSets, 'members' | 'newest'>
  readonly peerScores: PeerScores
  /** Whether the operator has listed a peer in the configuration. A listed peer's batches are never queued by the rate
   *  limit. */
  readonly isListed?: (peer: PeerId) => boolean
  /** Budget (rate limit) for batches that no validator created (batch-budget.ts). */
  readonly untrustedMessagesPerSecond: number
}

/** Tag, length and signature of a batch's frame. */
const frameOverheadBytes = 1 + 4 + signatureBytes

export class BatchLimits {
  readonly #options: BatchLimitsOptions
  readonly #budget: BatchBudget
  readonly #resubmit: (arrival: Arrival) => void

  /** @param resubmit called with a deferred batch once the budget allows it. */
  constructor(options: BatchLimitsOptions, resubmit: (arrival: Arrival) => void) {
    this.#options = options
    this.#budget = new BatchBudget(options.untrustedMessagesPerSecond, options)
    this.#resubmit = resubmit
  }

  /** Counts a batch against the rate limits. Returns why the batch cannot be admitted now; undefined if it can. */
  check(arrival: Arrival, hash: Hash): 'rate' | 'unknown-set' | 'deferred' | undefined {
    const { peerScores, sets, isListed } = this.#options
    const { bytes, from, channel } = arrival
    const batch = { bytes, hash }
    const count = messageCountOf(bytes)
    if (isMetered(arrival) && (!peerScores.allowMessages(from, count) || hasSmallOrderNonce(bytes)))
      return 'rate'
    // A batch above the known limits is valid only if a later validator set raises them. The batch is dropped
    // undecoded, because decoding it could cost ten times as much as decoding a batch within the limits.
    const { maxBatchBytes, maxBatchMessages } = sets.newest.set.limits
    if (count > maxBatchMessages || bytes.length > maxBatchBytes + frameOverheadBytes) return 'unknown-set'

    if (arrival.isPaid === true || (this.#isByValidator(bytes) && this.#budget.waive(batch))) return undefined
    if (channel === 'reply' || sets.members.has(from) || isListed?.(from) === true) {
      this.#budget.chargeAll(batch)
      return undefined
    }
    if (this.#budget.take(from, batch)) return undefined
    const queued = { ...arrival, bytes: detached(bytes), isPaid: true }
    const isQueued = this.#budget.hold(from, { bytes: queued.bytes, hash }, () => this.#resubmit(queued))
    return isQueued ? 'deferred' : 'rate'
  }

  /** Call with each new verified batch. A batch counts as a validator's load only if its author sent it, because anyone
   *  can replay old batches. */
  noteAccepted({ author, messages }: Batch, from: PeerId): void {
    if (this.#options.sets.members.has(from) && peerIdOf(author) === from)
      this.#budget.noteValidatorsBatch(messages.length)
  }

  /** Call with each batch that this node creates. */
  noteOwn(batch: Batch, encoded: HashedBatch): void {
    this.#budget.waive(encoded)
    this.noteAccepted(batch, peerIdOf(batch.author))
  }

  /** Drops the queued batches of a disconnected peer. */
  forget(peer: PeerId): void {
    this.#budget.forget(peer)
  }

  #isByValidator(batchFrame: Uint8Array): boolean {
    const { newest, members } = this.#options.sets
    const author = authorOf(batchFrame)
    if (author === undefined) return false
    return newest.set.validators.some(({ nodeKey }) => nodeKey === author) || members.has(peerIdOf(author))
  }
}

/** No honest signer produces a signature whose R is a point of small order. Such a signature may still be valid, and
 *  with a crafted key its verification takes up to 100 ms. The batch is therefore admitted only when this node requests
 *  it, after a validator has listed it in a pool commitment. */
function hasSmallOrderNonce(batchFrame: Uint8Array): boolean {
  const signature = batchFrame.subarray(-signatureBytes)
  return isSmallOrder(bytesToHex(signature.subarray(0, 32)))
}
