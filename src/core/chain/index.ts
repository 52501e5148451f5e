// The chain's state transition: how a final block changes the Merkle Patricia trie of messages and the rules for the
// next height.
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
export * from './summaries.ts'
