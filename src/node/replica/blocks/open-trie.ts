// Opens a store's state trie at its last checkpoint, the last version of the trie that was saved to disk. `loadChain`
// (restart.ts) then replays blocks up to the tip.
import { sha256 } from '../../../core/crypto/native/index.ts'
import { eraStart } from '../../../core/sequencing/index.ts'
import { type ChainStore, provableRoots } from '../../../state/storage/index.ts'
import {
  decodeForestCheckpoint,
  emptyCheckpoint,
  encodeCheckpoint,
  extentOf,
  LocalStateTrie,
  type TrieSettings,
} from '../../../core/trie/index.ts'
import type { Height } from '../../../core/types/index.ts'

/** Rolls a store's trie back to its last complete checkpoint, removing the pages of any unfinished checkpoint. If the
 *  complete checkpoint lacks pages, removes all pages. `loadChain` then rebuilds the trie from all blocks or, on a
 *  chain with eras, from the last era's blocks.
 *  @param onMissing called if pages are missing. */
export async function prepareTrie(store: ChainStore, onMissing: () => void = () => undefined): Promise<void> {
  const checkpoint = store.readTrieCheckpoint()
  const stored = extentOf(checkpoint)
  // A running node rebuilds closed tries one by one.
  const allowsGaps = checkpoint !== undefined && decodeForestCheckpoint(checkpoint) !== undefined
  const range = { first: stored.firstId, next: stored.nextId, allowsGaps }
  if (!(await store.cutTriePages(range))) onMissing()
  const { height, nextId } = extentOf(store.readTrieCheckpoint())
  if (!(await isOfEarlierEra(store, height))) return
  const bytes = encodeCheckpoint(emptyCheckpoint(await lastBeforeEra(store), nextId))
  await store.saveTrie({ pages: [], checkpoint: { bytes, firstPageId: nextId } })
}

/** Whether the checkpoint at `height` is from before the last era, and the trie should be rebuilt from that era's
 *  blocks alone. The blocks between the checkpoint and the era may have been pruned. */
async function isOfEarlierEra(store: ChainStore, height: Height): Promise<boolean> {
  const last = await lastBeforeEra(store)
  if (height >= last) return false
  return last < store.tip.height || (await store.readHeader(height + 1)) === undefined
}

/** Last height before the next block's era; 0 without eras. */
async function lastBeforeEra(store: ChainStore): Promise<Height> {
  const eras = (await store.readSets()).at(-1)?.set ?? store.genesisSet
  return (eraStart(eras, store.tip.height + 1) ?? 1) - 1
}

/** Runs `prepareTrie`, then opens the trie on the calling thread. */
export async function openStateTrie(
  options: TrieSettings & { readonly store: ChainStore },
  onMissing?: () => void,
): Promise<LocalStateTrie> {
  await prepareTrie(options.store, onMissing)
  return openTrie(options)
}

/** Like `openStateTrie`, for a store that has no pages beyond its checkpoint. */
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
