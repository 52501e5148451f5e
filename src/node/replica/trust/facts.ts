// What a node knows about its chain, and on whose authority (protocol R1 to R3).
import type { BlockId, Checkpoint, Hash, Height, ValidatorSet } from '../../../core/types/index.ts'

/** Why the node trusts a fact: it verified the block itself (genesis included), its operator named it, a header that is
 *  tied to the anchor names it, or validators after the anchor signed it. */
export type Source = 'own' | 'checkpoint' | 'header' | 'signatures'

export interface BlockAt {
  readonly height: Height
  readonly blockId: BlockId
}

export interface KnownId extends BlockAt {
  readonly source: Source
}

/** Heights at which a validator set is known to be in force. It may be in force at others too, but a set never returns
 *  once another has followed it. */
export interface Term {
  readonly from: Height
  readonly to: Height
  readonly hash: Hash
}

/** The blocks that a node has verified. A damaged database may have lost anything but `tip`. */
export interface OwnFacts {
  readonly tip: BlockAt
  /** Few ids are recorded below this height. */
  readonly firstHeight: Height
  readonly idAt: (height: Height) => BlockId | undefined
  /** The sets that follow the last readable header of each database, oldest first. */
  readonly nextTerms: readonly Term[]
  /** The term of the newest stored set, if no header is readable. */
  readonly storedTerm?: Term | undefined
  /** The sets of `nextTerms`, as far as they are readable. */
  readonly sets: readonly ValidatorSet[]
  /** The intact database that the node serves: its last height, and every set that has signed a block or link in it. */
  readonly served?: { readonly height: Height; readonly signers: readonly Hash[] } | undefined
}

/** The verdict on something that a peer sent. */
export type Checked<Value> =
  { readonly kind: 'accepted'; readonly value: Value } | { readonly kind: 'invalid'; readonly reason: string }

/** An honest peer may send something `unrelated`: it may know later sets than this node, or have other older links. */
export type Judged<Value> = Checked<Value> | { readonly kind: 'unrelated' }

export const unrelated = { kind: 'unrelated' } as const
export const invalid = (reason: string) => ({ kind: 'invalid', reason }) as const
export const accepted = <Value>(value: Value) => ({ kind: 'accepted', value }) as const

/** The node's chain or its checkpoint is wrong, and only the operator can decide which. */
export class OtherHistory extends Error {
  override readonly name = 'OtherHistory'
  readonly code = 'other-history'

  /** @param found what contradicts the checkpoint or, without one, the node's own blocks. */
  constructor(checkpoint: Pick<Checkpoint, 'height' | 'blockId'> | undefined, found: string) {
    super(
      checkpoint === undefined
        ? `the peers' chain is another history than this node's: ${found}; set a recent checkpoint from a trusted operator`
        : `the checkpoint has block ${checkpoint.blockId} at height ${checkpoint.height}, but ${found}; confirm it with a trusted operator, then remove the checkpoint if it is wrong, or else this home's "database" directory and any "database.damaged"`,
    )
  }
}

export function covers({ from, to }: Term, height: Height): boolean {
  return from <= height && height <= to
}

export function overlap(a: Term, b: Term): boolean {
  return a.from <= b.to && b.from <= a.to
}
