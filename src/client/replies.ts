// Replies of a node as its /openapi.json describes them, and messages to send.
import { demandBytes } from '../codec/index.ts'
import type { BlockId, Hash, MessageId, PeerId } from '../types/index.ts'
import { fromBase64, toBase64 } from './base64.ts'

/** A message to be sequenced. */
export interface OutgoingMessage {
  readonly data: Uint8Array
  /** 1 to 64 bytes of UTF-8. */
  readonly namespace?: string
  /** A 32-bit nonce that makes equal data distinct; `Date.now()` does not fit. By default 0, so that resending is harmless. */
  readonly timestamp?: number
  /** The last height whose block may include it. */
  readonly expiresAt?: number
}

/** State of a sent message. */
export interface MessageState {
  readonly id: MessageId
  readonly state: 'pending' | 'final' | 'expired' | 'refused'
  /** Height of its block and its place there; only for `final`. */
  readonly height?: number
  readonly index?: number
  readonly reason?: string
  /** The message adds nothing to the chain, because an equal one came earlier in the call or was sent before. Messages
   *  are equal if namespace, data, timestamp and `expiresAt` are. Another timestamp makes a different message. */
  readonly isDuplicate?: true
}

/** Places of messages that are equal to an earlier one of the call, or that the node knew. */
export function duplicatesOf(ids: readonly MessageId[], known: readonly number[]): ReadonlySet<number> {
  const places = new Set(known)
  const seen = new Set<MessageId>()
  for (const [at, id] of ids.entries()) {
    if (seen.has(id)) places.add(at)
    seen.add(id)
  }
  return places
}

/** Whether a validator signs, or the reason why not. */
export interface SigningStatus {
  readonly isSigning: boolean
  /** Code for programs. The node's /openapi.json lists all codes. */
  readonly code: string
  /** The code in words: "signs", "signs nothing: …". */
  readonly reason: string
  /** Reason why a node that is no validator could not sign if it became one now. */
  readonly obstacle?: string
  /** The same as a code. Replies of earlier versions lack it. */
  readonly obstacleCode?: string
}

export interface NodeStatus {
  /** How the network is, as the node sees it. Replies of earlier versions lack this, and the next four. */
  readonly health?: { readonly state: 'well' | 'weak' | 'halted' | 'behind'; readonly sentence: string }
  /** Problems that need the operator. */
  readonly alarms?: readonly { readonly name: string; readonly problem: string; readonly remedy: string }[]
  readonly faultModel?: string
  /** Number of the rules in force at the next height. */
  readonly rules?: number
  /** Blocks of an era; 0 if the chain has none. */
  readonly eraBlocks?: number
  readonly chainId: string
  readonly genesisHash: Hash
  readonly version: string
  /** Number of the newest rules that the node knows. Missing in replies of earlier versions. */
  readonly protocol?: number
  readonly peerId: PeerId
  /** The node's index among the validators; null if it only follows. */
  readonly validator: number | null
  /** The first block that the node has; absent from older releases, which have all. */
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
  /** Reason why it is not ready. */
  readonly reason?: string
  /** Code of the reason, for programs: catching-up, no-validators, no-quorum, forked, outdated. */
  readonly reasonCode?: string
  /** Signing with the node's own voting key. Nodes of earlier versions send neither this nor `warnings`. */
  readonly signing?: SigningStatus
  /** Problems that need the operator's attention. */
  readonly warnings?: readonly { readonly code: string; readonly reason: string }[]
  /** Only of a node that becomes a validator or is none any more. */
  readonly membership?: {
    readonly state: 'joins' | 'leaves' | 'left'
    readonly from: number
    /** Whether the network can do without this node. */
    readonly mayStop: boolean
    readonly reason: string
  }
  /** Delays of the last ten minutes; only in the synchronous fault model. */
  readonly synchrony?: {
    /** The longest delay between honest validators that genesis allows. */
    readonly deltaMs: number
    /** Power that answers within it, the node's own included. */
    readonly reachedPower: number
    /** Longest round trip to a validator. */
    readonly longestDelayMs: number
    /** Longest time for which the node stood still. */
    readonly longestPauseMs: number
    /** How often the validator took itself for away since its start. */
    readonly timesAway: number
  }
  readonly peerCount: number
  /** Whether the node connects only to validators and listed peers. Absent in earlier releases. */
  readonly permissioned?: boolean
  /** Present only if the node is permissioned. */
  readonly allows?: { readonly validators: number; readonly listedPeers: number }
  readonly pool: {
    readonly messageCount: number
    readonly sizeBytes: number
    /** The bound of `sizeBytes`. Missing in replies of earlier versions. */
    readonly maxBytes?: number
  }
  readonly startedAt: number
}

