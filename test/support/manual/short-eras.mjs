// Lets a real node prune after some 140 blocks, where users wait for 20,000, and close a trie after 16 messages: three
// constants are replaced while it loads.
import { loadWithPatches } from '../../mutants/patch.ts'

const patches = [
  { file: 'core/codec/limits.ts', from: 'eraBlocksBounds = [', to: 'eraBlocksBounds = [8 || ' },
  { file: 'core/trie/local-state-trie.ts', from: 'fullTrieLeaves = ', to: 'fullTrieLeaves = 16 || ' },
  { file: 'core/sequencing/history.ts', from: 'pruningDelayBlocks = ', to: 'pruningDelayBlocks = 8 || ' },
]
loadWithPatches(
  patches,
  patches.map((patch) => ({ ...patch, file: patch.file.replace('core/', '') })),
)
