// One account's terms, quota and usage.
import type { Owner } from './owners.ts'
import { dayMs, Quota } from './quota.ts'
import type { Terms } from './terms.ts'

/** Why a request or batch is refused. */
export interface Denial {
  /** `unauthorized`: it has no valid token. `not-ready`: the account's owner is not confirmed yet. */
  readonly code: 'unauthorized' | 'forbidden' | 'over-quota' | 'not-ready'
  /** One sentence for the client. */
  readonly reason: string
}

/** A request, a call of the blob API, or a batch. */
export interface Write {
  readonly messages: number
  readonly bytes: number
}

/** The quota that one operation holds, however many steps it takes. */
export interface Admission {
  readonly kind: 'admitted'
  /** Call for each step's messages that the node has stored. @param height of the last final block. */
  charge(write: Write, height: number): void
  /** Returns to the balance what has not been charged. Call once. */
  end(): void
}

/** `reason` is a clause for the client. */
export type QuotaRefusal = { readonly kind: 'refused'; readonly reason: string } & (
  | { readonly code: 'over-quota'; readonly retryAfterSeconds: number }
  /** Waiting does not help. */
  | { readonly code: 'exceeds-quota' }
)

export interface AccountOptions {
  /** Monotonic clock, in milliseconds. */
  readonly now: () => number
  readonly validatorCount: () => number
  /** Called when a limited account is charged. */
  readonly onCharge?: () => void
}

/** Disk space beyond the data: a message's index and trie entries, and the block that one write can cause, which holds
 *  a commitment and a vote of each validator. */
const overheadBytes = { message: 300, block: 3_000, validator: 750 }
/** A message is in the block that is being made when it arrives, or in the next. */
const blocksAheadMax = 2
const defaultBurstMs = { named: 3_600_000, anonymous: 30_000 }

/** How many messages of one size a daily quota pays for, on a chain of up to four validators. `alone`: if each causes a
 *  block. `inLists`: if so many share a block that its cost does not matter. */
export function messagesPerDayOf(bytesPerDay: number, sizeBytes: number): { alone: number; inLists: number } {
  const costBytes = sizeBytes + overheadBytes.message
  return { alone: bytesPerDay / (costBytes + overheadBytes.block), inLists: bytesPerDay / costBytes }
}

export class Account {
  readonly name: string
  readonly isAnonymous: boolean
  /** Since the node started. `bytes` are as charged. */
  readonly usage = { bytes: 0, messages: 0, refusals: { unauthorized: 0, forbidden: 0, 'over-quota': 0 } }
  readonly quota: Quota
  owner: Owner | undefined
  readonly #options: AccountOptions
  #terms: Terms = {}
  /** The last block that its clients' writes have paid for. */
  #paidHeight = 0

  constructor(name: string, isAnonymous: boolean, options: AccountOptions) {
    this.name = name
    this.isAnonymous = isAnonymous
    this.quota = new Quota(options.now)
    this.#options = options
  }

  get terms(): Terms {
    return this.#terms
  }

  set terms(terms: Terms) {
    const { bytesPerDay = Infinity, burstBytes } = terms
    const burstMs = defaultBurstMs[this.isAnonymous ? 'anonymous' : 'named']
    this.#terms = terms
    this.quota.limits = { bytesPerDay, burstBytes: burstBytes ?? (bytesPerDay / dayMs) * burstMs }
  }

  /** The quota that is available now, and the most that can accumulate. */
  get balance(): { readonly bytes: number; readonly maxBytes: number } {
    return { bytes: this.quota.balanceBytes(), maxBytes: this.quota.limits.burstBytes }
  }

  /** With the block that the write may cause. */
  costOf({ messages, bytes }: Write): number {
    return messages === 0 ? 0 : bytes + overheadBytes.message * messages + this.#blockBytes
  }

  /** Whether `admit` would succeed now. */
  admits(write: Write): boolean {
    return !this.#isTooLarge(write) && this.quota.waitMs(this.costOf(write)) === 0
  }

  /** Admits a client's operation whole, or refuses it free of charge. */
  admit(write: Write): Admission | QuotaRefusal {
    const costBytes = this.costOf(write)
    const waitMs = this.#isTooLarge(write) ? undefined : this.quota.request(costBytes)
    if (waitMs !== 0) return this.#refusal(costBytes, waitMs)
    this.quota.spend(costBytes)
    let chargedBytes = 0
    return {
      kind: 'admitted',
      charge: (stored, height) => {
        if (stored.messages === 0) return
        const bytes = this.costOf(stored) - (this.#payForBlock(height) ? 0 : this.#blockBytes)
        chargedBytes += bytes
        this.#count(stored.messages, bytes)
      },
      end: () => this.quota.spend(chargedBytes - costBytes),
    }
  }

  /** Charges a peer's batch. */
  charge(write: Write): void {
    this.quota.spend(this.costOf(write))
    this.#count(write.messages, this.costOf(write))
  }

  get #blockBytes(): number {
    return Math.max(overheadBytes.block, overheadBytes.validator * this.#options.validatorCount())
  }

  /** The most that a write may cost, which bounds the debt by a day's quota. */
  get #writeMaxBytes(): number {
    const { bytesPerDay, burstBytes } = this.quota.limits
    return burstBytes + bytesPerDay
  }

  /** A single message cannot be split, so it is admitted whatever debt it leaves. */
  #isTooLarge(write: Write): boolean {
    return write.messages > 1 && this.costOf(write) > this.#writeMaxBytes
  }

  /** Returns false if earlier writes have paid for every block that this one can be in. */
  #payForBlock(height: number): boolean {
    if (this.#paidHeight >= height + blocksAheadMax) return false
    this.#paidHeight = Math.max(this.#paidHeight, height) + 1
    return true
  }

  #count(messages: number, bytes: number): void {
    this.usage.bytes += bytes
    this.usage.messages += messages
    if (this.#terms.bytesPerDay !== undefined) this.#options.onCharge?.()
  }

  /** @param waitMs undefined if the write is too large. */
  #refusal(costBytes: number, waitMs: number | undefined): QuotaRefusal {
    this.usage.refusals['over-quota'] += 1
    const quota = `the quota of ${this.isAnonymous ? 'clients without a token' : `account ${this.name}`}`
    if (waitMs === undefined) {
      const reason = `this write costs ${costBytes} bytes, but ${quota} allows at most ${Math.floor(this.#writeMaxBytes)} at once`
      return { kind: 'refused', code: 'exceeds-quota', reason }
    }
    const retryAfterSeconds = Math.ceil(Math.min(waitMs / 1000, 2 ** 31))
    const reason = `${quota} is used up; it allows this write in ${retryAfterSeconds} s`
    return { kind: 'refused', code: 'over-quota', reason, retryAfterSeconds }
  }
}
