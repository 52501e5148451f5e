// Converts this validator's statements between their unsigned, signed and
// recorded forms.
import {
  decodePoolCommitment,
  decodeProposalBody,
  decodeVoteBody,
  encodePoolCommitmentBody,
  encodeProposalBody,
  encodeVoteBody,
} from '../../../core/codec/index.ts'
import type { SigningRequest } from '../../../state/storage/index.ts'
import type {
  Height,
  PoolCommitment,
  Proposal,
  SignedPayload,
  Statement,
  ValidatorIndex,
  VoteBody,
} from '../../../core/types/index.ts'

/** A statement to be signed, with the data needed to build the message that carries it. */
export type Unsigned =
  | { readonly kind: 'vote'; readonly body: VoteBody }
  | { readonly kind: 'proposal'; readonly proposal: Omit<Proposal, 'leader' | 'signature'> }
  | {
      readonly kind: 'pool-commitment'
      readonly commitment: Pick<PoolCommitment, 'height' | 'time' | 'entries'>
    }

export function heightOfUnsigned(item: Unsigned): Height {
  if (item.kind === 'vote') return item.body.height
  return item.kind === 'proposal' ? item.proposal.height : item.commitment.height
}

export function requestOf(item: Unsigned): SigningRequest {
  switch (item.kind) {
    case 'vote':
      return { kind: item.body.kind, bytes: encodeVoteBody(item.body) }
    case 'proposal':
      return { kind: 'proposal', bytes: encodeProposalBody(item.proposal) }
    case 'pool-commitment':
      return { kind: 'pool-commitment', bytes: encodePoolCommitmentBody(item.commitment) }
  }
}

/** The statement with its signature.
 *  @param signed.bytes the exact bytes that were signed. */
export function complete(
  item: Unsigned,
  { validator, bytes, signature }: { validator: ValidatorIndex; bytes: Uint8Array; signature: Uint8Array },
): Statement {
  switch (item.kind) {
    case 'vote':
      return { kind: 'vote', vote: { ...item.body, validator, signature } }
    case 'proposal':
      return { kind: 'proposal', proposal: { ...item.proposal, leader: validator, signature } }
    case 'pool-commitment':
      return { kind: 'pool-commitment', commitment: { ...item.commitment, validator, bytes, signature } }
  }
}

/** Decodes a recorded signature into a statement; undefined if the signed bytes are invalid under this chain's rules. A
 *  proposal is returned without its block. */
export function statementOf(
  { kind, bytes, signature }: SignedPayload,
  { validator, entriesMax }: { readonly validator: ValidatorIndex; readonly entriesMax: number },
): Statement | undefined {
  switch (kind) {
    case 'pool-commitment': {
      const decoded = decodePoolCommitment({ validator, bytes, signature }, entriesMax)
      return decoded.ok ? { kind, commitment: decoded.value } : undefined
    }
    case 'proposal': {
      const decoded = decodeProposalBody(bytes)
      return decoded.ok
        ? { kind, proposal: { ...decoded.value, leader: validator, signature, justification: [] } }
        : undefined
    }
    default: {
      const decoded = decodeVoteBody(bytes)
      return decoded.ok ? { kind: 'vote', vote: { ...decoded.value, validator, signature } } : undefined
    }
  }
}
