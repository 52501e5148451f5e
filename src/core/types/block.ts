// Blocks: header, attached pool commitments and derived content.

import type { Batch, Message, PoolCommitment } from './message.ts'
import type { BatchId, BlockId, Hash, Height, MessageId, TimeMs, ValidatorIndex, View } from './primitives.ts'

/** Protocol §3.4, in encoding order. */
export interface Header {
  readonly version: number
  readonly chainId: string
  readonly height: Height
  /** The view in which the block was built. Unchanged when the block is re-proposed. */
  readonly view: View
  readonly time: TimeMs
  readonly previousBlockId: BlockId
  /** The block's proposer: `leader(height, view)`. */
  readonly leader: ValidatorIndex
  /** ECVRF proof, 80 bytes. */
  readonly vrfProof: Uint8Array
  readonly commitmentsHash: Hash
  readonly batchesHash: Hash
  readonly sequenceRoot: Hash
  readonly messageCount: number
  readonly namespacesRoot: Hash
  readonly namespaceCount: number
  readonly stateHeight: Height
  /** The trie's root after block `stateHeight`; 32 zero bytes for the empty trie. */
  readonly stateRoot: Hash
  readonly validatorsHash: Hash
  readonly nextValidatorsHash: Hash
}

/** A block as built by a leader and validated by voters. Its content (batches, messages) is derived from the block and
 *  the chain. */
export interface Block {
  readonly id: BlockId
  readonly header: Header
  readonly headerBytes: Uint8Array
  /** The leader's signature on its proposal of this block in `header.view` (kind `proposal`). */
  readonly signature: Uint8Array
  /** Ascending by validator index, at most one per validator. */
  readonly commitments: readonly PoolCommitment[]
}

/** A message included in a block, with its id. */
export interface SequencedMessage {
  readonly id: MessageId
  readonly message: Message
}

/** The content of a block in order, determined by its commitments and the chain. */
export interface BlockContent {
  readonly batchIds: readonly BatchId[]
  readonly batches: readonly Batch[]
  readonly messages: readonly SequencedMessage[]
}

/** The lower bounds of a node's retained history. */
export interface KeptFrom {
  /** First block retained in full. */
  readonly whole: Height
  /** First block whose ids are retained; at most `whole`. */
  readonly ids: Height
}
