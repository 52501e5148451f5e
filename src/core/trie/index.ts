// The Merkle trie of message data, as used by a node. Browsers and clients import only ./verify.ts.

export { auditTrie } from './audit.ts'
export {
  type Checkpoint,
  decodeCheckpoint,
  decodeForestCheckpoint,
  emptyCheckpoint,
  encodeCheckpoint,
  extentOf,
} from './checkpoint.ts'
export {
  bitOf,
  encodeBranch,
  encodeLeaf,
  encodeRoot,
  HASH_BYTES,
  KEY_BITS,
  keyOf,
  leafOf,
  type TrieLeaf,
} from './encoding.ts'
export { TrieError, type TrieFailure } from './errors.ts'
export { type Inserted, insertGroup } from './insert.ts'
export { LeafGroup, type NewLeaf } from './leaf-group.ts'
export { LocalStateTrie } from './local-state-trie.ts'
export { TriePages, type TriePagesOptions } from './pages.ts'
export type * from './ports.ts'
export { nextPageId, PAGE_LENGTH_BYTES, PAGE_CAPACITY_BYTES, pagesOf } from './ports.ts'
export {
  absenceOf,
  inclusionOf,
  isThere,
  type LeafNode,
  pathTo,
  type TriePath,
} from './prove.ts'
export {
  EMPTY_STATE_ROOT,
  EMPTY_TRIE,
  rootToJson,
  stateRootOf,
  type TrieRoot,
  type TrieTop,
  topOf,
} from './root.ts'
export type { SearchResult, SearchScope } from './search.ts'
export {
  type ExecutedTrie,
  executionsMax,
  type RepairableTrie,
  type StateTrie,
  type TrieRules,
  type TrieSettings,
} from './state-trie.ts'
export {
  type CheckpointRule,
  defaultCheckpointRule,
  type NewCheckpoint,
  StoredTrie,
  type StoredTrieWrites,
  type TrieStep,
  type TrieWrites,
} from './stored-trie.ts'
export * from './verify.ts'
