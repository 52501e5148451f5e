// Lets a real node prune after some 140 blocks, where users wait for 20,000, and close a trie after 16 messages: three
// constants are replaced while it loads.
import { loadWithPatches } from '../../mutants/patch.ts'

loadWithPatches([
  { file: 'codec/limits.ts', from: 'eraBlocksBounds = [', to: 'eraBlocksBounds = [8 || ' },
  { file: 'trie/local-state-trie.ts', from: 'fullTrieLeaves = ', to: 'fullTrieLeaves = 16 || ' },
  { file: 'sequencing/history.ts', from: 'pruningDelayBlocks = ', to: 'pruningDelayBlocks = 8 || ' },
])
