// The ports through which the HTTP API accesses the node: read-only views, and submission of messages and validator
// statements. The node implements them; tests use a fake. Callers must not mutate returned values, and no function may
// throw on bad client input: it returns a reason instead. A read that takes a `Pace` works in short steps, and sizes
// its page by it.

import type { Admission, Caller, Denial, QuotaRefusal } from '../../state/accounts/index.ts'
import type {
  Attestation,
  BindingsAndLists,
  NamespaceRange,
  RangeQuery,
  SignedList,
} from '../../core/codec/index.ts'
import type { Selection } from '../../proofs/selection.ts'
import type {
  AttestedJson,
  BatchId,
  Block,
  BlockId,
  Evidence,
  FaultModel,
  Finalization,
  Height,
  Message,
  MessageId,
  NamespaceList,
  PeerId,
  PoolCommitment,
  PoolReply,
  ProtocolLimits,
  PublicKey,
  SequencedMessage,
  TimeMs,
  Usage,
  Validator,
  ValidatorIndex,
  ValidatorSet,
  ValidatorsReply,
  View,
  Vote,
} from '../../core/types/index.ts'
import type { Pace } from '../../util/steps.ts'
import type { AccessView } from './access-view.ts'
import type {
  ChangeRequestsView,
  DelaysView,
  HeightSummary,
  LogLevel,
  NotReadyCode,
  OperatorView,
  PeerView,
  ProgressView,
  Readiness,
  SigningView,
  StatusView,
} from './node-views.ts'

export * from './node-views.ts'

export type SubmitRefusalCode =
  | 'pool-full'
  | 'too-large'
  | 'invalid-namespace'
  | 'reserved-namespace-invalid'
  | 'expired'
  | 'pruned'
  | 'not-a-group'
  | 'not-ready'
  | 'no-validator'
  | Denial['code']
  | QuotaRefusal['code']

export interface SubmitRefusal {
  readonly kind: 'refused'
  readonly code: SubmitRefusalCode
  /** A one-sentence message for the client. */
  readonly reason: string
  /** For `no-validator`: set if the cause is that the node is not ready. */
  readonly reasonCode?: NotReadyCode
  /** Index of the refused message, if the reason concerns a specific one. */
  readonly index?: number
  /** For `pool-full` and `over-quota`: suggested retry delay in whole seconds, at least 1. */
  readonly retryAfterSeconds?: number
  /** For `pool-full`: indexes of new messages that were stored before the pool filled up. They will be sequenced. */
  readonly stored?: readonly number[]
  /** For a resend that is too old: the lowest `since` that the node accepts. */
  readonly minSince?: number
  /** For a message that expires too far ahead: the limit on its lifetime. */
  readonly lifetimeBlocks?: number
}

export interface Accepted {
  readonly kind: 'accepted'
  readonly ids: readonly MessageId[]
  /** Indexes of messages that duplicate an earlier one in this request or were already known. Absent if there are
   *  none. */
  readonly duplicates?: readonly number[]
}

export type Submission = Accepted | SubmitRefusal

/** State of a message. `unknown`: this node never saw it. */
export type MessageState =
  | { readonly state: 'pending' | 'unknown' }
  | { readonly state: 'final'; readonly height: Height; readonly index: number }
  | { readonly state: 'expired' | 'refused'; readonly reason?: string }

/** Emitted once per final block, in height order, after the block is durable. */
export interface FinalBlockEvent {
  readonly height: Height
  /** Ids of the block's messages, in order. */
  readonly messageIds: readonly MessageId[]
  /** Messages accepted by this node that can no longer be included in the chain. */
  readonly dropped: readonly {
    readonly id: MessageId
    readonly state: 'expired' | 'refused'
    readonly reason?: string
  }[]
}

export interface Submitter {
  /** The client's address or the key of its token, for its share of the backlog. */
  readonly address: string
  /** By default a client without a token. */
  readonly caller?: Caller | undefined
  /** For a step of an operation that the caller's account has admitted as a whole. */
  readonly admission?: Admission | undefined
  /** No earlier block contains the messages (protocol CL8). */
  readonly since?: Height | undefined
}

