// An account's balance: a token bucket in bytes. A write starts once the balance covers its cost, or is full, and is then
// charged whole. While a write waits, half of the refill is saved for it, so that smaller writes cannot starve it.

interface QuotaLimits {
  /** 0: closed. Infinity: unlimited. */
  readonly bytesPerDay: number
  readonly burstBytes: number
}

/** What must survive a restart. */
export interface QuotaState extends QuotaLimits {
  /** Charges that have not been refilled yet. Those beyond the burst are a debt. */
  readonly spentBytes: number
}

/** A waiting write. Its client may be retrying or gone, so the claim expires unless it is renewed. */
interface Claim {
  readonly neededBytes: number
  readonly untilMs: number
  /** The part of the balance that smaller writes may not spend. */
  savedBytes: number
}

export const dayMs = 86_400_000
/** How long after the time that it was given a client may still come back for its savings. */
const claimGraceMs = 10_000

export class Quota {
  readonly #now: () => number
  /** The last ones that were not closed. */
  #limits: QuotaLimits = { bytesPerDay: Infinity, burstBytes: Infinity }
  /** A closed quota keeps its balance for the day when it is opened again. */
  #isClosed = false
  #spentBytes = 0
  #refilledMs = 0
  /** The largest of each size class, which bounds their number. */
  readonly #claims = new Map<number, Claim>()

  /** @param now a monotonic clock, in milliseconds. */
  constructor(now: () => number) {
    this.#now = now
  }

  get limits(): QuotaLimits {
    return this.#limits
  }

  /** What was spent stays spent, but a lower quota neither turns it into a debt nor prolongs a debt. */
  set limits(limits: QuotaLimits) {
    const debtBytes = Math.max(0, -this.balanceBytes())
    const old = this.#limits
    this.#isClosed = limits.bytesPerDay === 0
    if (this.#isClosed || (limits.bytesPerDay === old.bytesPerDay && limits.burstBytes === old.burstBytes))
      return
    const scale = limits.bytesPerDay < old.bytesPerDay ? limits.bytesPerDay / old.bytesPerDay : 1
    this.#limits = limits
    this.#spentBytes = Math.min(this.#spentBytes, limits.burstBytes + debtBytes * scale)
    this.#claims.clear()
  }

  state(): QuotaState {
    this.#refill()
    return { ...this.#limits, spentBytes: this.#spentBytes }
  }

  /** Continues from an earlier run's state, under the present limits. */
  restore({ spentBytes, ...limits }: QuotaState, elapsedMs: number): void {
    this.#refill()
    const present = this.#isClosed ? { ...this.#limits, bytesPerDay: 0 } : this.#limits
    this.#limits = limits
    this.#spentBytes = Math.max(0, spentBytes - (limits.bytesPerDay / dayMs) * elapsedMs)
    this.limits = present
  }

  /** Negative after a write that was larger than the burst. */
  balanceBytes(): number {
    this.#refill()
    return this.#limits.burstBytes - this.#spentBytes
  }

  /** Time until a write may start, if nothing else is written; 0 if it may now. */
  waitMs(costBytes: number): number {
    if (costBytes === 0) return 0
    if (this.#isClosed) return Infinity
    const balanceBytes = this.balanceBytes()
    const neededBytes = this.#neededFor(costBytes)
    const larger = [...this.#claims.values()].filter((claim) => claim.neededBytes > neededBytes)
    const savedBytes = larger.reduce((sum, claim) => sum + claim.savedBytes, 0)
    const lackingBytes = Math.max(0, neededBytes + savedBytes - Math.max(0, balanceBytes))
    const refillBytes = Math.max(0, -balanceBytes) + lackingBytes * (larger.length === 0 ? 1 : 2)
    return refillBytes / (this.#limits.bytesPerDay / dayMs)
  }

  /** Like `waitMs`, for a write that then starts, or else will be tried again. */
  request(costBytes: number): number {
    const waitMs = this.waitMs(costBytes)
    if (costBytes === 0 || waitMs === Infinity) return waitMs
    const neededBytes = this.#neededFor(costBytes)
    const sizeClass = Math.ceil(Math.log2(neededBytes))
    const { savedBytes = 0, neededBytes: claimedBytes = 0 } = this.#claims.get(sizeClass) ?? {}
    if (neededBytes < claimedBytes) return waitMs
    if (waitMs === 0) this.#claims.delete(sizeClass)
    else
      this.#claims.set(sizeClass, { neededBytes, savedBytes, untilMs: this.#now() + waitMs + claimGraceMs })
    return waitMs
  }

  /** @param bytes negative for a refund. */
  spend(bytes: number): void {
    this.#refill()
    this.#spentBytes = Math.max(0, this.#spentBytes + bytes)
  }

  #neededFor(costBytes: number): number {
    return Math.min(costBytes, this.#limits.burstBytes)
  }

  #refill(): void {
    const { bytesPerDay, burstBytes } = this.#limits
    const nowMs = this.#now()
    const elapsedMs = this.#isClosed ? 0 : nowMs - this.#refilledMs
    const creditOf = () => Math.max(0, burstBytes - this.#spentBytes)
    const creditBefore = creditOf()
    const earnedBytes = bytesPerDay === Infinity ? Infinity : (bytesPerDay / dayMs) * elapsedMs
    this.#spentBytes = Math.max(0, this.#spentBytes - earnedBytes)
    this.#refilledMs = nowMs
    for (const [sizeClass, { untilMs }] of this.#claims) if (untilMs < nowMs) this.#claims.delete(sizeClass)
    // Only what remains after the debt is shared, so that large writes do not starve small ones either.
    const shareBytes = (creditOf() - creditBefore) / 2 / this.#claims.size
    for (const claim of this.#claims.values())
      claim.savedBytes = Math.min(claim.savedBytes + shareBytes, claim.neededBytes, creditOf())
  }
}
