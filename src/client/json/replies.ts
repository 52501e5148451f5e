// Types and JSON conversions for a node's responses (as specified in its /openapi.json).
import { fromBase64 } from '../../codec/index.ts'
import type { BlockId, Hash, MessageId, PeerId } from '../../types/index.ts'

/** A message to be sequenced. */
export interface OutgoingMessage {
  readonly data: Uint8Array
  /** 1 to 64 bytes of UTF-8. */
  readonly namespace?: string
  /** A 32-bit nonce that makes identical data distinct; `Date.now()` does not fit. Defaults to 0, so resending is
   *  idempotent. */
  readonly timestamp?: number
  /** The last height whose block may include it. */
  readonly expiresAt?: number
}

/** State of a sent message. */
export interface MessageState {
  readonly id: MessageId
  readonly state: 'pending' | 'final' | 'expired' | 'refused'
  /** Its position: block height and index in the block. Only for `final`. */
  readonly height?: number
  readonly index?: number
  readonly reason?: string
  /** The message was deduplicated, because an identical one came earlier in the call or was sent before. Messages are
   *  identical if namespace, data, timestamp and `expiresAt` match; a different timestamp makes a different message. */
  readonly isDuplicate?: true
}

/** Indexes of messages that duplicate an earlier one in the call, or that the node already knew. */
export function duplicatesOf(ids: readonly MessageId[], known: readonly number[]): ReadonlySet<number> {
  const indexes = new Set(known)
  const seen = new Set<MessageId>()
  for (const [at, id] of ids.entries()) {
    if (seen.has(id)) indexes.add(at)
    seen.add(id)
  }
  return indexes
}

/** Whether a validator is signing, and if not, why. */
export interface SigningStatus {
  readonly isSigning: boolean
  /** Machine-readable code. The node's /openapi.json lists all codes. */
  readonly code: string
  /** Human-readable form of the code. */
  readonly reason: string
  /** Why a follower could not sign if it became a validator now. */
  readonly obstacle?: string
  /** Machine-readable form of `obstacle`. Absent in earlier releases. */
  readonly obstacleCode?: string
}

