// Reasons for rejecting a peer's frame, and helpers that build them for the
// verifier.
import type { Block, Height, Proposal, ValidatorIndex } from '../../../core/types/index.ts'

/** Reasons why a frame is invalid. All but the last hold for every node at any time. */
export type InvalidReason =
  /** Not a canonical frame encoding. */
  | 'malformed'
  /** Names a signer that is not a validator at its height. */
  | 'unknown-validator'
  | 'bad-signature'
  /** A certificate's signers are not distinct and ascending, or do not form a quorum. */
  | 'no-quorum'
  /** Its parts contradict each other. */
  | 'inconsistent'
  /** Evidence whose two signatures an honest validator could have made. */
  | 'no-offence'
  /** Possibly valid: this node does not yet know, or no longer knows, the validators or limits at the frame's height.
   *  The sender is not penalized. */
  | 'unknown-set'

export interface Fault {
  readonly rejected: InvalidReason
  readonly detail: string
}

/** Checks that a proposal matches its block. The decoder has already checked the id. */
export function faultOfProposedBlock(
  proposal: Proposal,
  { id, header, signature }: Block,
): Fault | undefined {
  if (id !== proposal.blockId) return fault('inconsistent', 'carries another block than it proposes')
  if (header.height !== proposal.height) return fault('inconsistent', 'a block of another height')
  if (header.view > proposal.view) return fault('inconsistent', 'a block of a later view')
  if (header.view < proposal.view) return undefined
  // A block that is first proposed in this view has the same signature as its proposal.
  if (header.leader !== proposal.leader) return fault('inconsistent', 'two leaders of one view')
  const same = Buffer.compare(signature, proposal.signature) === 0
  return same ? undefined : fault('inconsistent', 'two signatures of one proposal')
}

export function firstFault<T>(
  items: readonly T[],
  faultOf: (item: T) => Fault | undefined,
): Fault | undefined {
  for (const item of items) {
    const found = faultOf(item)
    if (found !== undefined) return found
  }
  return undefined
}

export function fault(rejected: InvalidReason, detail: string): Fault {
  return { rejected, detail }
}

export function unknownValidator(validator: ValidatorIndex): Fault {
  return fault('unknown-validator', `validator ${validator}`)
}

/** For a batch that only a later validator set could allow. */
export const notYetListable = fault('unknown-set', 'a batch that no set known to this node allows')

export function unknownSet(height: Height): Fault {
  return fault('unknown-set', `the validators of height ${height} are not known`)
}
