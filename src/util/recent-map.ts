// An LRU cache. native/ed25519.ts and portable/ed25519.ts use it for decoded keys.

/** A map of at most `capacity` entries that evicts the least recently used. */
export class RecentMap<Key, Value extends object> {
  readonly #capacity: number
  /** Least recently used first: a Map iterates in insertion order, and each use re-inserts the entry. */
  readonly #entries = new Map<Key, Value>()

  /** @param capacity a positive integer; anything else throws RangeError. */
  constructor(capacity: number) {
    if (!Number.isSafeInteger(capacity) || capacity < 1)
      throw new RangeError('capacity must be a positive integer')
    this.#capacity = capacity
  }

  get size(): number {
    return this.#entries.size
  }

  get(key: Key): Value | undefined {
    const value = this.#entries.get(key)
    if (value === undefined) return undefined
    this.#entries.delete(key)
    this.#entries.set(key, value)
    return value
  }

  set(key: Key, value: Value): void {
    this.#entries.delete(key)
    this.#entries.set(key, value)
    if (this.#entries.size <= this.#capacity) return
    for (const oldest of this.#entries.keys()) {
      this.#entries.delete(oldest)
      return
    }
  }
}
