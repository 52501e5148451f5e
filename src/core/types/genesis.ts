// Genesis: the chain's fault model, limits and initial validators.

import type { Hash, PeerId, PublicKey, TimeMs, VrfPublicKey } from './primitives.ts'

export type FaultModel = 'byzantine' | 'crash' | 'synchronous'

/** A member of the validator set, identified by its index in `Genesis.validators`. */
export interface Validator {
  /** Display name; at most 64 bytes of UTF-8, may be empty. */
  readonly name: string
  readonly votingKey: PublicKey
  readonly vrfKey: VrfPublicKey
  /** The libp2p identity of the validator's node. */
  readonly peerId: PeerId
  /** The Ed25519 key of that identity, which is the author of its batches. */
  readonly nodeKey: PublicKey
  /** u32. At least 1, except that a former validator has 0. */
  readonly power: number
}

/** Validity limits for messages, batches and blocks. Identical on all nodes. */
export interface ProtocolLimits {
  /** Bytes of one encoded message. */
  readonly maxMessageBytes: number
  /** Bytes of one encoded batch (signed bytes, without the signature). */
  readonly maxBatchBytes: number
  readonly maxBatchMessages: number
  readonly maxBlockBatches: number
  /** Sum of a block's batch sizes. */
  readonly maxBlockBytes: number
  /** Kmax; the entries of a pool commitment are at most min(Kmax, ⌊1 MiB / 40n⌋). */
  readonly maxCommitmentEntries: number
}

export interface Genesis {
  /** 1 to 32 of `a-z 0-9 -`. */
  readonly chainId: string
  readonly time: TimeMs
  readonly faultModel: FaultModel
  /** Synchronous model only: D, the maximum delay of a small frame between honest validators. */
  readonly deltaMs?: number
  readonly limits: ProtocolLimits
  readonly validators: readonly Validator[]
  /** Protocol version from block 1 on, at least 3; absent for version 1. */
  readonly protocol?: number
  /** Length of the eras; absent if the chain starts without them. Requires `protocol`. */
  readonly eraBlocks?: number
  /** SHA-256 of the canonical encoding: id(0), and part of every signature. */
  readonly hash: Hash
  readonly validatorsHash: Hash
}
