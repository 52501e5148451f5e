// Client messages, the batches that carry them, and pool commitments.

import type { BatchId, Height, MessageId, PublicKey, TimeMs, ValidatorIndex } from './primitives.ts'

/** A client's message (protocol §2). */
export interface Message {
  /** 1 to 64 bytes of UTF-8. Absent if the message belongs to no namespace. */
  readonly namespace?: string
  readonly data: Uint8Array
  /** u32, chosen by the client. The protocol does not use it. */
  readonly timestamp: number
  /** The last height whose block may include it. */
  readonly expiresAt?: Height
  /** Expiry height on a chain with eras, where every message expires. Added by the node that accepts the message, so
   *  the id does not cover it: a message submitted to two nodes is still one message. */
  readonly lastHeight?: Height
}

/** A message as delivered to a client. Its data is not in shared memory, so `Blob` and `fetch` accept it. */
export interface ReceivedMessage extends Message {
  readonly data: Uint8Array<ArrayBuffer>
}

/** Messages that one node collected and signed: the unit of gossip and of ordering. */
export interface Batch {
  readonly id: BatchId
  /** The node's libp2p identity key. */
  readonly author: PublicKey
  readonly messages: readonly Message[]
  /** Ids of `messages`, in the same order. */
  readonly messageIds: readonly MessageId[]
  /** The signed bytes, exactly as sent on the wire. */
  readonly bytes: Uint8Array
  readonly signature: Uint8Array
}

export interface PoolCommitmentEntry {
  readonly batchId: BatchId
  readonly receivedAt: TimeMs
}

/** A validator's signed list of the batches it holds and when it received them (protocol §3.1). */
export interface PoolCommitment {
  readonly height: Height
  readonly time: TimeMs
  /** Strictly ascending by batch id, every `receivedAt` at most `time`. */
  readonly entries: readonly PoolCommitmentEntry[]
  readonly validator: ValidatorIndex
  readonly bytes: Uint8Array
  readonly signature: Uint8Array
}