export interface PeerReply {
  readonly peerId: PeerId
  readonly address: string
  /** The peer's index among the validators; null if it only follows. */
  readonly validator: number | null
  /** Height of its last final block, if it told. */
  readonly finalHeight: number | null
}

/** The validators of a height. */
export interface ValidatorsReply {
  readonly powerTotal: number
  /** Power that may fail. */
  readonly faultyMax: number
  /** Power that decides. */
  readonly quorum: number
  /** The place is the validator's index. Who has left keeps it, with power 0. */
  readonly validators: readonly ValidatorReply[]
  /** Missing from here on in replies of earlier versions. */
  readonly height?: number
  /** First height of this set. */
  readonly from?: number
  /** Changes of the validators until then. */
  readonly number?: number
  /** Base64 of the set's encoding. */
  readonly set?: string
}

export interface ValidatorReply {
  readonly index: number
  readonly name: string
  readonly votingKey: string
  readonly peerId: PeerId
  readonly power: number
  readonly signing?: SigningStatus
}

export interface BlockMessage {
  /** Place in the block. */
  readonly index: number
  readonly id: MessageId
  readonly data: Uint8Array<ArrayBuffer>
  readonly namespace?: string
  readonly timestamp: number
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

/** The header fields that most programs read. The reply has all of them. */
export interface BlockHeader {
  readonly view: number
  readonly leader: number
  readonly previousBlockId: BlockId
  readonly stateRoot: Hash
  readonly messageCount: number
}

/** @throws TypeError, RangeError if a field has no value that JSON can express. */
export function checkMessage({ data, timestamp, expiresAt }: OutgoingMessage): void {
  demandBytes(data)
  // JSON has null for these, which means 0 to a node.
  if (typeof timestamp === 'number' && !Number.isFinite(timestamp))
    throw new RangeError(`timestamp: expected an integer below 2³², got ${timestamp}`)
  if (Number.isNaN(expiresAt)) throw new RangeError('expiresAt: expected a height, got NaN')
}

/** A message in the API's form. @throws as `checkMessage`. */
export function messageToJson(message: OutgoingMessage): object {
  checkMessage(message)
  const { data, namespace, timestamp, expiresAt } = message
  return { data: toBase64(data), namespace, timestamp, expiresAt }
}

/** Decodes a block's message data to bytes. */
export function blockFromJson(value: BlockJson): BlockReply {
  const messages = value.messages.map((message) => ({ ...message, data: fromBase64(message.data) }))
  return { ...value, messages }
}

/** A block in the API's form. */
export type BlockJson = Omit<BlockReply, 'messages'> & {
  readonly messages: readonly (Omit<BlockMessage, 'data'> & { readonly data: string })[]
}

/** A block of the stream: complete, or with the messages of one namespace. */
export interface FollowedBlock {
  readonly height: number
  readonly id: BlockId
  readonly time: number
  /** Set when one namespace is followed. */
  readonly namespace?: string
  /** Set when several are followed. */
  readonly namespaces?: readonly string[]
  readonly messages: readonly BlockMessage[]
  /** The chain of `height`. A program that stores both can continue later, and is told if another network runs there by
   *  then. Absent if the node is too old to send it. */
  readonly genesisHash?: Hash
}

/** @param data JSON of an event. */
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
  /** Totals of the whole pool. */
  readonly messageCount: number
  readonly sizeBytes: number
  /** Expected wait of a message that arrives now; null if the next block or two take all messages. Undefined for an
   *  older node. */
  readonly expectedWaitMs?: number | null
  readonly messages: readonly (Omit<BlockMessage, 'index'> & PoolPlace)[]
}

export interface PoolPlace {
  /** Time at which the node first had the message. */
  readonly receivedAt: number
  /** Validators that listed it for this height. Undefined for an older node. */
  readonly listedBy?: readonly number[]
}

export interface PoolJson extends Omit<PoolReply, 'messages'> {
  readonly messages: readonly (Omit<BlockMessage, 'index' | 'data'> & PoolPlace & { readonly data: string })[]
}

export function poolFromJson(value: PoolJson): PoolReply {
  const messages = value.messages.map((message) => ({ ...message, data: fromBase64(message.data) }))
  return { ...value, messages }
}
