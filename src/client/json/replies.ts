// Types and JSON conversions for a node's responses (as specified in its /openapi.json).
import { fromBase64 } from '../../core/codec/index.ts'
import type {
  BlockId,
  BlockMessage,
  Hash,
  MessageId,
  MessageJson,
  PoolReply,
} from '../../core/types/index.ts'

export type {
  BlockMessage,
  NodeStatus,
  PeerReply,
  PoolReply,
  SigningStatus,
  ValidatorReply,
  ValidatorsReply,
} from '../../core/types/index.ts'

/** A message to be sequenced. */
export interface OutgoingMessage {
  readonly data: Uint8Array
  /** 1 to 64 bytes of UTF-8. */
  readonly namespace?: string
  /** A 32-bit nonce that is part of the message, 0 by default. It is not a time, and is too short to identify an event: put
   *  an id in the data instead. */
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
  readonly messages: readonly MessageJson<BlockMessage>[]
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

export interface PoolJson extends Omit<PoolReply, 'messages'> {
  readonly messages: readonly MessageJson<PoolReply['messages'][number]>[]
}

export function poolFromJson(value: PoolJson): PoolReply {
  const messages = value.messages.map((message) => ({ ...message, data: fromBase64(message.data) }))
  return { ...value, messages }
}
