// Types and JSON conversions for a node's responses (as specified in its /openapi.json).
import { fromBase64 } from '../../codec/index.ts'
import type { BlockId, Hash, MessageId, PeerId, SigningStatus } from '../../types/index.ts'

export type { NodeStatus, PeerReply, SigningStatus } from '../../types/index.ts'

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
