// Drafts let a node acknowledge a small request after one write, without a batch per request for every validator to
// verify and store (protocol O6). A draft is an ordinary batch of this node, in its pool and on its disk, that no other
// node sees. Soon afterwards the drafts are merged into one batch that is published. After a crash they are restored
// and published as they are.
import type { Mempool } from '../../mempool/index.ts'
import type { Batch, BatchId, TimeMs } from '../../types/index.ts'
import type { HeldBatches } from '../blocks/held-batches.ts'
import type { Pending } from './prepared.ts'

export class Drafts {
  readonly #mempool: Pick<Mempool, 'drafts' | 'held' | 'hasMessage' | 'remove'>
  readonly #batches: Pick<HeldBatches, 'supersede'>
  /** The pool decides which of these are still drafts: a block or a renewal may have removed some. */
  readonly #itemsOf = new Map<BatchId, readonly Pending[]>()
  #count = 0
  #sizeBytes = 0

  constructor({
    mempool,
    batches,
  }: { readonly mempool: Mempool; readonly batches: Pick<HeldBatches, 'supersede'> }) {
    this.#mempool = mempool
    this.#batches = batches
  }

  /** Number of messages added since the last merge. */
  get count(): number {
    return this.#count
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** Call with each draft that has entered the pool. */
  add({ id }: Batch, items: readonly Pending[]): void {
    this.#itemsOf.set(id, items)
    this.#count += items.length
    for (const { sizeBytes } of items) this.#sizeBytes += sizeBytes
  }

  /** Removes the drafts from the pool, and has `replace` add batches of their pending messages.
   *  @param replace gets the time of the newest draft, which its batches must not precede. */
  merge(replace: (items: readonly Pending[], notBefore: TimeMs) => readonly Batch[]): void {
    const mempool = this.#mempool
    const ids = [...mempool.drafts.keys()]
    const items = ids.flatMap((id) => this.#itemsOf.get(id) ?? []).filter(({ id }) => mempool.hasMessage(id))
    const notBefore = ids.reduce((time, id) => Math.max(time, mempool.held().get(id) ?? 0), 0)
    this.#itemsOf.clear()
    this.#count = 0
    this.#sizeBytes = 0
    for (const id of ids) mempool.remove(id)
    // A single draft becomes the same batch again.
    const kept = new Set(replace(items, notBefore).map(({ id }) => id))
    this.#batches.supersede(ids.filter((id) => !kept.has(id)))
  }
}
