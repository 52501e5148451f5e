// Enforces the operator's trusted checkpoint, a block that the chain must contain. It defends against long-range
// attacks, in which the keys of former validators sign an alternative history that verifies. The node accepts no other
// block at the checkpoint's height, and stops if it sees one. Either its chain or its checkpoint is then wrong, and
// only the operator can decide which.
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

/** Call before appending a final block.
 *  @throws OtherHistory if the block is at the checkpoint's height but is not the checkpoint's block. */
export function requireTrusted(
  checkpoint: Checkpoint | undefined,
  { height, id }: { readonly height: Height; readonly id: BlockId },
): void {
  if (checkpoint?.blockId === id) mark('a node reached the block of its checkpoint')
  if (checkpoint?.height === height && checkpoint.blockId !== id)
    throw new OtherHistory(checkpoint, `the validators known to this node finalized block ${id} there`)
}

/** Call before verifying the next block's signatures. If this node is on another history, its validator set would
 *  reject the checkpoint's block as invalid, and the conflict would go unnoticed.
 *  @throws OtherHistory if the block is the checkpoint's block but does not extend the local tip. */
export function requireSameHistory(
  checkpoint: Checkpoint | undefined,
  { id, header }: Pick<Block, 'id' | 'header'>,
  tip: { readonly height: Height; readonly blockId: BlockId },
): void {
  const isNext = header.height === tip.height + 1
  if (checkpoint?.blockId === id && isNext && header.previousBlockId !== tip.blockId)
    throw new OtherHistory(checkpoint, `that block does not follow this node's block ${tip.height}`)
}