/** Submits client messages and reports their states. */
export interface SubmissionPort {
  /** Submits all messages or none. Resolves to `accepted`, with ids in input order, once all are durable on this node's
   *  disk. Idempotent: a known message is accepted again with the same id.
   *  `isGroup`: the messages are included adjacently in one block, or not at all. */
  submitMessages(
    messages: readonly Message[],
    context: Submitter & { readonly isGroup?: boolean },
  ): Promise<Submission>
  /** Returns one state per id, in the same order. */
  messageStates(ids: readonly MessageId[]): Promise<readonly MessageState[]>
  /** False if the node may be too far behind to report these states (protocol CL7). */
  vouchesFor?(ids: readonly MessageId[], states: readonly MessageState[]): boolean
  /** Whether the node knew, within the last second, that the chain is not far ahead of it. */
  isNearTip?(): boolean
  /** Subscribes to final blocks and returns the unsubscribe function. Once `listener` is called, `messageStates`
   *  reflects the block. */
  onFinalBlock(listener: (event: FinalBlockEvent) => void): () => void
}

export type BlockView =
  | { readonly kind: 'genesis'; readonly id: BlockId; readonly time: TimeMs }
  | {
      readonly kind: 'final'
      readonly block: Block
      /** In block order. */
      readonly messages: readonly SequencedMessage[]
      readonly finalization: Finalization
    }

/** A message's position in the chain. */
export interface MessagePosition {
  readonly height: Height
  /** Zero-based index in the block. */
  readonly index: number
}

/** The order of a final block as its commitments determined it (protocol §3.3). */
export interface BlockOrderView {
  readonly block: Block
  /** In block order. A batch's messages are consecutive in the block; skipped messages are not counted. */
  readonly batches: readonly {
    readonly id: BatchId
    readonly author: PublicKey
    readonly messageCount: number
  }[]
}

export interface ChainPort {
  /** The latest final block. `messageStates` reports no position above it. */
  tip(): { readonly height: Height; readonly blockId: BlockId }
  /** Height of the latest final block; 0 if there is only genesis. */
  tipHeight(): Height
  /** Height of the oldest retained block; 1 unless the node prunes. Genesis is always available. */
  firstHeight(): Height
  /** The highest final height that this node has or validators credibly claim. */
  bestKnownHeight(): Height
  /** Returns undefined if the chain has no such block. */
  heightOfBlock(id: BlockId): Height | undefined
  /** The final block at a height; undefined if there is none. */
  block(height: Height, pace?: Pace): Promise<BlockView | undefined>
  /** The message at a position; undefined if there is none or it has been pruned. */
  messageAt(position: MessagePosition): Promise<Message | undefined>
  /** Time of a final block; undefined if this node does not have it. */
  blockTime(height: Height): Promise<TimeMs | undefined>
  /** For each message, its latest position in the blocks up to `height`; undefined if it is in none of them, or that
   *  block's ids have been pruned. */
  messagePositions(
    ids: readonly MessageId[],
    height: Height,
  ): Promise<readonly (MessagePosition | undefined)[]>
  /** Undefined for genesis and for heights without a final block. */
  blockOrder(height: Height, pace?: Pace): Promise<BlockOrderView | undefined>
  /** The genesis file, JSON. */
  genesisText(): string
  /** Limits of messages, batches and blocks, from genesis. */
  limits(): ProtocolLimits
  /** The validators at the next height. */
  validators(): ValidatorsView
  /** The validator set at a height; undefined if that is more than two above the latest final block. */
  validatorSet(height: Height): Promise<ValidatorSetView | undefined>
}

/** Selects a namespace's messages, ascending from `low` or descending from `high`. Both bounds are inclusive. */
export interface LogQuery {
  readonly namespace: string
  readonly low: MessagePosition
  readonly high: MessagePosition
  readonly isReverse: boolean
  readonly limit: number
}

