// Block sync's ports: the functions that it needs from the node.
import type { Batch, Block, Finalization, Height, PeerId } from '../types/index.ts'
import type { SourcesOptions } from './sources.ts'
import type { Transfer } from './transfer.ts'

/** A final block as a peer sent it. */
export interface ReceivedBlock {
  readonly block: Block
  readonly finalization: Finalization
  readonly batches: readonly Batch[]
}

export interface SyncPorts extends SourcesOptions {
  /** Height of this node's last final block. */
  tipHeight(): Height
  /** Blocks of a range in ascending order, fewer if the peer has or sends fewer. Bounded in time and size. Rejects on
   *  failure. */
  downloadBlocks(
    peer: PeerId,
    range: { from: Height; count: number },
    watch: Pick<Transfer, 'signal' | 'onBytes'>,
  ): AsyncIterable<ReceivedBlock>
  /** Called with the error of a download that failed. */
  onDownloadFailed?(peer: PeerId, error: unknown): void
  /** Pre-verifies parts of a waiting block in the background, when this node is far behind. The block is applied
   *  afterwards regardless of the result. If omitted, nothing is pre-verified. */
  verifyAhead?(received: ReceivedBlock): Promise<void>
  /** Verifies a block's finalization and what that does not cover, then re-executes and stores it. Resolves to `stale` if
   *  the height was already final on this node, or to `refused` if the block is invalid and nothing was stored. On a
   *  local failure, such as a disk error, it tells the node to stop and rejects; sync then ends. */
  applyBlock(received: ReceivedBlock): Promise<'applied' | 'stale' | { readonly refused: string }>
  /** Peers that can be asked now. */
  connectedPeers(): readonly PeerId[]
  /** Reports a peer that sent something no honest peer sends. */
  reportPeer(peer: PeerId, reason: string): void
}
