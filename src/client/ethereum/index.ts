// `diseq/ethereum`: builds calldata for the Ethereum contracts in contracts/.
export { maxNamespaceBytes, maxRangeBlocks } from '../../core/codec/index.ts'
export { type BytesLike, decodeAttesters, type Height } from './arguments.ts'
export {
  type AttestedBatch,
  type AttestedBlock,
  type AttestedCall,
  type AttestedMessage,
  type AttestedOptions,
  attestedBatch,
  attestedBlock,
  attestedMessage,
} from './attested.ts'
export { type AttesterChanges, attesterChanges } from './attester-changes.ts'
export { attesterList, type CheckedList } from './attester-list.ts'
export { inboxConstructorData } from './inbox.ts'