export interface LogMessage extends MessagePosition, SequencedMessage {
  /** Time of its block. */
  readonly time: TimeMs
}

/** The blocks within all of these bounds. `until` is exclusive, and the others are inclusive. */
export interface UsagePeriod {
  readonly from?: Height | undefined
  readonly to?: Height | undefined
  readonly since?: TimeMs | undefined
  readonly until?: TimeMs | undefined
}

export interface UsageQuery extends UsagePeriod {
  /** Names; a final `*` matches any rest. */
  readonly patterns: readonly string[]
  readonly after: string
  readonly limit: number
}

export interface UsagePage extends Usage {
  /** The time of the block that ends the period at `until`. */
  readonly endTime?: number
  /** The `after` value for the next page; null at the end. */
  readonly next: string | null
}

export interface UsagePort {
  /** The last block whose usage is known. */
  countedHeight(): Height
  /** A page of `/v1/usage`; undefined if the index cannot answer yet. */
  usage(query: UsageQuery, pace: Pace): Promise<Omit<UsagePage, 'patterns'> | undefined>
}

/** Queries of the namespace index. Undefined: the index cannot answer yet. `height`: the newest block searched. */
export interface NamespacePort {
  indexedHeight(): Height
  /** The first block at or after this time, which may have been pruned; the next height if there is none. */
  heightAt(time: TimeMs): Promise<Height>
  /** `next`: where the next page starts; undefined at the end of a reverse query. */
  readLog(
    query: LogQuery,
    pace?: Pace,
  ): Promise<
    | {
        readonly messages: readonly LogMessage[]
        readonly next: MessagePosition | undefined
        readonly isEnd: boolean
        readonly height: Height
      }
    | undefined
  >
  /** `next`: the `after` value for the next page; null at the end. */
  namespaces(query: {
    readonly prefix: string
    readonly after: string
    readonly limit: number
  }): Promise<Omit<NamespaceList, 'firstHeight'> | undefined>
  /** The first height at or after `from` whose block may contain a message in these namespaces. */
  nextHeightWith(namespaces: readonly string[], from: Height): Promise<Height>
}

/** A validator set and the height at which it takes effect. */
export interface ValidatorSetView {
  readonly from: Height
  /** The first height at which a stored header names the set; null if only older links do (protocol E9). */
  readonly verifiedFrom: Height | null
  readonly set: ValidatorSet
}

/** A validator's activity, as this node sees it. */
export interface ValidatorActivity {
  readonly signing: SigningView
  /** How many of the last `recentBlocks` final blocks have no signature from it: no pool commitment, finalize vote or
   *  proposal. */
  readonly missedVotes: number
  /** The latest of those blocks that has a signature from it. */
  readonly lastSignedHeight: Height | null
  /** Undefined if it is offline or has not been measured. */
  readonly delays?: DelaysView | undefined
  /** The release that it claims to run: null if it names none, undefined without a direct connection. */
  readonly version?: string | null | undefined
}

export interface ValidatorsView extends Pick<ValidatorsReply, 'powerTotal' | 'faultyMax' | 'quorum'> {
  readonly faultModel: FaultModel
  /** Number of final blocks that `missedVotes` covers. */
  readonly recentBlocks: number
  /** Ordered by validator index. */
  readonly validators: readonly (Validator & ValidatorActivity)[]
}

/** Root of the trie after the last final block. `left` or `right` is null if that subtree is empty, and `hash` is null
 *  if the whole trie is. */
export interface StateRootView {
  readonly hash: Uint8Array | null
  readonly left: Uint8Array | null
  readonly right: Uint8Array | null
}

export interface TriePort {
  stateRoot(): Promise<StateRootView>
  /** Inclusion proof of a 32-byte key against the latest root, in the original DISEQ's JSON format; undefined if the
   *  key is absent. */
  merkleProof(key: Uint8Array): Promise<string | undefined>
  /** Resolves to true once the trie has the key. Resolves to false immediately if no pending message has it, or later
   *  if the last such message is dropped or `signal` aborts. */
  waitForKey(key: Uint8Array, signal: AbortSignal): Promise<boolean>
}

