// Error codes for proof verification. Callers branch on the code; the detail is human-readable.

/** Why a verifier refused a proof. docs/reference/proofs.md describes each code. */
export type Refusal =
  /** The input is not structured as a proof. */
  | 'malformed'
  /** It is another kind of proof. */
  | 'other-type'
  /** A header does not decode. */
  | 'bad-header'
  /** A header belongs to another chain. */
  | 'other-chain'
  /** A header names a validator set other than the trusted one for its height. */
  | 'other-validators'
  /** The set does not match the header's next validator set, or the header does not change the set. */
  | 'other-set'
  /** The set does not decode. */
  | 'bad-set'
  /** The finalization does not decode. */
  | 'bad-finalization'
  /** The finalization and the header have different heights. */
  | 'other-height'
  /** The finalization is for another block. */
  | 'other-block'
  /** The finalization's view precedes the view in which the block was built. */
  | 'early-view'
  /** A signer is not a validator, or has no power at this height. */
  | 'unknown-validator'
  /** The signers have less power than a quorum. */
  | 'no-quorum'
  /** A signature is invalid. */
  | 'bad-signature'
  /** A message does not decode. */
  | 'bad-message'
  /** The proof is for another message. */
  | 'other-message'
  /** The message is not at this index in the block. */
  | 'not-in-sequence'
  /** A message or the proof is for another namespace. */
  | 'other-namespace'
  /** The namespace's messages are not in ascending order within the block. */
  | 'out-of-order'
  /** These are not the namespace's messages in this block, or not all of them. */
  | 'not-in-namespaces'
  /** The neighbours do not enclose the namespace. */
  | 'not-between'
  /** The neighbours are not the block's leaves at these indexes. */
  | 'other-neighbours'
  /** A header is not the child of the previous one. */
  | 'broken-link'
  /** A header's time is not later than the previous header's. */
  | 'time-goes-back'
  /** The headers do not continue from the trusted block. */
  | 'not-after-trusted'
  /** The headers do not cover the requested heights. */
  | 'other-range'
  /** The header after a jump does not commit to this summary of the blocks from the jump's header on. */
  | 'other-summary'
  /** A jump leaves the term of a validator set. */
  | 'skips-set'
  /** A jump covers the checkpoint. */
  | 'skips-trusted'
  /** The proof is for another trie key. */
  | 'other-key'
  /** The nodes do not show that the key is in the trie. */
  | 'not-in-trie'
  /** The nodes do not show that the key is absent from the trie. */
  | 'not-absent'
  /** The evidence does not decode, or its two statements do not conflict. */
  | 'bad-evidence'
  /** The node's key is invalid. */
  | 'bad-node-key'
  /** Both are the same block. */
  | 'same-block'
  /** The blocks have different heights. */
  | 'two-heights'

/** Appended to the detail of a failure that was probably caused by another network's genesis file. */
export const otherGenesisHint = 'no validator in this genesis file signed it'

export interface Refused {
  readonly ok: false
  readonly reason: Refusal
  /** Human-readable location and nature of the error; may be empty. */
  readonly detail: string
}

export type Verdict<T> = ({ readonly ok: true } & T) | Refused

/** Thrown and caught within this module. */
export class ProofRefused extends Error {
  readonly reason: Refusal
  readonly detail: string

  constructor(reason: Refusal, detail = '') {
    super(reason)
    this.reason = reason
    this.detail = detail
  }
}

/** Returns the result of `check`, or the reason why it refused the proof. Other errors are bugs in this library and
 *  are rethrown. */
export function verdictOf<T extends object>(check: () => T): Verdict<T> {
  try {
    return { ok: true, ...check() }
  } catch (error) {
    if (error instanceof ProofRefused) return { ok: false, reason: error.reason, detail: error.detail }
    throw error
  }
}

/** Refuses the proof unless the condition holds. */
export function ensure(condition: boolean, reason: Refusal, detail?: string): asserts condition {
  if (!condition) throw new ProofRefused(reason, detail)
}
