// Validator sets, change requests and checkpoints.

import type { ProtocolLimits, Validator } from './genesis.ts'
import type { BlockId, Hash, Height, TimeMs, ValidatorIndex } from './primitives.ts'

/** Everything about a validator set that a request can change. */
export interface SetPlan {
  /** The protocol version in effect. */
  readonly protocol: number
  /** Length of an era in blocks; 0 for none. */
  readonly eraBlocks: number
  readonly limits: ProtocolLimits
  /** The registry: every current and former validator, each at a permanent index. Former validators have power 0. */
  readonly validators: readonly Validator[]
}

/** The validators and chain parameters at a height (protocol §3.8). */
export interface ValidatorSet extends SetPlan {
  /** Number of change requests applied so far; 0 is the genesis set. */
  readonly number: number
  /** First height of the first era; 0 for none. */
  readonly firstEra: Height
  /** Validators with evidence against them in the chain, ascending. Always empty in a set 0 without eras. */
  readonly convicted: readonly ValidatorIndex[]
  /** Canonical encoding. */
  readonly bytes: Uint8Array
  /** SHA-256 of `bytes`: the `validatorsHash` of headers. */
  readonly hash: Hash
}

/** A final block that an operator trusts out of band, with the validator set that follows it (docs/reference/proofs.md,
 *  "Checkpoints"). */
export interface Checkpoint {
  readonly height: Height
  readonly blockId: BlockId
  /** First height of `set`, which is in effect at the height after the block. */
  readonly from: Height
  readonly set: ValidatorSet
}

/** A change request: a proposed validator set. */
export interface SetRequest extends SetPlan {
  /** Number of the resulting set: the previous set's number + 1. */
  readonly number: number
  /** Expiry: the latest block time at which it may be included. */
  readonly until: TimeMs
}

/** A validator's signature over a request (kind `set-approval`). */
export interface SetApproval {
  readonly validator: ValidatorIndex
  readonly signature: Uint8Array
}

/** A validator's signed confirmation that its node is in sync and ready for a change request (kind `set-ready`). */
export interface SetReady {
  readonly validator: ValidatorIndex
  readonly time: TimeMs
  /** A recent block of the chain. */
  readonly height: Height
  readonly blockId: BlockId
  readonly signature: Uint8Array
}

/** A request with its signatures: the data of a message in `diseq/validators`. */
export interface SetChange {
  readonly request: SetRequest
  /** The signed bytes, exactly as sent on the wire. */
  readonly requestBytes: Uint8Array
  /** Ascending by validator. */
  readonly approvals: readonly SetApproval[]
  /** Ascending by validator. */
  readonly ready: readonly SetReady[]
}

/** Kinds of signatures in a set change. */
export type SetSignatureKind = 'set-approval' | 'set-ready'

/** A set's last block, its finalization, and the set in effect from the next height, all encoded. */
export interface SetLink {
  readonly header: Uint8Array
  readonly finalization: Uint8Array
  readonly set: Uint8Array
}
