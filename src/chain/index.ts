// Effects of a final block: on the trie, and on the rules of the next height.
export {
  advance,
  type ChainState,
  type ChainStep,
  convictedBy,
  genesisState,
  restoreState,
  restoreWindowBlocks,
  trieRulesAt,
} from './state.ts'
