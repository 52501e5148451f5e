// A token bucket, for rate limits. Time is passed in, so it reads no clock.

/** Starts full and refills steadily up to its capacity. */
export class TokenBucket {
  readonly #perSecond: number
  readonly #capacity: number
  #tokens: number
  #refilledMs: number

  constructor({ perSecond, capacity }: { perSecond: number; capacity: number }, nowMs: number) {
    this.#perSecond = perSecond
    this.#capacity = capacity
    this.#tokens = capacity
    this.#refilledMs = nowMs
  }

  /** The tokens available now; negative while in debt. */
  balance(nowMs: number): number {
    const earned = (Math.max(0, nowMs - this.#refilledMs) * this.#perSecond) / 1000
    this.#tokens = Math.min(this.#capacity, this.#tokens + earned)
    this.#refilledMs = nowMs
    return this.#tokens
  }

  /** Takes the tokens if all of them are available, and returns whether it did. */
  take(tokens: number, nowMs: number): boolean {
    if (this.balance(nowMs) < tokens) return false
    this.#tokens -= tokens
    return true
  }

  /** Takes the tokens, going into debt if necessary. */
  charge(tokens: number, nowMs: number): void {
    this.#tokens = this.balance(nowMs) - tokens
  }
}
