// The narrow interface between this room and whatever keeps bytes: `LevelStore` on disk, others in tests and in the
// simulator. One suite, test/contract/store.ts, says what both must do.

import type { PageLog } from './pages/page-log.ts'

export type WriteOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array }

/** Keys from `gte` on and before `lt`, as unsigned bytes. */
export interface KeyRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
  /** From the highest key down. */
  readonly reverse?: boolean
  /** Most entries, at least 1. */
  readonly limit?: number
}

export type KeyValueEntry = readonly [key: Uint8Array, value: Uint8Array]

/** Ordered bytes under keys of at least one byte that do not start with 0xff 0xff. Neither side may change keys and values after passing them. Failures
 *  are `StorageError`s. */
export interface KeyValueStore {
  /** Log of the trie's pages, beside the keys. */
  readonly pages: PageLog
  /** The value; undefined if there is none. Synchronous, because the trie walks from node to node. */
  get(key: Uint8Array): Uint8Array | undefined
  /** The values in the order of the keys. */
  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]>
  /** Performs all operations or none, in order (the last one on a key counts). With `sync` the write is durable when it
   *  resolves: neither the end of the process nor a loss of power undoes it. The operations are read once, before the
   *  call returns. */
  write(operations: Iterable<WriteOperation>, options: { readonly sync: boolean }): Promise<void>
  /** Entries in key order, as they were when the iteration began. A large value that has been replaced or deleted since
   *  may appear in its present state. */
  iterate(range: KeyRange): AsyncIterable<KeyValueEntry>
  /** Gives the room of deleted keys back to the system. Absent if a store does so by itself. */
  compact?(range: Pick<KeyRange, 'gte' | 'lt'>): Promise<void>
  /** Closes the store. Later calls fail with `closed`. Closing again does nothing. */
  close(): Promise<void>
}
