// The key-value store interface, implemented by `LevelStore` on disk and by other stores in tests and the simulator.
// The contract suite in test/contract/store.ts applies to every implementation.

import type { PageLog } from './pages/page-log.ts'

export type WriteOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array }

/** Keys in [`gte`, `lt`), compared as unsigned bytes. */
export interface KeyRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
  /** Iterate in descending key order. */
  readonly reverse?: boolean
  /** Maximum number of entries, at least 1. */
  readonly limit?: number
}

export type KeyValueEntry = readonly [key: Uint8Array, value: Uint8Array]

/** An ordered byte store. Keys are non-empty and must not start with 0xff 0xff. Neither the caller nor the store may
 *  modify a key or value that has been passed between them. Failures are `StorageError`s. */
export interface KeyValueStore {
  /** The log of the Merkle Patricia trie's pages, stored alongside the keys. */
  readonly pages: PageLog
  /** The value, or undefined if absent. Synchronous, because trie traversal reads one node after another. */
  get(key: Uint8Array): Uint8Array | undefined
  /** The values in the order of the keys. */
  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]>
  /** Applies the operations atomically and in order (the last one on a key wins). `operations` is iterated once,
   *  before the call returns. With `sync`, the write survives a power loss once it resolves. Without, a power loss may
   *  drop it and keep any later write, even a synced one, because LevelDB starts a new log without syncing the old one.
   *  So no other write may depend on an unsynced one. */
  write(operations: Iterable<WriteOperation>, options: { readonly sync: boolean }): Promise<void>
  /** Iterates in key order over a snapshot taken at the start. A large value that has since been replaced or deleted
   *  may appear in its current state. */
  iterate(range: KeyRange): AsyncIterable<KeyValueEntry>
  /** Reclaims the disk space of deleted keys. Absent if the store does so automatically. */
  compact?(range: Pick<KeyRange, 'gte' | 'lt'>): Promise<void>
  /** Closes the store. Later calls fail with `closed`. Idempotent. */
  close(): Promise<void>
}