export interface NodeStatus {
  /** The network's health, as seen by the node. This and the next four fields are absent in earlier releases. */
  readonly health?: { readonly state: 'well' | 'weak' | 'halted' | 'behind'; readonly sentence: string }
  /** Problems that require operator action. */
  readonly alarms?: readonly { readonly name: string; readonly problem: string; readonly remedy: string }[]
  readonly faultModel?: string
  /** The protocol version in effect at the next height. */
  readonly rules?: number
  /** Blocks per era; 0 if the chain has no eras. */
  readonly eraBlocks?: number
  readonly chainId: string
  readonly genesisHash: Hash
  readonly version: string
  /** The latest protocol version that the node supports. Absent in earlier releases. */
  readonly protocol?: number
  readonly peerId: PeerId
  /** The node's validator index; null for a follower. */
  readonly validator: number | null
  /** The oldest block that the node retains. Absent in earlier releases, which never prune. */
  readonly firstHeight?: number
  readonly finalHeight: number
  readonly finalBlockId: BlockId
  /** Milliseconds since the Unix epoch, like all times here. */
  readonly finalBlockTime: number
  readonly stateRoot: Hash
  /** Current height and view. */
  readonly height: number
  readonly view: number
  readonly isReady: boolean
  /** Why the node is not ready. */
  readonly reason?: string
  /** Machine-readable reason: catching-up, no-validators, no-quorum, disk-stalled, forked or outdated. */
  readonly reasonCode?: string
  /** Signing status of the node's own voting key. This and `warnings` are absent in earlier releases. */
  readonly signing?: SigningStatus
  /** Problems that need the operator's attention. */
  readonly warnings?: readonly { readonly code: string; readonly reason: string }[]
  /** Open change requests that await a `diseq validators` command from the node's operator. */
  readonly changeRequests?: readonly {
    readonly id: string
    readonly summary: string
    /** Who has signed it. Release 0.8.0 does not say. */
    readonly signedBy?: string
    readonly action: string
  }[]
  /** Present only if the node is joining, is leaving or has left the validator set. */
  readonly membership?: {
    readonly state: 'joins' | 'leaves' | 'left'
    readonly from: number
    /** Whether it is safe to stop this node. */
    readonly mayStop: boolean
    readonly reason: string
  }
  /** Delays over the last ten minutes; only in the synchronous fault model. */
  readonly synchrony?: {
    /** The genesis file's bound on the delay between honest validators. */
    readonly deltaMs: number
    /** Voting power that responds within that bound, including the node's own. */
    readonly reachedPower: number
    /** Longest round trip to a validator. */
    readonly longestDelayMs: number
    /** The node's longest local stall. */
    readonly longestPauseMs: number
    /** How many times since startup the validator has considered itself offline and paused voting. */
    readonly timesAway: number
  }
  readonly peerCount: number
  /** The node's memory use and limit. Absent in earlier releases, and without the right to read everything. */
  readonly memory?: { readonly usedBytes: number; readonly limitBytes: number } | undefined
  /** Whether the node connects only to validators and listed peers. Absent in earlier releases. */
  readonly permissioned?: boolean
  /** Absent in earlier releases. */
  readonly guards?: GuardsReply | undefined
  /** Whether the node says that it has `attest: on`. Absent in releases up to 0.6.0. */
  readonly attests?: boolean | undefined
  /** Whether the node skips blocks when it is far behind. Absent in releases up to 0.6.0. */
  readonly usesStateSync?: boolean
  /** Time of the node's oldest block. This and the next three are absent in releases up to 0.6.0. */
  readonly firstBlockTime?: number | undefined
  /** The block rate over the last 256 blocks. */
  readonly blocksPerDay?: number | undefined
  /** What the node retains: `all`, `eras`, or a period such as `30d`. */
  readonly history?: string
  /** The disk that will be full first. Requires the same right as `memory`. */
  readonly disk?:
    | {
        readonly freeBytes: number
        readonly growthBytesPerDay: number | null
        readonly daysLeft: number | null
      }
    | undefined
  /** The last scheduled backup that reached its repository, if the node has such backups. Requires the same right as
   *  `memory`. */
  readonly backup?:
    | {
        readonly time: number | null
        readonly ageMs: number
        readonly problem: string | null
        readonly note?: string
      }
    | undefined
  /** Present only if the node is permissioned. */
  readonly allows?: { readonly validators: number; readonly listedPeers: number }
  readonly pool: {
    readonly messageCount: number
    readonly sizeBytes: number
    /** The limit on `sizeBytes`. Absent in earlier releases. */
    readonly maxBytes?: number
  }
  readonly startedAt: number
}

export interface PeerReply {
  readonly peerId: PeerId
  readonly address: string
  /** The peer's validator index; null for a follower. */
  readonly validator: number | null
  /** Its final height, if it has reported one. */
  readonly finalHeight: number | null
  /** What the peer announces. Absent until it has, and in earlier releases. */
  readonly guards?: GuardsReply | undefined
  /** Whether the node says that it has `attest: on`. Absent in releases up to 0.6.0. */
  readonly attests?: boolean | undefined
}

/** How a node keeps outsiders out. A field is absent if the node's release does not announce it. */
interface GuardsReply {
  readonly permissioned: boolean
  readonly accounts?: boolean | undefined
  readonly closed?: boolean | undefined
}

/** The validator set at a height. */
export interface ValidatorsReply {
  readonly powerTotal: number
  /** The faulty voting power that the set tolerates. */
  readonly faultyMax: number
  /** The voting power needed to decide. */
  readonly quorum: number
  /** Indexed by validator index. A validator that has left keeps its entry, with power 0. */
  readonly validators: readonly ValidatorReply[]
  /** This and the following fields are absent in earlier releases. */
  readonly height?: number
  /** First height of this set. */
  readonly from?: number
  /** The first height at which the node can verify that the set applies; null for none. Absent before release 0.4.0. */
  readonly verifiedFrom?: number | null
  /** The number of validator set changes up to this set. */
  readonly number?: number
  /** The encoded set, in base64. */
  readonly set?: string
}

