// The orphan pool: batches that arrived before a predecessor (protocol O2) or while the mempool was full. A batch's
// predecessors are the batches from the same author that must be ordered before it. Orphans wait outside the mempool,
// so this validator does not list them in a pool commitment, and they trigger no
// block. A predecessor that never arrives costs only space in this bounded buffer, and a peer retransmits an evicted
// orphan later (K4). This file decides when to retry an orphan; pool-admission.ts performs the retry.
import { BoundedMap } from '../../../util/bounded-map.ts'
import { chargeOf, type Mempool, type Origin } from '../../../core/mempool/index.ts'
import type { Batch, BatchId, PoolCommitment } from '../../../core/types/index.ts'
import type { HeldBatches } from '../blocks/held-batches.ts'

/** Limits of the buffer. Bytes include the pool's overhead for each batch and message (`chargeOf`). */
const max = { bytes: 32 * 1024 * 1024, batches: 4_096 } as const
/** Limit on the orphans that are retried at once when the pool has room again. Each retry costs a lookup of its
 *  messages. */
const retriedMax = { batches: 32, messages: 5_000 } as const

export interface Orphan {
  readonly batch: Batch
  from: Origin
  /** Predecessors that are in neither the pool nor the chain. Empty if the batch is only waiting for capacity. */
  readonly missing: Set<BatchId>
  /** Predecessors that are known to be no longer pending (O4). */
  released: readonly BatchId[]
}

export class Orphans {
  readonly #mempool: Pick<Mempool, 'hasRoomFor'>
  readonly #batches: Pick<HeldBatches, 'hold' | 'release'>
  /** Oldest first. */
  readonly #orphans = new Map<BatchId, Orphan>()
  readonly #waitingFor = new Map<BatchId, Set<Orphan>>()
  readonly #gone = new BoundedMap<BatchId, true>(max.batches)
  #bytes = 0

  constructor({ mempool, batches }: { readonly mempool: Mempool; readonly batches: HeldBatches }) {
    this.#batches = batches
    this.#mempool = mempool
  }

  get count(): number {
    return this.#orphans.size
  }

  get(id: BatchId): Orphan | undefined {
    return this.#orphans.get(id)
  }

  /** Whether a batch was recently passed to `onGone`. */
  isGone(id: BatchId): boolean {
    return this.#gone.touch(id) !== undefined
  }

  /** Evicts the oldest orphans if the limits are exceeded. */
  add(orphan: Orphan): void {
    this.remove(orphan.batch.id)
    this.#orphans.set(orphan.batch.id, orphan)
    this.#batches.hold(orphan.batch)
    for (const id of orphan.missing)
      this.#waitingFor.set(id, (this.#waitingFor.get(id) ?? new Set<Orphan>()).add(orphan))
    this.#bytes += chargeOf(orphan.batch)
    for (const oldest of this.#orphans.keys()) {
      if (this.#bytes <= max.bytes && this.#orphans.size <= max.batches) break
      this.remove(oldest)
    }
  }

  remove(id: BatchId): void {
    const orphan = this.#orphans.get(id)
    if (orphan === undefined) return
    this.#orphans.delete(id)
    this.#batches.release(orphan.batch)
    this.#bytes -= chargeOf(orphan.batch)
    this.#stopWaiting(orphan)
  }

  clear(): void {
    for (const id of this.#orphans.keys()) this.remove(id)
  }

  /** Call when a batch has entered the pool. Returns the orphans that it unblocks. */
  onPooled(id: BatchId): Orphan[] {
    this.remove(id)
    const waiting = [...(this.#waitingFor.get(id) ?? [])]
    this.#waitingFor.delete(id)
    for (const { missing } of waiting) missing.delete(id)
    return waiting.filter(({ missing }) => missing.size === 0)
  }

  /** Like `onPooled`, for a batch that is final, or that is unusable and has no pending predecessor. */
  onGone(id: BatchId): Orphan[] {
    this.#gone.set(id, true)
    return this.onPooled(id)
  }

  /** Call with the batch ids in a release: an author's notice that those batches need no longer wait for their
   *  predecessors (O4). Returns the orphans that the release unblocks. */
  onRelease(ids: readonly BatchId[], author: Batch['author']): Orphan[] {
    return ids
      .flatMap((id) => this.#orphans.get(id) ?? [])
      .filter((orphan) => orphan.batch.author === author && this.#release(orphan))
  }

  /** Call with a pool commitment for the current or an earlier height. An orphan that the commitment lists may use the
   *  pool capacity reserved for the commitment's validator. If the commitment lists none of the orphan's missing
   *  predecessors, they are no longer pending (O4), and the orphan stops waiting. A batch that one validator has
   *  admitted thus reaches the other validators even if its author has failed. */
  onListed({ validator, entries }: Pick<PoolCommitment, 'validator' | 'entries'>): void {
    const orphans = entries.flatMap(({ batchId }) => this.#orphans.get(batchId) ?? [])
    if (orphans.length === 0) return
    const listed = new Set(entries.map(({ batchId }) => batchId))
    const lister = { kind: 'lister', validator } as const
    for (const orphan of orphans) {
      if (this.#mempool.hasRoomFor(orphan.batch, lister)) orphan.from = lister
      if (![...orphan.missing].some((id) => listed.has(id))) this.#release(orphan)
    }
  }

  /** Selects orphans that have all their predecessors and now fit in the pool. The peers that sent them take turns.
   *  Each peer's oldest orphan comes first, and then its others, smallest first. A quiet namespace is thus not starved
   *  by a flood that uses up the quota of the same node. */
  withRoom(): Orphan[] {
    const ready = [...this.#orphans.values()].filter(
      ({ batch, from, missing }) => missing.size === 0 && this.#mempool.hasRoomFor(batch, from),
    )
    const byRelayer = Map.groupBy(ready, ({ batch, from }) =>
      from.kind === 'peer' ? from.peer : from.kind === 'lister' ? from.validator : batch.author,
    )
    const turns = [...byRelayer.values()].flatMap((own) => {
      const bySize = own.slice(1).sort((a, b) => a.batch.bytes.length - b.batch.bytes.length)
      return [...own.slice(0, 1), ...bySize].map((orphan, turn) => ({ orphan, turn }))
    })
    const chosen: Orphan[] = []
    let messages = 0
    for (const { orphan } of turns.sort((a, b) => a.turn - b.turn)) {
      if (chosen.length >= retriedMax.batches || messages >= retriedMax.messages) break
      chosen.push(orphan)
      messages += orphan.batch.messages.length
    }
    return chosen
  }

  /** Returns false if the orphan was not waiting for a predecessor. */
  #release(orphan: Orphan): boolean {
    if (orphan.missing.size === 0) return false
    this.#stopWaiting(orphan)
    orphan.released = [...orphan.released, ...orphan.missing]
    orphan.missing.clear()
    return true
  }

  #stopWaiting(orphan: Orphan): void {
    for (const id of orphan.missing) {
      const waiting = this.#waitingFor.get(id)
      waiting?.delete(orphan)
      if (waiting?.size === 0) this.#waitingFor.delete(id)
    }
  }
}
