// Tracks the trie keys of pending messages, for requests that wait for a key. Each batch is hashed once, lazily, on
// the first lookup after it arrives, so the cost between lookups depends only on the batches added and removed.

import { isTrailer } from '../../codec/index.ts'
import { toHex } from '../../crypto/native/index.ts'
import type { Mempool } from '../../mempool/index.ts'
import { type Hasher, keyOf } from '../../trie/index.ts'
import type { Batch, BatchId, Message } from '../../types/index.ts'

/** The maps hold one entry per pending message, so the mempool's limits bound them. */
export class PendingKeys {
  readonly #mempool: Mempool
  readonly #hash: Hasher
  /** Pending batches that have not been hashed yet. */
  readonly #new: Set<BatchId>
  readonly #keysOf = new Map<BatchId, ReadonlySet<string>>()
  /** For each key, the number of batches containing a message with it. */
  readonly #counts = new Map<string, number>()
  /** Nothing announces logged messages, which are in a batch within a fraction of a second. */
  readonly #loggedKeys = new WeakMap<Message, string>()

  /** Afterwards, call `add` and `remove` as batches enter and leave the pool. */
  constructor(mempool: Mempool, hash: Hasher) {
    this.#mempool = mempool
    this.#hash = hash
    this.#new = new Set(mempool.held().keys())
  }

  /** Call when batches entered the pool. */
  add(ids: Iterable<BatchId>): void {
    for (const id of ids) if (!this.#keysOf.has(id)) this.#new.add(id)
  }

  /** Call when batches left the pool. */
  remove(ids: Iterable<BatchId>): void {
    for (const id of ids) {
      this.#new.delete(id)
      for (const key of this.#keysOf.get(id) ?? []) {
        const count = (this.#counts.get(key) ?? 0) - 1
        if (count > 0) this.#counts.set(key, count)
        else this.#counts.delete(key)
      }
      this.#keysOf.delete(id)
    }
  }

  /** Whether a pending message has this 32-byte key. */
  has(key: Uint8Array): boolean {
    for (const id of this.#new) this.#hashBatch(id)
    this.#new.clear()
    const wanted = toHex(key)
    if (this.#counts.has(wanted)) return true
    return this.#mempool.logged.all().some(({ message }) => {
      const logged = this.#loggedKeys.get(message) ?? toHex(keyOf(message.data, this.#hash))
      this.#loggedKeys.set(message, logged)
      return logged === wanted
    })
  }

  #keysIn({ messages }: Batch): ReadonlySet<string> {
    return new Set(
      messages.flatMap((message) => (isTrailer(message) ? [] : toHex(keyOf(message.data, this.#hash)))),
    )
  }

  #hashBatch(id: BatchId): void {
    const batch = this.#mempool.get(id)
    if (batch === undefined) return
    const keys = this.#keysIn(batch)
    this.#keysOf.set(id, keys)
    for (const key of keys) this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1)
  }
}
