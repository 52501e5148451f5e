// A bounded set with FIFO eviction, for caches such as verified signatures and seen frames.

/** Holds at most `capacity` keys, evicting the oldest. */
export class BoundedSet {
  readonly #capacity: number
  readonly #keys = new Set<string>()
  /** The keys in insertion order. A Set is ordered too, but finding its first key scans past all deleted entries. */
  readonly #ring: string[] = []
  #at = 0

  /** @param capacity a positive integer. */
  constructor(capacity: number) {
    this.#capacity = capacity
  }

  get size(): number {
    return this.#keys.size
  }

  has(key: string): boolean {
    return this.#keys.has(key)
  }

  add(key: string): void {
    if (this.#keys.has(key)) return
    const oldest = this.#ring[this.#at]
    if (oldest !== undefined) this.#keys.delete(oldest)
    this.#keys.add(key)
    this.#ring[this.#at] = key
    this.#at = (this.#at + 1) % this.#capacity
  }
}
