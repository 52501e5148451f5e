// The public API of the client library.
export type {
  AccountReply,
  AttestationsReply,
  AttestersReply,
  LogMessage,
  LogPage,
  NamespaceList,
  RangeAttestationsReply,
  Usage,
} from '../core/types/index.ts'
export { fromBase64, toBase64 } from '../core/codec/index.ts'
export {
  Client,
  type ClientOptions,
  type FollowOptions,
  maxMessagesPerRequest,
  type SendOptions,
} from './client.ts'
export type { NodeAddress } from './transport/credentials.ts'
export type { Cancellable } from './transport/retries.ts'
export type { WaitOptions } from './writing/wait.ts'
export type { TokenSource } from './transport/rotating-token.ts'
export { ClientError, type ClientErrorCode, isDenied, isPruned } from './transport/errors.ts'
export type { Answer } from './verifying/fetch-proof.ts'
export { type ProvenGroup, verifyGroup } from './verifying/group.ts'
export type {
  NamespaceQuery,
  ReadOptions,
} from './reading/namespace-log.ts'
export type { MessageProofOptions } from './json/paths.ts'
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
} from './json/replies.ts'
export {
  type SenderTrust,
  type SenderVerdict,
  signedLifeBlocks,
  verifySignedMessage,
} from './signing/sender-verdict.ts'
export {
  type ListedSender,
  type ListedVerdict,
  parseSenders,
  senderAt,
  type Senders,
  type SkipReason,
  verifyListedMessage,
} from './signing/senders.ts'
export { NamespaceSequencer, type SequencedBatch, type SequencerOptions } from './sequencer.ts'
export { senderOfKey } from './signing/key-files.ts'
export { type MessageSender, senderOfSeed, signMessage } from './signing/signing.ts'
export type { UsageOptions } from './reading/usage.ts'
export { VerifiedClient, type VerifiedClientOptions } from './verified.ts'
