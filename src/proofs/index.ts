// `diseq/verify`: verifies proofs in Node and browsers, with nothing but a genesis file.
export { trustedBlockOf } from './anchor.ts'
export { trustOfProof } from './carried-sets.ts'
export type { ProvenEvidence } from './evidence.ts'
export type { FinalBlockHeader, ProvenFinality, RangeClaim } from './final-header.ts'
export type { ProvenHeader } from './header.ts'
export { type ProvenMessage, verifyFinality } from './finality.ts'
export * from './formats.ts'
export { type ProvenFork, type ProvenHeaders, verifyFork, verifyHeaders } from './headers.ts'
export {
  type NamespaceBlock,
  type NamespaceMessage,
  type ProvenNamespace,
  verifyNamespace,
} from './namespace.ts'
export { isOutgrown } from './old-keys.ts'
export { encodeReceiptBody, type ProvenReceipt, type ReceiptBody, verifyReceipt } from './receipt.ts'
export type { Refusal, Refused, Verdict } from './refusals.ts'
export { checkpointAt, type ProvenSets, trustCheckpoint, verifySets } from './sets.ts'
export { asSpans, type ProvenSpans, type SpanBlock, verifySpans } from './spans.ts'
export { dataKey, type ProvenKey, type ProvenKeyInRange, verifyTrie, verifyTrieRange } from './trie.ts'
export {
  genesisBlock,
  type Trust,
  type TrustedBlock,
  type TrustedSet,
  type TrustOptions,
  trustGenesis,
} from './trust.ts'
export { type Proven, verifyProof } from './verify.ts'
