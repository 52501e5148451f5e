// Charges a request body against its client's rate limit. One large body may cost more tokens than the address has,
// which puts it in debt. Many concurrent bodies cannot multiply that debt, however the client interleaves their headers
// and data.
import { isLoopback } from './client-address.ts'
import { ApiError } from './errors.ts'
import { bodyBytesPerToken, type RateLimiter } from './rate-limit.ts'

export class BodyCharge {
  readonly #limiter: RateLimiter | undefined
  readonly #address: string
  readonly #now: () => number
  #chargedBytes = 0

  /** @param limiter undefined if there is no limit. */
  constructor(limiter: RateLimiter | undefined, address: string, now: () => number) {
    this.#limiter = isLoopback(address) ? undefined : limiter
    this.#address = address
    this.#now = now
  }

  /** Charges the body's length, as soon as it is known. @throws ApiError if the address is in debt. */
  begin(sizeBytes: number): void {
    this.#charge(sizeBytes, 0)
  }

  /** Charges for additional work on the body, expressed in bytes.
   *  @throws ApiError if the address's debt, not counting this request's charges, exceeds the burst size. */
  add(sizeBytes: number): void {
    this.#charge(sizeBytes, (this.#limiter?.burst ?? 0) + this.#chargedBytes / bodyBytesPerToken)
  }

  #charge(sizeBytes: number, debtMax: number): void {
    if (this.#limiter === undefined) return
    const nowMs = this.#now()
    const retryAfterSeconds = this.#limiter.secondsOverDebt(this.#address, debtMax, nowMs)
    if (retryAfterSeconds > 0) throw rateLimited(retryAfterSeconds)
    // Carry the remainder, so that small charges add up to tokens.
    this.#limiter.charge(this.#address, (this.#chargedBytes % bodyBytesPerToken) + sizeBytes, nowMs)
    this.#chargedBytes += sizeBytes
  }
}

export function rateLimited(retryAfterSeconds: number): ApiError {
  return new ApiError('rate-limited', 'Too many requests from this address or token.', { retryAfterSeconds })
}
