// The message protocol between the main thread (trie-thread.ts) and the trie worker (trie-worker.ts).
import type { StorageCode } from '../../state/storage/errors.ts'
import type {
  ExecutedTrie,
  NewCheckpoint,
  PagePiece,
  SearchResult,
  SearchScope,
  TrieFailure,
  TrieRules,
  TrieSettings,
  TrieTop,
} from '../../core/trie/index.ts'

/** The worker's initial data, read from the store after `prepareTrie`. */
export interface TrieThreadData extends TrieSettings {
  readonly role: typeof trieThreadRole
  /** Directory of the page files. */
  readonly directory: string
  readonly checkpoint: Uint8Array | undefined
  readonly pastMax: number
}

/** Passed in `workerData`, so that trie-worker.ts knows that it is running as the worker. */
export const trieThreadRole = 'diseq-trie'

/** The worker's first message, sent once it has opened the trie. If it cannot, it sends a `failure` instead. */
export interface Opened {
  readonly height: number
  readonly top: TrieTop
}

/** Result of `append` or `rewrite`. The pages follow in pieces. */
export interface Appended {
  readonly top: TrieTop
  readonly checkpoint: NewCheckpoint | undefined
  /** The first piece, if there is one. */
  readonly piece: PagePiece | undefined
}

/** All calls by name, with their arguments and results. */
export interface TrieCalls {
  execute(base: number, data: PackedData, rules: TrieRules): ExecutedTrie | undefined
  append(executed: ExecutedTrie): Appended | undefined
  /** The next piece of the last `append` or `rewrite`; undefined after the last. */
  nextPiece(): PagePiece | undefined
  search(key: Uint8Array, height: number, scope: SearchScope): SearchResult | undefined
  scrub(from: number): TrieFailure | 'done' | number | undefined
  rebuild(height: number, data: PackedData): boolean
  rewrite(): Appended | undefined
}

export type CallName = keyof TrieCalls

export interface Call<K extends CallName = CallName> {
  readonly id: number
  readonly name: K
  readonly args: Parameters<TrieCalls[K]>
}

export type Answer =
  | { readonly id: number; readonly value: ReturnType<TrieCalls[CallName]> }
  | { readonly id: number; readonly failure: Failure }

/** A serializable error that preserves its class and code across threads. */
export type Failure =
  | { readonly kind: 'trie'; readonly failure: TrieFailure }
  | { readonly kind: 'read'; readonly path: string; readonly cause: SystemError }
  | { readonly kind: 'storage'; readonly code: StorageCode; readonly message: string }
  | { readonly kind: 'other'; readonly message: string; readonly stack: string | undefined }

interface SystemError {
  readonly message: string
  readonly code: string | undefined
  readonly errno: number | undefined
}

/** The data of many messages in one buffer, which is transferred to the other thread without copying. */
interface PackedData {
  readonly bytes: Uint8Array<ArrayBuffer>
  /** End offset of each message's data. */
  readonly ends: Uint32Array<ArrayBuffer>
}

/** Copies the data. At most 4 GiB, which no block reaches. */
export function pack(data: readonly Uint8Array[]): PackedData {
  const ends = new Uint32Array(data.length)
  let size = 0
  for (const [at, { length }] of data.entries()) {
    size += length
    ends[at] = size
  }
  const bytes = new Uint8Array(size)
  for (const [at, each] of data.entries()) bytes.set(each, (ends[at] ?? 0) - each.length)
  return { bytes, ends }
}

/** Returns views of the data. */
export function unpack({ bytes, ends }: PackedData): Uint8Array[] {
  return Array.from(ends, (end, at) => bytes.subarray(at === 0 ? 0 : ends[at - 1], end))
}
