import type { ProtocolLimits, Validator } from './genesis.ts'
import type { BlockId, Hash, Height, TimeMs, ValidatorIndex } from './primitives.ts'

/** Everything about a validator set that a request can change. */
export interface SetPlan {
  /** Number of the protocol's rules in force. */
  readonly protocol: number
  /** Length of an era in blocks; 0 for none. */
  readonly eraBlocks: number
  readonly limits: ProtocolLimits
  /** The roll: everybody who ever was a validator, at an index for ever. Who has left has power 0. */
  readonly validators: readonly Validator[]
}

/** The validators of a height, and the parameters of the chain there (protocol §3.8). */
export interface ValidatorSet extends SetPlan {
  /** Number of requests taken until then; 0 is the set of genesis. */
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

/** A final block that an operator trusts from elsewhere, with the validators after it (docs/proofs.md, "Checkpoints"). */
export interface Checkpoint {
  readonly height: Height
  readonly blockId: BlockId
  /** First height of `set`, which is in force at the height after the block. */
  readonly from: Height
  readonly set: ValidatorSet
}

/** A wanted validator set. */
export interface SetRequest extends SetPlan {
  /** Number of the set that it makes, which is one more than that of the set before it. */
  readonly number: number
  /** Last block time at which a block may take it. */
  readonly until: TimeMs
}

/** A validator's signature over a request (kind `set-approval`). */
export interface SetApproval {
  readonly validator: ValidatorIndex
  readonly signature: Uint8Array
}

/** A validator's signed word that its node follows the chain and is ready for a request (kind `set-ready`). */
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
  /** The signed bytes, exactly as they travel. */
  readonly requestBytes: Uint8Array
  /** Ascending by validator. */
  readonly approvals: readonly SetApproval[]
  /** Ascending by validator. */
  readonly ready: readonly SetReady[]
}

/** Kinds of signatures in a set change. */
export type SetSignatureKind = 'set-approval' | 'set-ready'

/** The last block of a set, its finalization, and the set in force from the next height on, all encoded. */
export interface SetLink {
  readonly header: Uint8Array
  readonly finalization: Uint8Array
  readonly set: Uint8Array
}
