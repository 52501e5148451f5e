// One account's terms, quota and usage.
import type { Terms } from './terms.ts'

/** Why a request or batch is refused. */
export interface Denial {
  /** `unauthorized`: it has no valid token. */
  readonly code: 'unauthorized' | 'forbidden' | 'over-quota'
  /** One sentence for the client. */
  readonly reason: string
}

/** A request or a batch. */
interface Write {
  readonly messages: number
  readonly bytes: number
}

export interface AccountOptions {
  /** Monotonic clock, in milliseconds. */
  readonly now: () => number
  readonly validatorCount: () => number
}

/** Disk space beyond the data: a message's index and trie entries, and the block that one write can cause, which holds
 *  a commitment and a vote of each validator. */
const overheadBytes = { message: 300, block: 3_000, validator: 750 }
const dayMs = 86_400_000
const defaultBurstMs = { named: 3_600_000, anonymous: 30_000 }

export class Account {
  readonly name: string
  readonly isAnonymous: boolean
  /** Since the node started. `bytes` are as charged. */
  readonly usage = { bytes: 0, messages: 0, refusals: { unauthorized: 0, forbidden: 0, 'over-quota': 0 } }
  readonly #options: AccountOptions
  #terms: Terms = {}
  #bytesPerMs = Infinity
  #burstBytes = Infinity
  /** Charges that the quota has not refilled yet. */
  #spentBytes = 0
  #refilledMs = 0

  constructor(name: string, isAnonymous: boolean, options: AccountOptions) {
    this.name = name
    this.isAnonymous = isAnonymous
    this.#options = options
  }

  get terms(): Terms {
    return this.#terms
  }

  /** What was spent stays spent, but a lower quota does not turn it into a debt. */
  set terms(terms: Terms) {
    const debtBytes = Math.max(0, -this.#refill())
    const { bytesPerDay = Infinity, burstBytes } = terms
    this.#terms = terms
    this.#bytesPerMs = bytesPerDay / dayMs
    // A closed account keeps its balance for the day when it is opened again.
    if (bytesPerDay === 0) return
    this.#burstBytes =
      burstBytes ?? this.#bytesPerMs * defaultBurstMs[this.isAnonymous ? 'anonymous' : 'named']
    this.#spentBytes = Math.min(this.#spentBytes, this.#burstBytes + debtBytes)
  }

  /** The quota that is available now, and the most that can accumulate. */
  get balance(): { readonly bytes: number; readonly maxBytes: number } {
    return { bytes: this.#refill(), maxBytes: this.#burstBytes }
  }

  costOf({ messages, bytes }: Write): number {
    const blockBytes = Math.max(overheadBytes.block, overheadBytes.validator * this.#options.validatorCount())
    return messages === 0 ? 0 : bytes + overheadBytes.message * messages + blockBytes
  }

  /** Time until the quota allows a write; 0 if it does now. A write larger than the burst needs a full balance. */
  waitMs(costBytes: number): number {
    if (costBytes === 0) return 0
    if (this.#terms.bytesPerDay === 0) return Infinity
    return Math.max(0, Math.min(costBytes, this.#burstBytes) - this.#refill()) / this.#bytesPerMs
  }

  /** Holds quota for a write whose outcome is not known yet. Returns the function that releases it. */
  reserve(costBytes: number): () => void {
    this.#spend(costBytes)
    return () => this.#spend(-costBytes)
  }

  charge(write: Write): void {
    this.#spend(this.costOf(write))
    this.usage.bytes += this.costOf(write)
    this.usage.messages += write.messages
  }

  #spend(bytes: number): void {
    this.#refill()
    this.#spentBytes += bytes
  }

  /** Returns the balance, which is negative after a write that was larger than the burst. */
  #refill(): number {
    const nowMs = this.#options.now()
    const earnedBytes =
      this.#bytesPerMs === Infinity ? Infinity : this.#bytesPerMs * (nowMs - this.#refilledMs)
    this.#spentBytes = Math.max(0, this.#spentBytes - earnedBytes)
    this.#refilledMs = nowMs
    return this.#burstBytes - this.#spentBytes
  }
}
