// Step 3 of admission.ts: limits for batches, applied before decoding. Unlike other data from peers, a batch costs far
// more than its size suggests, and needs no validator's signature.
import { type Account, Accounts } from '../../../state/accounts/index.ts'
import { authorOf, bytesToHex, messageCountOf, peerIdOf, signatureBytes } from '../../../core/codec/index.ts'
import { isSmallOrder } from '../../../core/crypto/portable/index.ts'
import type { Batch, Hash, PeerId } from '../../../core/types/index.ts'
import type { PeerAccess } from '../peers/access.ts'
import type { BudgetClock } from '../peers/fair-budget.ts'
import type { PeerScores } from '../peers/peer-scores.ts'
import type { NetworkSets } from '../ports.ts'
import { type Arrival, detached, isMetered } from './arrival.ts'
import { BatchBudget } from './batch-budget.ts'
import type { BatchQueue, HashedBatch } from './batch-queue.ts'
import { BatchQuotas } from './batch-quotas.ts'

export interface BatchLimitsOptions extends BudgetClock {
  readonly sets: Pick<NetworkSets, 'members' | 'newest' | 'isRecentMember'>
  readonly peerScores: PeerScores
  /** Whether the operator has listed a peer in the configuration. A listed peer's batches are never queued by the rate
   *  limit. */
  readonly isListed?: (peer: PeerId) => boolean
  /** Absent if every validator that this node knows may write (protocol C7). */
  readonly access?: Pick<PeerAccess, 'withholdsFrom' | 'isUnconfirmed' | 'isOutsider'> | undefined
  /** Budget (rate limit) for batches that no validator created (batch-budget.ts). */
  readonly untrustedMessagesPerSecond: number
  readonly accounts?: Accounts | undefined
}

/** Tag, length and signature of a batch's frame. */
const frameOverheadBytes = 1 + 4 + signatureBytes

export class BatchLimits {
  readonly #options: BatchLimitsOptions
  readonly #budget: BatchBudget
  readonly #quotas: BatchQuotas
  readonly #resubmit: (arrival: Arrival) => void

  /** @param resubmit called with a deferred batch once the budget allows it. */
  constructor(options: BatchLimitsOptions, resubmit: (arrival: Arrival) => void) {
    this.#options = options
    this.#budget = new BatchBudget(options.untrustedMessagesPerSecond, options)
    this.#quotas = new BatchQuotas(options.accounts ?? new Accounts(), options)
    this.#resubmit = resubmit
  }

  /** Counts a batch against the rate limits. Returns why the batch cannot be admitted now; undefined if it can. */
  check(
    arrival: Arrival,
    hash: Hash,
  ): 'rate' | 'unknown-set' | 'deferred' | 'quota' | 'unconfirmed' | undefined {
    const { peerScores, sets, access } = this.#options
    const { bytes, from } = arrival
    // In a reply too: a former validator can make a lagging node ask for a batch, by listing it at an old height.
    if (access?.withholdsFrom(from)) return 'unconfirmed'
    const batch = { bytes, hash }
    const count = messageCountOf(bytes)
    if (isMetered(arrival) && (!peerScores.allowMessages(from, count) || hasSmallOrderNonce(bytes)))
      return 'rate'
    // A batch above the known limits is valid only if a later validator set raises them. The batch is dropped
    // undecoded, because decoding it could cost ten times as much as decoding a batch within the limits.
    const { maxBatchBytes, maxBatchMessages } = sets.newest.set.limits
    if (count > maxBatchMessages || bytes.length > maxBatchBytes + frameOverheadBytes) return 'unknown-set'

    const payer = this.#payerOf(arrival)
    if (payer?.terms.bytesPerDay === 0) {
      payer.usage.refusals[payer.isAnonymous ? 'unauthorized' : 'forbidden'] += 1
      return 'quota'
    }
    const overBudget = payer?.isAnonymous === false ? undefined : this.#checkBudget(arrival, batch)
    if (overBudget !== undefined || payer === undefined || payer === arrival.allowedBy) return overBudget
    const overQuota = this.#takeOrHold(this.#quotas.queueOf(payer), { ...arrival, allowedBy: payer }, batch)
    if (overQuota !== undefined) payer.usage.refusals['over-quota'] += 1
    return overQuota
  }

  /** Call with each verified batch, to charge its account. Returns false if the account may not write it. */
  charge(arrival: Arrival, batch: Batch, hash: Hash): boolean {
    return this.#quotas.accept(this.#payerOf(arrival), batch, { bytes: arrival.bytes, hash })
  }

  /** Undefined for a batch that this node asked for, or that a validator or another trusted node has admitted. */
  #payerOf({ bytes, from, channel }: Arrival): Account | undefined {
    const { accounts, sets, isListed, access } = this.#options
    if (accounts?.file === undefined) return undefined
    const key = this.#isByValidator(bytes) ? authorOf(bytes) : undefined
    const author = key === undefined ? undefined : peerIdOf(key)
    // A former or denied validator keeps its node key, and may have a follower with an account.
    const isByFormer = author !== undefined && (access?.isUnconfirmed(author) || access?.isOutsider(author))
    if ((isByFormer || sets.isRecentMember(from)) && access?.isUnconfirmed(from))
      return this.#quotas.payerOf(from, bytes)
    if (channel === 'reply' || (author !== undefined && !isByFormer)) return undefined
    const isTrusted = sets.members.has(from) || sets.isRecentMember(from) || isListed?.(from)
    return isTrusted ? undefined : this.#quotas.payerOf(from, bytes)
  }

  #checkBudget(arrival: Arrival, batch: HashedBatch): 'rate' | 'deferred' | undefined {
    const { sets, isListed } = this.#options
    const { bytes, from, channel } = arrival
    if (arrival.isPaid === true || (this.#isByValidator(bytes) && this.#budget.waive(batch))) return undefined
    if (channel === 'reply' || sets.members.has(from) || isListed?.(from) === true) {
      this.#budget.chargeAll(batch)
      return undefined
    }
    return this.#takeOrHold(this.#budget, arrival, batch)
  }

  #takeOrHold(
    queue: Pick<BatchQueue, 'take' | 'hold'>,
    arrival: Arrival,
    { bytes, hash }: HashedBatch,
  ): 'rate' | 'deferred' | undefined {
    const { from } = arrival
    if (queue.take(from, { bytes, hash })) return undefined
    const queued = { ...arrival, bytes: detached(bytes), isPaid: true }
    const isQueued = queue.hold(from, { bytes: queued.bytes, hash }, () => this.#resubmit(queued))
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
    this.#quotas.forget(peer)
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
