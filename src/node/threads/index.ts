// Worker threads: one for the trie, and one for pre-verifying blocks during block sync.
export { openTrieThread, wantsTrieThread } from './trie-thread.ts'
export { verifyAhead } from './verify-ahead.ts'
export { VerifyingThread } from './verifying-thread.ts'
