// The trie as the chain uses it: it executes candidate blocks, appends the one that becomes final, and finds paths for
// proofs. The same interface serves a trie in the caller's thread (local-state-trie.ts) and one on a thread of its
// own (threads/trie-thread.ts).

import type { Hash } from '../types/index.ts'
import type { TrieTop } from './root.ts'
import type { SearchResult, SearchScope } from './search.ts'
import type { CheckpointRule, TrieWrites } from './stored-trie.ts'

/** By default those of a node. */
export interface TrieSettings {
  /** Memory for pages that the store has too. */
  readonly cachedBytesMax?: number | undefined
  readonly rule?: CheckpointRule | undefined
  /** Part of the protocol, so only tests and simulations set it. */
  readonly fullTrieLeaves?: number | undefined
}

/** What the validator set of a block's height says about its state. */
export interface TrieRules {
  /** The block starts with the empty state (protocol E5). */
  readonly beginsEra?: boolean
  /** The block closes the open trie if that is full (protocol F1). */
  readonly isForest?: boolean
}

/** Result of executing a block on the trie before it. */
export interface ExecutedTrie {
  /** Height of the executed block. */
  readonly height: number
  readonly top: TrieTop
  /** The header's `stateRoot`. */
  readonly stateRoot: Hash
  /** Number by which the trie knows this execution; it is never reused. */
  readonly execution: number
}

export interface StateTrie {
  /** Height of the last appended block. */
  readonly height: number
  /** Root after that block. */
  readonly top: TrieTop
  /** Executes block `base + 1`: adds the data of its messages, given in sequence. The namespace does not matter. Data
   *  that the trie already has changes nothing, so its leaf keeps naming the message that first brought it.
   *  @param base height of the last appended block, or of the one before it, whose pages stay until the next append
   *  (but not over a restart). For any other height the result is undefined. Rejects with `TrieError` if the store
   *  lacks a page. */
  execute(base: number, data: readonly Uint8Array[], rules?: TrieRules): Promise<ExecutedTrie | undefined>
  /** Appends the executed block, which became final, and forgets all other executions of its height. The store has to
   *  have the writes of the append before. Returns undefined and changes nothing if this execution was forgotten; then
   *  it can be executed again. */
  append(executed: ExecutedTrie): Promise<TrieWrites | undefined>
  /** Finds the paths to `key` in the state after block `height`; undefined if that state is no longer kept (protocol
   *  §5) or does not exist yet, or if the scope ends before its era. */
  search(key: Uint8Array, height: number, scope: SearchScope): Promise<SearchResult | undefined>
  /** Call last; no other call may follow. */
  close(): Promise<void>
}

/** Most executions kept for a height, because each may take megabytes; then the oldest goes. The leader of a view can
 *  propose any block to execute, valid or not, and a height has no limit on views. */
export const executionsMax = 16
