// Write-ahead buffer for the data that must be on disk before a signature is sent (protocol D1): the current height's
// certificates and blocks, and the batches that blocks and pool commitments refer to. The buffer is flushed in one
// write before signing. This class also tracks which batches are already on disk, so that they are not rewritten with
// every vote.
import { heightOf } from '../../codec/index.ts'
import type { Mempool } from '../../mempool/index.ts'
import type { ChainStore, HeightFrame, PoolBatch } from '../../storage/index.ts'
import type { Batch, BatchId, Block, Certificate, Height, TimeMs } from '../../types/index.ts'
import type { Clock } from '../ports.ts'

export interface PendingWritesOptions {
  readonly store: Pick<ChainStore, 'saveStep'>
  readonly mempool: Pick<Mempool, 'held' | 'isPinned'>
  readonly clock: Pick<Clock, 'nowMs'>
}

export class PendingWrites {
  readonly #options: PendingWritesOptions
  /** Batches on disk: those of the pool, and those that votes of this height depend on. */
  readonly #stored = new Set<BatchId>()
  /** Batches that were saved for a block but are not in the pool. The pool never reports their removal. */
  readonly #unpooled = new Set<BatchId>()
  /** Blocks and certificates to save with the next signature. */
  #frames: HeightFrame[] = []
  #batches = new Map<BatchId, PoolBatch>()

  constructor(options: PendingWritesOptions) {
    this.#options = options
  }

  /** Number of batches known to be on disk. */
  get storedCount(): number {
    return this.#stored.size
  }

  /** Whether data must be saved before the next signature. */
  get isUnsaved(): boolean {
    return this.#frames.length + this.#batches.size > 0
  }

  addCertificate(certificate: Certificate): void {
    this.#frames.push({ kind: 'certificate', certificate })
  }

  /** Adds a block and all of its batches, because proposing the block or voting for it depends on them. */
  addBlock(block: Block, batches: readonly Batch[]): void {
    const { clock, mempool } = this.#options
    this.#frames.push({ kind: 'block', block })
    const receivedAt = clock.nowMs()
    for (const batch of batches) {
      const held = mempool.held().get(batch.id)
      if (held === undefined) this.#unpooled.add(batch.id)
      this.addBatch(batch, held ?? receivedAt)
    }
  }

  /** Adds a batch with its `pinned` flag, which marks a batch from this node's clients. Without the flag, such a batch
   *  would not be retransmitted after a restart. */
  addBatch(batch: Batch, receivedAt: TimeMs): void {
    if (this.#stored.has(batch.id)) return
    const pinned = this.#options.mempool.isPinned(batch.id)
    this.#batches.set(batch.id, { batch, receivedAt, pinned })
  }

  /** Call when a batch has been persisted with the pool. */
  markStored(id: BatchId): void {
    this.#stored.add(id)
  }

  /** Flushes the buffer in one fsynced write. The data is on disk when the promise resolves. */
  save(): Promise<void> {
    const frames = this.#frames
    const batches = [...this.#batches.values()]
    this.#frames = []
    this.#batches = new Map()
    // Mark the batches before the write. A block may be finalized during the write, which removes the block's batches
    // from both the disk and `#stored`.
    for (const { batch } of batches) this.#stored.add(batch.id)
    return this.#options.store.saveStep({ frames, batches })
  }

  /** Call when a block has been appended.
   *  @param goneBatches the block's batches, and the other batches that left the pool when the block was appended. */
  onFinal(height: Height, goneBatches: Iterable<BatchId>): void {
    for (const id of goneBatches) this.forget(id)
    // The remaining unpooled batches belong to blocks that were not finalized. If another block needs such a batch, the
    // batch is written again.
    for (const id of this.#unpooled) if (!this.#options.mempool.held().has(id)) this.forget(id)
    this.#unpooled.clear()
    this.#frames = this.#frames.filter((frame) => heightOf(frame) > height)
  }

  /** Call when a batch has been deleted from disk. It is written again if it is needed later. */
  forget(id: BatchId): void {
    this.#stored.delete(id)
    this.#batches.delete(id)
  }
}
