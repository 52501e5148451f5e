// A map with a size limit, for caches and for everything that a peer or client can grow.

/** Holds at most `capacity` entries and evicts the one that was set longest ago. Read it with `get` for FIFO eviction,
 *  or with `touch` for LRU eviction. */
export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #capacity: number
  readonly #onEvict: ((value: Value, key: Key) => void) | undefined

  /** @param capacity a positive integer; anything else throws RangeError.
   *  @param onEvict called after an entry was evicted, but not for one that is deleted or replaced. */
  constructor(capacity: number, onEvict?: (value: Value, key: Key) => void) {
    super()
    if (!Number.isSafeInteger(capacity) || capacity < 1)
      throw new RangeError('capacity must be a positive integer')
    this.#capacity = capacity
    this.#onEvict = onEvict
  }

  /** Like `get`, and makes the entry the newest. */
  touch(key: Key): Value | undefined {
    const value = this.get(key)
    if (value !== undefined) this.set(key, value)
    return value
  }

  /** Makes the entry the newest, even if its key was present. */
  override set(key: Key, value: Value): this {
    this.delete(key)
    super.set(key, value)
    if (this.size <= this.#capacity) return this
    for (const [oldest, evicted] of this) {
      this.delete(oldest)
      this.#onEvict?.(evicted, oldest)
      break
    }
    return this
  }
}
