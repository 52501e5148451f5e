// Consensus messages: votes, quorum certificates, proposals and equivocation evidence.

import type { Block } from './block.ts'
import type { PoolCommitment } from './message.ts'
import type { BlockId, Height, ValidatorIndex, View } from './primitives.ts'

export type VoteKind = 'notarize' | 'nullify' | 'finalize'

interface VoteBase {
  readonly height: Height
  readonly view: View
  readonly validator: ValidatorIndex
  readonly signature: Uint8Array
}
export interface BlockVote extends VoteBase {
  readonly kind: 'notarize' | 'finalize'
  readonly blockId: BlockId
}
export interface NullifyVote extends VoteBase {
  readonly kind: 'nullify'
}
export type Vote = BlockVote | NullifyVote

/** Signed content of a vote. */
export type VoteBody =
  | {
      readonly kind: 'notarize' | 'finalize'
      readonly height: Height
      readonly view: View
      readonly blockId: BlockId
    }
  | { readonly kind: 'nullify'; readonly height: Height; readonly view: View }

export interface CertificateSignature {
  readonly validator: ValidatorIndex
  readonly signature: Uint8Array
}
interface CertificateBase {
  readonly height: Height
  readonly view: View
  /** Strictly ascending by validator; their power is a quorum and every one verifies. */
  readonly signatures: readonly CertificateSignature[]
}
export interface Notarization extends CertificateBase {
  readonly kind: 'notarization'
  readonly blockId: BlockId
}
export interface Finalization extends CertificateBase {
  readonly kind: 'finalization'
  readonly blockId: BlockId
}
export interface Nullification extends CertificateBase {
  readonly kind: 'nullification'
}
export type Certificate = Notarization | Nullification | Finalization

/** A leader's single proposal in a view (protocol §3.6): a new block, or a re-proposal of a block notarized in a lower
 *  view. */
export interface Proposal {
  readonly height: Height
  readonly view: View
  readonly blockId: BlockId
  readonly leader: ValidatorIndex
  /** Over (height, view, blockId), kind `proposal`. For a new block it is the block's own signature. */
  readonly signature: Uint8Array
  /** Absent if a re-proposal refers to its block by id only; the receiver fetches it. */
  readonly block?: Block
  /** U(0) … U(view−1), or N(v',B) and U(v'+1) … U(view−1). Not covered by the signature, because certificates are
   *  self-authenticating. */
  readonly justification: readonly Certificate[]
}

/** A signed consensus message from a validator. */
export type Statement =
  | { readonly kind: 'pool-commitment'; readonly commitment: PoolCommitment }
  | { readonly kind: 'proposal'; readonly proposal: Proposal }
  | { readonly kind: 'vote'; readonly vote: Vote }

/** Kinds of signed payload on which a validator can equivocate. */
export type SignedKind = 'pool-commitment' | 'proposal' | VoteKind

/** A validator's signed bytes, exactly as sent on the wire. */
export interface SignedPayload {
  readonly kind: SignedKind
  readonly bytes: Uint8Array
  readonly signature: Uint8Array
}

/** Proof of equivocation: two conflicting signed payloads. They are ordered by bytes, then by kind. */
export interface Evidence {
  readonly validator: ValidatorIndex
  readonly height: Height
  readonly first: SignedPayload
  readonly second: SignedPayload
}