export interface ValidatorReply {
  readonly index: number
  readonly name: string
  readonly votingKey: string
  readonly peerId: PeerId
  readonly power: number
  readonly signing?: SigningStatus
  /** The release of its node. Null for 0.4.0 or older, and absent if the node is not connected to it. */
  readonly version?: string | null
}

export interface BlockMessage {
  /** Index in the block. */
  readonly index: number
  /** The hash of the message. */
  readonly id: MessageId
  /** The bytes that were sent. */
  readonly data: Uint8Array<ArrayBuffer>
  /** Absent if the message has none. */
  readonly namespace?: string
  /** The sender's 32-bit nonce, 0 by default. It is not a time. */
  readonly timestamp: number
  /** The last block height that could include the message, if the sender set one. */
  readonly expiresAt?: number
}

export interface BlockReply {
  readonly height: number
  readonly id: BlockId
  readonly time: number
  /** Null for genesis. */
  readonly header: BlockHeader | null
  readonly messages: readonly BlockMessage[]
  readonly finalization: {
    readonly view: number
    readonly signatures: readonly { readonly validator: number }[]
  } | null
}

/** The most commonly used header fields. The response contains all of them. */
export interface BlockHeader {
  readonly view: number
  readonly leader: number
  readonly previousBlockId: BlockId
  readonly stateRoot: Hash
  readonly messageCount: number
}

/** Decodes a block's message data to bytes. */
export function blockFromJson(value: BlockJson): BlockReply {
  const messages = value.messages.map((message) => ({ ...message, data: fromBase64(message.data) }))
  return { ...value, messages }
}

/** A block in the API's JSON form. */
export type BlockJson = Omit<BlockReply, 'messages'> & {
  readonly messages: readonly (Omit<BlockMessage, 'data'> & { readonly data: string })[]
}

/** A streamed block: complete, or filtered by namespace. */
export interface FollowedBlock {
  /** The block's number in the chain, starting at 1. */
  readonly height: number
  /** The hash of the block's header. */
  readonly id: BlockId
  /** The block's time, in milliseconds since the Unix epoch. */
  readonly time: number
  /** Set when following one namespace. */
  readonly namespace?: string
  /** Set when following several namespaces. */
  readonly namespaces?: readonly string[]
  /** All of its messages in order, or those of the followed namespaces. */
  readonly messages: readonly BlockMessage[]
  /** The chain that `height` refers to. Store both to resume later and detect whether the node has switched networks.
   *  Absent if the node is too old to send it. */
  readonly genesisHash?: Hash
}

/** @param data an event's JSON data. */
export function followedFromJson(data: string): FollowedBlock {
  const block = JSON.parse(data) as BlockJson & Pick<FollowedBlock, 'namespace' | 'namespaces'>
  const { height, id, time, namespace, namespaces, messages } = block
  const about = {
    ...(namespace === undefined ? {} : { namespace }),
    ...(namespaces === undefined ? {} : { namespaces }),
  }
  const decoded = messages.map((message) => ({ ...message, data: fromBase64(message.data) }))
  return { height, id, time, ...about, messages: decoded }
}

export interface PoolReply {
  /** Totals for the whole pool. */
  readonly messageCount: number
  readonly sizeBytes: number
  /** Expected queueing delay for a message that arrives now; null if the next block or two will drain the pool.
   *  Undefined for an older node. */
  readonly expectedWaitMs?: number | null
  readonly messages: readonly (Omit<BlockMessage, 'index'> & PoolPosition)[]
}

interface PoolPosition {
  /** When the node first received the message. */
  readonly receivedAt: number
  /** Validators whose pool commitments for this height list it. Undefined for an older node. */
  readonly listedBy?: readonly number[]
}

export interface PoolJson extends Omit<PoolReply, 'messages'> {
  readonly messages: readonly (Omit<BlockMessage, 'index' | 'data'> &
    PoolPosition & { readonly data: string })[]
}

export function poolFromJson(value: PoolJson): PoolReply {
  const messages = value.messages.map((message) => ({ ...message, data: fromBase64(message.data) }))
  return { ...value, messages }
}