export type SignedKindOfRoute = 'commit' | 'propose'

/** A validator's signed statement as received over HTTP, not yet verified. */
export interface SignedSubmission {
  readonly bytes: Uint8Array
  /** 64 bytes. */
  readonly signature: Uint8Array
  /** The voting key, which might not belong to a validator. */
  readonly validator: PublicKey
}

export type SignedOutcome =
  { readonly kind: 'accepted' } | { readonly kind: 'rejected'; readonly reason: string }

export interface ConsensusPort {
  /** Verifies the statement, passes it to consensus and gossips it. `commit`: a pool commitment or a vote; `propose`: a
   *  proposal. Resolves once it has been handed over, not when it takes effect. */
  submitSigned(kind: SignedKindOfRoute, signed: SignedSubmission): Promise<SignedOutcome>
  commitments(): CommitmentsView
  /** Evidence of double-signing (equivocation); at most one entry per validator. */
  evidence(): readonly Evidence[]
}

/** Commitments of the current height. */
export interface CommitmentsView {
  readonly height: Height
  readonly view: View
  readonly commitments: readonly PoolCommitment[]
  readonly votes: readonly Vote[]
}

export interface PoolMessage {
  readonly id: MessageId
  readonly message: Message
  /** When this node first received it. */
  readonly receivedAt: TimeMs
  /** Validators whose pool commitments for this height list it, as far as this node knows. */
  readonly listedBy: readonly ValidatorIndex[]
}

/** The totals are those of the whole pool, independent of the limit. */
export interface PoolView extends Required<Omit<PoolReply, 'messages'>> {
  /** The limit on `sizeBytes`. */
  readonly maxBytes: number
  /** A snapshot of up to `limit` messages, oldest first. */
  readonly messages: readonly PoolMessage[]
}

/** The node's view of itself and its peers. */
export interface NodePort {
  operator(): OperatorView
  access(): AccessView
  /** Admits the incoming validators of a change request that this node's validator has signed, once that is on disk. */
  admitIncoming(
    request: Uint8Array,
    signature: Uint8Array,
  ): Promise<{ readonly admitted: readonly PeerId[] } | { readonly refusal: string }>
  /** Subscribes to messages entering the pool. Returns the unsubscribe function. */
  onPending(listener: (messages: readonly PoolMessage[]) => void): () => void
  setLogLevel(level: LogLevel): void
  changeRequests(): ChangeRequestsView
  progress(): ProgressView
  /** Summaries of up to `count` final blocks, starting at `from`. */
  heightSummaries(
    range: { readonly from: Height; readonly count: number },
    pace?: Pace,
  ): Promise<readonly HeightSummary[]>
  readiness(): Readiness
  /** Why the node does not sign for the validator that its operator expects; undefined if it does, or none is expected. */
  validatorNameProblem?(): string | undefined
  /** One sentence that says why the stored chain must not be served; undefined if it may be. */
  withheld?(): string | undefined
  /** Whether the node lacks blocks that it has had, as while it rebuilds its database. */
  lacksBlocks?(): boolean
  status(): StatusView
  peers(): readonly PeerView[]
  /** Whether the pool has the message. It reads no disk. */
  isPending(id: MessageId): boolean
  /** `limit`: maximum number of messages to return. */
  pool(options: { readonly limit: number }): PoolView
  /** Lists every message, of which there may be half a million. */
  wholePool(pace: Pace): Promise<PoolView>
  /** Metrics in the Prometheus text format. If absent, `/metrics` is not served. */
  metricsText?(): Promise<string> | string
}

/** A proof as JSON text, as docs/reference/proofs.md specifies it; undefined if there is nothing to prove yet. */
export type ProofText = string | undefined
/** A proof as text, or as a JSON value that the API serializes in steps. */
export type Proof = ProofText | object

/** Proofs that the node generates. A range covers consecutive blocks, and may end early at the latest block or at a
 *  size limit. */
