// The block of a checkpoint, which the operator trusts from elsewhere. Keys of validators that left long ago could sign
// another history, and everything in it would verify. So the node takes no other block at this height. It stops where it
// meets one, because then either its chain or its checkpoint is wrong, and only its operator can tell which.
import { mark } from '../../util/marks.ts'
import type { Block, BlockId, Checkpoint, Height } from '../../types/index.ts'

export class OtherHistory extends Error {
  readonly code = 'other-history'

  constructor({ height, blockId }: Checkpoint, found: string) {
    super(
      `the checkpoint has block ${blockId} at height ${height}, but ${found}; confirm it with a trusted operator: if it is correct, remove this home's "database" directory, and restart with different "bootstrap" peers`,
    )
    this.name = 'OtherHistory'
  }
}

/** Call before a final block becomes part of the chain.
 *  @throws OtherHistory if the checkpoint names another one at its height. */
export function demandTrusted(
  checkpoint: Checkpoint | undefined,
  { height, id }: { readonly height: Height; readonly id: BlockId },
): void {
  if (checkpoint?.blockId === id) mark('a node reached the block of its checkpoint')
  if (checkpoint?.height === height && checkpoint.blockId !== id)
    throw new OtherHistory(checkpoint, `the validators known to this node finalized block ${id} there`)
}

/** Call with the next block before it is verified, because validators of another history would refuse it.
 *  @throws OtherHistory if it is the checkpoint's, and does not follow the last block here. */
export function demandSameHistory(
  checkpoint: Checkpoint | undefined,
  { id, header }: Pick<Block, 'id' | 'header'>,
  tip: { readonly height: Height; readonly blockId: BlockId },
): void {
  const isNext = header.height === tip.height + 1
  if (checkpoint?.blockId === id && isNext && header.previousBlockId !== tip.blockId)
    throw new OtherHistory(checkpoint, `that block does not follow this node's block ${tip.height}`)
}
