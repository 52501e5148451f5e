// Opens a store's trie at its last checkpoint. `loadChain` (restart.ts) brings it to the tip.
import { sha256 } from '../../crypto/native/index.ts'
import { eraStart } from '../../sequencing/index.ts'
import { type ChainStore, provableRoots } from '../../storage/index.ts'
import {
  emptyCheckpoint,
  encodeCheckpoint,
  extentOf,
  LocalStateTrie,
  type TrieSettings,
} from '../../trie/index.ts'
import type { Height } from '../../types/index.ts'

/** Prepares a store's trie, as of its last checkpoint. Removes the pages of an unfinished checkpoint. If pages of the
 *  complete one are missing, removes all of them, and `loadChain` computes the trie from all blocks, or from those of the
 *  last era.
 *  @param onMissing called in that case. */
export async function prepareTrie(store: ChainStore, onMissing: () => void = () => undefined): Promise<void> {
  const stored = extentOf(store.readTrieCheckpoint())
  if (!(await store.cutTriePages({ first: stored.firstId, next: stored.nextId }))) onMissing()
  const { height, nextId } = extentOf(store.readTrieCheckpoint())
  if (!(await isOfEarlierEra(store, height))) return
  const bytes = encodeCheckpoint(emptyCheckpoint(await lastBeforeEra(store), nextId))
  await store.saveTrie({ pages: [], checkpoint: { bytes, firstPageId: nextId } })
}

/** Whether the blocks since the last era began are enough to bring the trie to the tip. Those after `height` may be gone. */
async function isOfEarlierEra(store: ChainStore, height: Height): Promise<boolean> {
  const last = await lastBeforeEra(store)
  if (height >= last) return false
  return last < store.tip.height || (await store.readHeader(height + 1)) === undefined
}

/** Last block before the era of the next one; 0 without eras. */
async function lastBeforeEra(store: ChainStore): Promise<Height> {
  const eras = (await store.readSets()).at(-1)?.set ?? store.genesisSet
  return (eraStart(eras, store.tip.height + 1) ?? 1) - 1
}

/** As `prepareTrie`, and opens the trie in the caller's thread. */
export async function openStateTrie(
  options: TrieSettings & { readonly store: ChainStore },
  onMissing?: () => void,
): Promise<LocalStateTrie> {
  await prepareTrie(options.store, onMissing)
  return openTrie(options)
}

/** As `openStateTrie`, for a store with no pages except those of its checkpoint. */
export function openTrie({
  store,
  ...settings
}: TrieSettings & { readonly store: ChainStore }): LocalStateTrie {
  const checkpoint = store.readTrieCheckpoint()
  return new LocalStateTrie({
    ...settings,
    source: store.triePages,
    hash: sha256,
    checkpoint,
    pastMax: provableRoots,
  })
}
