// A bounded memory of keys, for verified signatures and known frames.

/** Keeps at most `capacity` keys. A further one replaces the oldest. */
export class RecentSet {
  readonly #capacity: number
  readonly #keys = new Set<string>()
  /** The keys in the order in which they came. A set knows it too, but finds its first key only behind all deleted ones. */
  readonly #ring: string[] = []
  #at = 0

  /** @param capacity an integer from 1 on. */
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