export interface ProofPort {
  /** Proves a message's latest position, or its position in the block at `height`; undefined if it is not final there.
   *  `withTrie`: also prove that its data is in the latest trie. */
  finalityProof(
    id: MessageId,
    options: { readonly withTrie: boolean; readonly height?: Height },
    pace?: Pace,
  ): Promise<Proof>
  /** What a finality proof from any node proves, if the validators of this height have signed it; otherwise undefined. */
  provenPosition(
    proof: Uint8Array,
    height: Height,
  ): Promise<(MessagePosition & { readonly id: MessageId }) | undefined>
  /** Proves final messages' positions, with one proof for each of the lowest blocks that have not been pruned. */
  positionProofs(positions: readonly MessagePosition[], pace?: Pace): Promise<readonly object[]>
  /** Proves all of a namespace's messages in a block range (`from` ≥ 1), or in its first blocks whose messages exceed
   *  `maxBytes`. Undefined if block `from` is not final. */
  namespaceProof(
    namespace: string,
    range: { readonly from: Height; readonly count: number; readonly maxBytes?: number },
    pace?: Pace,
  ): Promise<Proof>
  /** Like `namespaceProof`, with jumps. `to` may be above the latest block. */
  spanProof(
    namespace: string,
    range: { readonly from: Height; readonly to: Height; readonly maxBytes?: number },
    pace?: Pace,
  ): Promise<Proof>
  /** Like `spanProof`, for all namespaces that match a selection. */
  selectionProof(
    selection: Selection,
    range: { readonly from: Height; readonly to: Height; readonly maxBytes?: number },
    pace?: Pace,
  ): Promise<Proof>
  /** The first block for which there are namespace and span proofs: `firstHeight`, or a little later. */
  firstNamespaceHeight(): Promise<Height>
  /** Proves that a 32-byte key is present in or absent from the trie, as of the block at `height` or the latest.
   *  `too-old`: that trie has been pruned. Undefined: there is no such block. */
  trieProof(key: Uint8Array, height: Height | undefined): Promise<Proof | 'too-old' | 'too-large'>
  /** Like `trieProof`, for the tries that overlap the block range. Ends early instead of becoming too large. */
  trieRangeProof(
    key: Uint8Array,
    range: { readonly from: Height; readonly to?: Height | undefined; readonly height?: Height | undefined },
  ): Promise<Proof | 'too-old'>
  /** Consecutive headers (`from` ≥ 1), with the last one's finalization. Undefined if block `from` is not final. */
  headers(range: { readonly from: Height; readonly count: number }, pace?: Pace): Promise<Proof>
  /** Validator set changes in blocks above a height; undefined if there are none. */
  setChain(after: Height): Promise<ProofText>
  /** This node's signed acknowledgement that it accepted these messages. */
  receipt(ids: readonly MessageId[]): string
}

/** Validators' attestations of a statement, for Ethereum contracts. */
export interface Attested extends Omit<AttestedJson, 'attestations'> {
  /** As received, sorted by validator index. */
  readonly attestations: readonly (Attestation & { readonly power: number })[]
}

export interface AttestationsView extends Attested {
  readonly id: BlockId
  readonly header: Uint8Array
}

/** Undefined: there is no such final block. `busy`: too many concurrent requests. */
export type NotAttested = 'busy' | 'no-validator' | undefined

/** Each method queries the validators. */
export interface AttestationPort {
  attestations(height: Height): Promise<AttestationsView | NotAttested>
  /** The range may end before `to`. Blocks are read within `inTurn`. */
  rangeAttestations(
    blocks: RangeQuery,
    inTurn: <T>(read: (pace: Pace) => Promise<T>) => Promise<T>,
  ): Promise<(Attested & { readonly range: NamespaceRange }) | NotAttested>
  attesters(): Promise<(BindingsAndLists & { readonly newest: SignedList | undefined }) | 'no-validator'>
}

export interface ApiPorts
  extends SubmissionPort,
    ChainPort,
    NamespacePort,
    UsagePort,
    TriePort,
    ConsensusPort,
    ProofPort,
    AttestationPort,
    NodePort {}
