// A cache of values that are expensive to make, bounded by their total size.

interface Entry<Value> {
  readonly value: Value
  readonly sizeBytes: number
  usedMs: number
}

/** A lifetime for values that several readers need at about the same time. Readers at the tip never come back for a block,
 *  and would otherwise fill a cache with thousands, which every full garbage collection has to visit. */
export const brieflyMs = 3_000

/** Evicts the least recently used values. Concurrent requests for one key share the work. */
export class SharedCache<Key, Value> {
  readonly #maxBytes: number
  readonly #bytesOf: (value: Value) => number
  readonly #idleMaxMs: number
  readonly #entries = new Map<Key, Entry<Value>>()
  readonly #underWay = new Map<Key, Promise<Value | undefined>>()
  #sizeBytes = 0

  /** @param maxBytes the newest value is kept even if it exceeds this.
   *  @param idleMaxMs a new value evicts those that have gone unused for longer. */
  constructor(maxBytes: number, bytesOf: (value: Value) => number, idleMaxMs = Number.POSITIVE_INFINITY) {
    this.#idleMaxMs = idleMaxMs
    this.#maxBytes = maxBytes
    this.#bytesOf = bytesOf
  }

  known(key: Key): Value | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined) return undefined
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    entry.usedMs = performance.now()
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
    const usedMs = performance.now()
    this.#sizeBytes += sizeBytes
    for (const [oldest, entry] of this.#entries) {
      if (this.#sizeBytes <= this.#maxBytes && usedMs - entry.usedMs <= this.#idleMaxMs) break
      this.#entries.delete(oldest)
      this.#sizeBytes -= entry.sizeBytes
    }
    this.#entries.set(key, { value, sizeBytes, usedMs })
    return value
  }
}
