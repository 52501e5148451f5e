// Rate limiter: one token bucket per client address. Time is passed in, so it reads no clock.
import { isIPv6 } from 'node:net'
import { BoundedMap } from '../../util/bounded-map.ts'
import { TokenBucket } from '../../util/token-bucket.ts'
import type { RateLimit } from './options.ts'

/** Maximum number of buckets. Beyond it, the least recently used bucket is evicted. */
const maxAddresses = 20_000
/** Body bytes that cost as much as one request. */
export const bodyBytesPerToken = 16 * 1024

export class RateLimiter {
  readonly #limit: RateLimit
  readonly #buckets = new BoundedMap<string, TokenBucket>(maxAddresses)
  /** The most recently used. A request consults its bucket several times, and moving it in the map is what costs. */
  #latest: { readonly address: string; readonly bucket: TokenBucket } | undefined

  constructor(limit: RateLimit) {
    this.#limit = limit
  }

  get burst(): number {
    return this.#limit.burst
  }

  /** Takes a token from the address's bucket. Returns 0, or the seconds until a token is available. */
  take(address: string, nowMs: number): number {
    const bucket = this.#bucketOf(address, nowMs)
    return bucket.take(1, nowMs) ? 0 : this.#secondsUntilToken(bucket.balance(nowMs))
  }

  /** Returns 0 if the address owes at most `debtMax` tokens, otherwise the seconds until its next token. */
  secondsOverDebt(address: string, debtMax: number, nowMs: number): number {
    const balance = this.#bucketOf(address, nowMs).balance(nowMs)
    return balance >= -debtMax ? 0 : this.#secondsUntilToken(balance)
  }

  /** Charges for bytes of a body. The address may go into debt. */
  charge(address: string, bodyBytes: number, nowMs: number): void {
    const tokens = Math.floor(bodyBytes / bodyBytesPerToken)
    if (tokens > 0) this.#bucketOf(address, nowMs).charge(tokens, nowMs)
  }

  /** Returns most of the token that a write has taken, if the write was small. */
  refundWrite(address: string, costBytes: number, nowMs: number): void {
    const { requestsPerSecond, smallWritesPerSecond = requestsPerSecond } = this.#limit
    const tokens = Math.max(requestsPerSecond / smallWritesPerSecond, costBytes / bodyBytesPerToken)
    // A client that is exempt has no bucket.
    if (tokens < 1) this.#buckets.get(subscriberOf(address))?.charge(tokens - 1, nowMs)
  }

  #secondsUntilToken(balance: number): number {
    return Math.max(1, Math.ceil((1 - balance) / this.#limit.requestsPerSecond))
  }

  #bucketOf(address: string, nowMs: number): TokenBucket {
    if (this.#latest?.address === address) return this.#latest.bucket
    const { requestsPerSecond: perSecond, burst: capacity } = this.#limit
    const client = subscriberOf(address)
    const bucket = this.#buckets.get(client) ?? new TokenBucket({ perSecond, capacity }, nowMs)
    this.#buckets.set(client, bucket)
    this.#latest = { address, bucket }
    return bucket
  }
}

/** The bucket key for an address. For IPv6 it is the /64 prefix, which belongs to a single subscriber. */
export function subscriberOf(address: string): string {
  if (!isIPv6(address)) return address
  if (address.startsWith('::ffff:') && address.includes('.')) return address.slice('::ffff:'.length)
  const [head = '', tail] = address.toLowerCase().split('::')
  const left = head === '' ? [] : head.split(':')
  const right = tail === undefined || tail === '' ? [] : tail.split(':')
  const zeros = tail === undefined ? 0 : 8 - left.length - right.length
  return [...left, ...Array(Math.max(0, zeros)).fill('0'), ...right]
    .slice(0, 4)
    .map((part) => part.replace(/^0+(?=.)/, ''))
    .join(':')
}
