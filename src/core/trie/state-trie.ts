// The state trie's interface to the chain: executes candidate blocks, appends the one that becomes final, and finds
// paths for proofs. Implemented on the caller's thread (local-state-trie.ts) and on a worker thread
// (node/threads/trie-thread.ts).

import type { Hash } from '../types/index.ts'
import type { Pace } from '../../util/steps.ts'
import type { TrieFailure } from './errors.ts'
import type { TrieTop } from './root.ts'
import type { SearchResult, SearchScope } from './search.ts'
import type { CheckpointRule, TrieWrites } from './stored-trie.ts'

/** Each setting defaults to a node's production value. */
export interface TrieSettings {
  /** Memory limit for clean pages. */
  readonly cachedBytesMax?: number | undefined
  readonly rule?: CheckpointRule | undefined
  /** Part of the protocol, so only tests and simulations set it. */
  readonly fullTrieLeaves?: number | undefined
}

/** State rules for a block, determined by the validator set at its height. */
export interface TrieRules {
  /** The block starts with the empty state (protocol E5). */
  readonly beginsEra?: boolean
  /** The block closes the open trie if that is full (protocol F1). */
  readonly isForest?: boolean
}

/** Result of executing a block on the preceding trie. */
export interface ExecutedTrie {
  /** Height of the executed block. */
  readonly height: number
  readonly top: TrieTop
  /** The header's `stateRoot`. */
  readonly stateRoot: Hash
  /** Identifies this execution to the trie; never reused. */
  readonly execution: number
}

export interface StateTrie {
  /** Height of the last appended block. */
  readonly height: number
  /** Root after that block. */
  readonly top: TrieTop
  /** Executes block `base + 1`: adds its messages' data, given in block order. Namespaces are ignored. Data that is
   *  already in the trie changes nothing, so its leaf still refers to the message that first added it. Rejects with
   *  `TrieError` if a page is missing from the store.
   *  @param base height of the last appended block, or of its predecessor, whose pages are kept until the next append
   *  (but not across a restart). For any other height, resolves to undefined.
   *  @param pace for the hashing, if that runs on the caller's thread. */
  execute(
    base: number,
    data: readonly Uint8Array[],
    rules?: TrieRules,
    pace?: Pace,
  ): Promise<ExecutedTrie | undefined>
  /** Appends an executed block that has become final, and discards all other executions at its height. The previous
   *  append's writes must already be in the store. Returns undefined and changes nothing if this execution was evicted;
   *  the block can then be executed again. */
  append(executed: ExecutedTrie): Promise<TrieWrites | undefined>
  /** Finds the paths to `key` in the state after block `height`; undefined if that state is no longer kept (protocol
   *  §5) or does not exist yet, or if the scope ends before its era. */
  search(key: Uint8Array, height: number, scope: SearchScope): Promise<SearchResult | undefined>
  /** Call last; no other call may follow. */
  close(): Promise<void>
}

/** Finds and repairs damage to the stored pages. `scrub` and `rewrite` need the last append's writes in the store. */
export interface RepairableTrie extends StateTrie {
  /** Reads the next few pages. @param from where a pass begins: 0, or a number that an interrupted one returned.
   *  @returns the first height of a closed trie before it is read; `done` after the last page, and then starts over. */
  scrub(from: number): Promise<TrieFailure | 'done' | number | undefined>
  /** Adds a block to a new copy of its closed trie. Call it for each of the trie's blocks in order, then `rewrite`.
   *  @returns false if the trie is too large for memory, or the blocks do not produce its root. */
  rebuild(height: number, data: readonly Uint8Array[]): Promise<boolean>
  /** Returns the writes that replace the rebuilt trie, if any, and the open one. They must be in the store before the
   *  next append. Undefined if no trie has been closed. */
  rewrite(): Promise<TrieWrites | undefined>
}

/** Maximum executions kept per height; beyond that the oldest is evicted. Each may take megabytes, any view's leader
 *  can propose a block to execute, valid or not, and a height can have any number of views. */
export const executionsMax = 16
