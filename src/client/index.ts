// The public API of the client library.
export type { AttestationsReply, AttestersReply, RangeAttestationsReply } from './attestations.ts'
export { fromBase64, toBase64 } from '../codec/index.ts'
export {
  Client,
  type ClientOptions,
  type FollowOptions,
  maxMessagesPerRequest,
  type SendOptions,
} from './client.ts'
export type { NodeAddress } from './credentials.ts'
export type { TokenSource } from './rotating-token.ts'
export { ClientError, type ClientErrorCode, isDenied, isPruned } from './errors.ts'
export type { Answer } from './fetch-proof.ts'
export { type ProvenGroup, verifyGroup } from './group.ts'
export type { LogMessage, LogPage, NamespaceList, NamespaceQuery, ReadOptions } from './namespace-log.ts'
export type { MessageProofOptions } from './paths.ts'
export type {
  BlockHeader,
  BlockMessage,
  BlockReply,
  FollowedBlock,
  MessageState,
  NodeStatus,
  OutgoingMessage,
  PoolReply,
  SigningStatus,
  ValidatorReply,
  ValidatorsReply,
} from './replies.ts'
export {
  type SenderTrust,
  type SenderVerdict,
  signedLifeBlocks,
  verifySignedMessage,
} from './sender-verdict.ts'
export {
  type ListedSender,
  type ListedVerdict,
  parseSenders,
  senderAt,
  type Senders,
  type SkipReason,
  verifyListedMessage,
} from './senders.ts'
export { NamespaceSequencer, type SequencedBatch, type SequencerOptions } from './sequencer.ts'
export { type MessageSender, senderOfSeed, signMessage } from './signing.ts'
export type { AccountReply, Usage, UsageOptions } from './usage.ts'
export { VerifiedClient, type VerifiedClientOptions } from './verified.ts'
