// A cache of values that are expensive to make, bounded by their total size.

/** Evicts the least recently used values. Concurrent requests for one key share the work. */
export class SharedCache<Key, Value> {
  readonly #maxBytes: number
  readonly #bytesOf: (value: Value) => number
  readonly #entries = new Map<Key, { readonly value: Value; readonly sizeBytes: number }>()
  readonly #underWay = new Map<Key, Promise<Value | undefined>>()
  #sizeBytes = 0

  /** @param maxBytes the newest value is kept even if it exceeds this. */
  constructor(maxBytes: number, bytesOf: (value: Value) => number) {
    this.#maxBytes = maxBytes
    this.#bytesOf = bytesOf
  }

  known(key: Key): Value | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined) return undefined
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    return entry.value
  }

  /** Neither undefined nor a failure is cached or shared, because the caller whose `make` failed may just have left. */
  async of(key: Key, make: () => Promise<Value | undefined>): Promise<Value | undefined> {
    for (let other = this.#underWay.get(key); other !== undefined; other = this.#underWay.get(key))
      await other.catch(() => undefined)
    const known = this.known(key)
    if (known !== undefined) return known
    const own = make()
      .then((value) => (value === undefined ? undefined : this.keep(key, value)))
      .finally(() => this.#underWay.delete(key))
    this.#underWay.set(key, own)
    return own
  }

  /** Adds a value whose key is not in the cache. */
  keep(key: Key, value: Value): Value {
    const sizeBytes = this.#bytesOf(value)
    this.#sizeBytes += sizeBytes
    for (const [oldest, entry] of this.#entries) {
      if (this.#sizeBytes <= this.#maxBytes) break
      this.#entries.delete(oldest)
      this.#sizeBytes -= entry.sizeBytes
    }
    this.#entries.set(key, { value, sizeBytes })
    return value
  }
}
