// Single lookup for every batch that this node holds: in the mempool, awaiting admission, needed by a block of the
// current height, or listed in this validator's pool commitment (its signed list of pending batches).
//
// Peers may request a listed batch until the commitment's height is final, even if the pool drops the batch before
// then. The pool may do so when a commitment for the next height is signed in advance: the current height's block may
// then leave a listed batch with no usable message. The next block still needs that batch if enough validators (more
// than f voting power) listed it. If they all dropped it, no one could build or verify that block.
import type { Mempool } from '../../mempool/index.ts'
import type { Batch, BatchId, Height } from '../../types/index.ts'

interface Listed {
  readonly batch: Batch
  /** Height of the highest commitment that lists the batch. */
  readonly height: Height
}

interface OrphanLookup {
  get(id: BatchId): { readonly batch: Batch } | undefined
}

export class HeldBatches {
  readonly #mempool: Pick<Mempool, 'get'>
  readonly #orphans: OrphanLookup | undefined
  /** Bounded by the entries of two commitments: a validator makes one per height, at most one height ahead. */
  readonly #listed = new Map<BatchId, Listed>()
  /** Batches awaiting admission to the pool, which may still reject them. Bounded by `PoolAdmission`. */
  readonly #offered = new Map<BatchId, Batch>()
  /** Batches that a block of this height needs, even if the pool rejects them. A value is undefined until its batch
   *  arrives. Bounded by the block limits. */
  readonly #needed = new Map<BatchId, Batch | undefined>()

  constructor(mempool: Pick<Mempool, 'get'>, orphans?: OrphanLookup) {
    this.#mempool = mempool
    this.#orphans = orphans
  }

  get(id: BatchId): Batch | undefined {
    return (
      this.#mempool.get(id) ??
      this.#listed.get(id)?.batch ??
      this.#offered.get(id) ??
      this.#needed.get(id) ??
      this.#orphans?.get(id)?.batch
    )
  }

  /** Holds a batch until the pool accepts or rejects it. */
  offer(batch: Batch): void {
    this.#offered.set(batch.id, batch)
  }

  /** Call when the pool has accepted or rejected the batch. */
  answered(id: BatchId): void {
    this.#offered.delete(id)
  }

  /** Notes that a block of this height needs the batch, so that the batch is retained when it arrives. */
  need(id: BatchId): void {
    if (!this.#needed.has(id)) this.#needed.set(id, undefined)
  }

  /** Whether a block of this height needs the batch. */
  isNeeded(id: BatchId): boolean {
    return this.#needed.has(id)
  }

  /** Call with every verified batch. */
  arrived(batch: Batch): void {
    if (this.#needed.has(batch.id)) this.#needed.set(batch.id, batch)
  }

  /** Retains the batches listed in a commitment for `height`. */
  list(height: Height, batches: Iterable<Batch>): void {
    for (const batch of batches) {
      const known = this.#listed.get(batch.id)
      if (known === undefined || known.height < height) this.#listed.set(batch.id, { batch, height })
    }
  }

  isListed(id: BatchId): boolean {
    return this.#listed.has(id)
  }

  /** Whether a listed batch must be retained once `finalHeight` is final. */
  isKeptAt(id: BatchId, finalHeight: Height): boolean {
    const listed = this.#listed.get(id)
    return listed !== undefined && listed.height > finalHeight
  }

  /** Listed batches that peers no longer need once `finalHeight` is final. */
  doneAt(finalHeight: Height): BatchId[] {
    return [...this.#listed].filter(([, { height }]) => height <= finalHeight).map(([id]) => id)
  }

  /** Drops batches that were kept for heights up to `finalHeight`. */
  settle(finalHeight: Height): void {
    for (const id of this.doneAt(finalHeight)) this.#listed.delete(id)
    this.#needed.clear()
  }
}
