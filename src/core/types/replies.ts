// The replies of `/v1` as clients see them. The API derives its ports from these types, and the compiler compares its
// schemas with them.
import type { MessageId, PeerId } from './primitives.ts'
import type { SigningStatus } from './status.ts'

/** The validator set at a height. */
export interface ValidatorsReply {
  readonly powerTotal: number
  /** The faulty voting power that the set tolerates. */
  readonly faultyMax: number
  /** The voting power needed to decide. */
  readonly quorum: number
  /** Indexed by validator index. A validator that has left keeps its entry, with power 0. */
  readonly validators: readonly ValidatorReply[]
  readonly height: number
  /** First height of this set. */
  readonly from: number
  /** The first height at which the node can verify that the set applies; null for none. */
  readonly verifiedFrom: number | null
  /** The number of validator set changes up to this set. */
  readonly number: number
  /** The encoded set, in base64. */
  readonly set: string
}

export interface ValidatorReply {
  readonly index: number
  readonly name: string
  readonly votingKey: string
  readonly peerId: PeerId
  readonly power: number
  readonly signing?: SigningStatus
  /** The release of its node. Null if it names none, and absent if the node is not connected to it. */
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

/** A message as JSON has it, with its data in base64. */
export type MessageJson<Decoded> = Omit<Decoded, 'data'> & { readonly data: string }

export interface PoolReply {
  /** Totals for the whole pool. */
  readonly messageCount: number
  readonly sizeBytes: number
  /** Expected queueing delay for a message that arrives now; null if the next block or two will drain the pool. */
  readonly expectedWaitMs: number | null
  readonly messages: readonly (Omit<BlockMessage, 'index'> & PoolPosition)[]
}

interface PoolPosition {
  /** When the node first received the message. */
  readonly receivedAt: number
  /** Validators whose pool commitments for this height list it. */
  readonly listedBy: readonly number[]
}

/** A final message, with the height and time of its block. */
export interface LogMessage extends BlockMessage {
  readonly height: number
  readonly time: number
}

/** The range of blocks that a response covers. */
interface Covered {
  /** The oldest block that the node retains. */
  readonly firstHeight: number
  /** The newest block that was searched. */
  readonly height: number
}

export interface LogPage extends Covered {
  readonly messages: readonly LogMessage[]
  /** `from` of the next page, or of a later poll. Null at the end with `order: 'desc'`. */
  readonly next: string | null
  /** Whether the requested range has no more final messages. */
  readonly isEnd: boolean
  /** The chain that `next` refers to. */
  readonly genesisHash: string | undefined
}

export interface NamespaceList extends Covered {
  readonly namespaces: readonly {
    readonly namespace: string
    readonly messageCount: number
    readonly firstHeight: number
    readonly lastHeight: number
  }[]
  /** Null at the end. */
  readonly next: string | null
}

export interface OrderReply {
  readonly height: number
  readonly id: string
  readonly headerBytes: string
  readonly commitments: readonly {
    readonly validator: number
    readonly bytes: string
    readonly signature: string
  }[]
  readonly batches: readonly { readonly id: string; readonly author: string; readonly messageCount: number }[]
}

/** An account on one node. Null means unrestricted. */
export interface AccountReply {
  /** Null without a token, and on a node without accounts. */
  readonly name: string | null
  /** Where it may write; a final `*` matches any rest. */
  readonly namespaces: readonly string[] | null
  readonly read: 'none' | 'own' | 'all'
  readonly bytesPerDay: number | null
  /** The highest balance. */
  readonly burstBytes: number | null
  /** The quota that it can spend now; negative for a debt. */
  readonly balanceBytes: number | null
}

export interface Usage {
  /** The names and patterns that were counted. */
  readonly patterns: readonly string[]
  /** Those with messages in the period. `bytes` is the length of their `data`. */
  readonly namespaces: readonly {
    readonly namespace: string
    readonly messages: number
    readonly bytes: number
  }[]
  readonly total: { readonly messages: number; readonly bytes: number }
  /** The first block that was counted. */
  readonly from: number
  /** The last block that was counted; below `from` if there is none. */
  readonly to: number
  /** Whether the period starts before `from`, in blocks that every node has pruned. */
  readonly isPruned: boolean
  /** Whether the chain has not reached the end of the period, so that the figures may grow. */
  readonly isOpen: boolean
}
