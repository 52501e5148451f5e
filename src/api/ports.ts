// Functions that the HTTP API needs from the node: read-only views, and submission of messages and of validators'
// statements. The node implements them, and tests have a fake one. Receivers must not change any value, and no function
// may throw because of a client's input: it returns a reason.
import type {
  Attestation,
  BindingsAndLists,
  NamespaceBlocks,
  NamespaceRange,
  SignedList,
} from '../codec/index.ts'
import type {
  BatchId,
  Block,
  BlockId,
  Evidence,
  FaultModel,
  Finalization,
  Height,
  Message,
  MessageId,
  PoolCommitment,
  ProtocolLimits,
  PublicKey,
  SequencedMessage,
  TimeMs,
  Validator,
  ValidatorIndex,
  ValidatorSet,
  View,
  Vote,
} from '../types/index.ts'
import type {
  HeightSummary,
  LogLevel,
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
  | 'not-a-group'
  | 'not-ready'

export interface SubmitRefusal {
  readonly kind: 'refused'
  readonly code: SubmitRefusalCode
  /** One plain sentence for the client. */
  readonly reason: string
  /** Place of the refused message, if the reason is about one. */
  readonly index?: number
  /** For `pool-full`: whole seconds, at least 1, after which another attempt makes sense. */
  readonly retryAfterSeconds?: number
}

export interface Accepted {
  readonly kind: 'accepted'
  readonly ids: readonly MessageId[]
  /** Places of messages that add nothing, because an earlier one in this request is equal or the node knows them.
   *  Absent if there are none. */
  readonly duplicates?: readonly number[]
}

export type Submission = Accepted | SubmitRefusal

/** State of a message. `unknown`: this node never saw it. */
export type MessageState =
  | { readonly state: 'pending' | 'unknown' }
  | { readonly state: 'final'; readonly height: Height; readonly index: number }
  | { readonly state: 'expired' | 'refused'; readonly reason?: string }

/** Sent once for each final block, in order of height, when the block is durable. */
export interface FinalBlockEvent {
  readonly height: Height
  /** Ids of the block's messages, in order. */
  readonly messageIds: readonly MessageId[]
  /** Accepted messages of this node that can no longer be in the chain. */
  readonly dropped: readonly {
    readonly id: MessageId
    readonly state: 'expired' | 'refused'
    readonly reason?: string
  }[]
}

/** Submission of clients' messages, and their states. */
export interface SubmissionPort {
  /** Submits all messages or none. Resolves `accepted` when all are durable on this node's disk, with ids in the given
   *  order. A known message is accepted again under its id. `address`: the client's, for quotas of the pool. `isGroup`:
   *  one block takes them next to each other, or none does. */
  submitMessages(
    messages: readonly Message[],
    context: { readonly address: string; readonly isGroup?: boolean },
  ): Promise<Submission>
  /** One state for each id, in their order. */
  messageStates(ids: readonly MessageId[]): Promise<readonly MessageState[]>
  /** Calls `listener` for every final block from now on. The returned function ends it. After the call `messageStates`
   *  knows the block. */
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

/** A message's place in the chain. */
export interface MessagePosition {
  readonly height: Height
  /** Position in the block's order, from 0. */
  readonly index: number
}

/** The order of a final block as its commitments determined it (protocol §3.3). */
export interface BlockOrderView {
  readonly block: Block
  /** In the block's order. The messages of a batch are consecutive in the block. Skipped ones do not count. */
  readonly batches: readonly {
    readonly id: BatchId
    readonly author: PublicKey
    readonly messageCount: number
  }[]
}

export interface ChainPort {
  /** Height of the last final block; 0 with genesis alone. */
  tipHeight(): Height
  /** Height of the first block that this node has; 1 unless it prunes old ones. Genesis is always there. */
  firstHeight(): Height
  /** The highest final height that this node has or validators credibly claim. */
  bestKnownHeight(): Height
  /** Undefined: the chain has no such block. */
  heightOfBlock(id: BlockId): Height | undefined
  /** The final block at a height; undefined if there is none. */
  block(height: Height): Promise<BlockView | undefined>
  /** The message at a place in the chain; undefined if there is none, or this node has let it go. */
  messageAt(place: MessagePosition): Promise<Message | undefined>
  /** Time of a final block; undefined if this node does not have it. */
  blockTime(height: Height): Promise<TimeMs | undefined>
  /** For each message its newest place in the blocks up to `height`; undefined if none of them has it, or if it was in one
   *  of which this node no longer knows the ids. */
  messagePositions(
    ids: readonly MessageId[],
    height: Height,
  ): Promise<readonly (MessagePosition | undefined)[]>
  /** Undefined for genesis and for heights without a final block. */
  blockOrder(height: Height): Promise<BlockOrderView | undefined>
  /** The genesis file, JSON. */
  genesisText(): string
  /** Limits of messages, batches and blocks, from genesis. */
  limits(): ProtocolLimits
  /** Those of the next height. */
  validators(): ValidatorsView
  /** The validator set of a height, at most two above the last final block; undefined above. */
  validatorSet(height: Height): Promise<ValidatorSetView | undefined>
}

/** Messages of a namespace from `low` up, or from `high` down. Both positions are included. */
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

/** Queries of the namespace index. Undefined: the index cannot answer yet. `height`: the newest block searched. */
export interface NamespacePort {
  indexedHeight(): Height
  /** The first block of this time or later, which may be a pruned one; the next height if there is none. */
  heightAt(time: TimeMs): Promise<Height>
  /** `next`: where the next page starts; undefined at the end of a reverse query. */
  readLog(query: LogQuery): Promise<
    | {
        readonly messages: readonly LogMessage[]
        readonly next: MessagePosition | undefined
        readonly isEnd: boolean
        readonly height: Height
      }
    | undefined
  >
  /** `next`: `after` of the next page; null at the end. */
  namespaces(query: { readonly prefix: string; readonly after: string; readonly limit: number }): Promise<
    | {
        readonly namespaces: readonly {
          readonly namespace: string
          readonly messageCount: number
          readonly firstHeight: Height
          readonly lastHeight: Height
        }[]
        readonly next: string | null
        readonly height: Height
      }
    | undefined
  >
  /** The first height from `from` on whose block may have a message of these namespaces. */
  nextHeightWith(namespaces: readonly string[], from: Height): Promise<Height>
}

/** A validator set and the height at which it takes effect. */
export interface ValidatorSetView {
  readonly from: Height
  readonly set: ValidatorSet
}

/** A validator's activity, as this node sees it. */
export interface ValidatorActivity {
  readonly signing: SigningView
  /** Number of the last `recentBlocks` final blocks without its signature: neither its pool commitment, nor its vote in
   *  the finalization, nor its proposal. */
  readonly missedVotes: number
  /** The last of those blocks that carries one. */
  readonly lastSignedHeight: Height | null
}

export interface ValidatorsView {
  readonly faultModel: FaultModel
  readonly powerTotal: number
  /** f: the power that may be faulty. */
  readonly faultyMax: number
  /** Q: the power of a quorum. */
  readonly quorum: number
  /** Final blocks that `missedVotes` is counted over. */
  readonly recentBlocks: number
  /** In the order of genesis, so the place is the validator's index. */
  readonly validators: readonly (Validator & ValidatorActivity)[]
}

/** Root of the trie after the last final block. Null for an empty side, and for the hash of an empty trie. */
export interface StateRootView {
  readonly hash: Uint8Array | null
  readonly left: Uint8Array | null
  readonly right: Uint8Array | null
}

export interface TriePort {
  stateRoot(): Promise<StateRootView>
  /** Inclusion proof of a 32-byte key for the latest root, as the original's JSON text; undefined if no leaf has that
   *  key. */
  merkleProof(key: Uint8Array): Promise<string | undefined>
  /** Resolves true when the trie has the key. Resolves false at once if no pending message has it, otherwise when the
   *  last such message is dropped or `signal` aborts. */
  waitForKey(key: Uint8Array, signal: AbortSignal): Promise<boolean>
}

export type SignedKindOfRoute = 'commit' | 'propose'

/** A validator's signed statement, as it came by HTTP. Its signature is not verified yet. */
export interface SignedSubmission {
  readonly bytes: Uint8Array
  /** 64 bytes. */
  readonly signature: Uint8Array
  /** The voting key, which may not be any validator's. */
  readonly validator: PublicKey
}

export type SignedOutcome =
  | { readonly kind: 'accepted' }
  | { readonly kind: 'rejected'; readonly reason: string }

export interface ConsensusPort {
  /** Verifies the statement, passes it to consensus and gossips it. `commit`: a pool commitment or a vote; `propose`: a
   *  proposal. Resolves when it was verified and passed on, not when it had an effect. */
  submitSigned(kind: SignedKindOfRoute, signed: SignedSubmission): Promise<SignedOutcome>
  commitments(): CommitmentsView
  /** Two contradicting signatures of one validator; at most one entry for each. */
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
  /** Time at which this node first had it. */
  readonly receivedAt: TimeMs
  /** Validators whose pool commitments of this height list it, as far as this node has them. */
  readonly listedBy: readonly ValidatorIndex[]
}

export interface PoolView {
  /** Totals of the whole pool, independent of the limit. */
  readonly messageCount: number
  readonly sizeBytes: number
  /** The bound of `sizeBytes`. */
  readonly maxBytes: number
  /** Expected wait of a message that arrives now; null if the next block or two take all messages. */
  readonly expectedWaitMs: number | null
  /** Oldest first, at most `limit`. The list does not change while it is written out. */
  readonly messages: readonly PoolMessage[]
}

/** The node's view of itself and its peers. */
export interface NodePort {
  operator(): OperatorView
  /** Calls `listener` with messages as they enter the pool; the function returned ends it. */
  onPending(listener: (messages: readonly PoolMessage[]) => void): () => void
  setLogLevel(level: LogLevel): void
  progress(): ProgressView
  /** Final blocks from `from` on without their messages, at most `count`. */
  heightSummaries(range: { readonly from: Height; readonly count: number }): Promise<readonly HeightSummary[]>
  readiness(): Readiness
  status(): StatusView
  peers(): readonly PeerView[]
  /** `limit`: most messages to return; by default all. */
  pool(options: { readonly limit?: number }): PoolView
  /** Metrics in Prometheus' text form. Without this function there is no `/metrics`. */
  metricsText?(): Promise<string> | string
}

/** A proof as JSON text, as docs/proofs.md specifies it; undefined if there is nothing to prove yet. */
export type ProofText = string | undefined

/** Proofs that the node makes. Ranges are consecutive blocks; one may end early at the latest block, or when it has
 *  become large. */
export interface ProofPort {
  /** Proof of a message's place: the newest, or that in the block at `height`. Undefined: it is not final there.
   *  `withTrie`: also proves that the latest trie has its data. */
  finalityProof(
    id: MessageId,
    options: { readonly withTrie: boolean; readonly height?: Height },
  ): Promise<ProofText>
  /** Proof of all messages of a namespace in blocks from 1 on. Undefined: block `from` is not final. */
  namespaceProof(
    namespace: string,
    range: { readonly from: Height; readonly count: number },
  ): Promise<ProofText>
  /** Proof that the trie has a 32-byte key, or that it does not, after the block at `height` or the latest. `too-old`:
   *  that trie is no longer kept. Undefined: there is no such block. */
  trieProof(key: Uint8Array, height: Height | undefined): Promise<ProofText | 'too-old' | 'too-large'>
  /** As `trieProof`, for the tries that have a block of the range. It ends early rather than become too large. */
  trieRangeProof(
    key: Uint8Array,
    range: { readonly from: Height; readonly to?: Height | undefined; readonly height?: Height | undefined },
  ): Promise<ProofText | 'too-old'>
  /** Headers from 1 on, the last with its finalization. Undefined: block `from` is not final. */
  headers(range: { readonly from: Height; readonly count: number }): Promise<ProofText>
  /** Changes of the validator set in blocks above a height. Undefined: there are none. */
  setChain(after: Height): Promise<ProofText>
  /** This node's signed promise that it has accepted these messages. */
  receipt(ids: readonly MessageId[]): string
}

/** Validators' signatures of a statement for contracts on Ethereum. */
export interface Attested {
  /** The voting power that a contract requires. */
  readonly threshold: number
  /** As they came, ascending by validator. */
  readonly attestations: readonly (Attestation & { readonly power: number })[]
  /** Validators with power that answered without a signature, and those that did not answer. */
  readonly declined: readonly number[]
  readonly silent: readonly number[]
}

export interface AttestationsView extends Attested {
  readonly id: BlockId
  readonly header: Uint8Array
}

/** Undefined: there is no such final block. `busy`: too much is asked at once. */
export type NotAttested = 'busy' | 'no-validator' | undefined

/** Each of these asks the validators. */
export interface AttestationPort {
  attestations(height: Height): Promise<AttestationsView | NotAttested>
  /** The range may end before `to`. */
  rangeAttestations(
    blocks: NamespaceBlocks,
  ): Promise<(Attested & { readonly range: NamespaceRange }) | NotAttested>
  attesters(): Promise<(BindingsAndLists & { readonly newest: SignedList | undefined }) | 'no-validator'>
}

export interface ApiPorts
  extends SubmissionPort,
    ChainPort,
    NamespacePort,
    TriePort,
    ConsensusPort,
    ProofPort,
    AttestationPort,
    NodePort {}
