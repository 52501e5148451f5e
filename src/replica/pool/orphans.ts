// The orphan pool: batches that arrived before a predecessor (protocol O2) or while the mempool was full. They wait
// outside the mempool, so they are never listed and do not start a height. A predecessor that never arrives costs only
// this bounded buffer, and an evicted orphan is retransmitted by a peer later (K4). This file decides when to retry an
// orphan; pool-admission.ts performs the retry.
import { BoundedMap } from '../../util/bounded-map.ts'
import { chargeOf, type Mempool, type Origin } from '../../mempool/index.ts'
import type { Batch, BatchId, PoolCommitment } from '../../types/index.ts'

/** Bytes are counted as charged by the pool. */
const max = { bytes: 32 * 1024 * 1024, batches: 4_096 } as const
/** Limit on orphans retried at once for capacity. Each retry costs a lookup of its messages. */
const retriedMax = { batches: 32, messages: 5_000 } as const

export interface Orphan {
  readonly batch: Batch
  from: Origin
  /** Predecessors that are in neither the pool nor the chain. Empty if the batch is only waiting for capacity. */
  readonly missing: Set<BatchId>
  /** Whether its predecessors are known to be gone (O4). */
  isReleased: boolean
}

export class Orphans {
  readonly #mempool: Pick<Mempool, 'hasRoomFor'>
  /** Oldest first. */
  readonly #orphans = new Map<BatchId, Orphan>()
  readonly #waitingFor = new Map<BatchId, Set<Orphan>>()
  readonly #gone = new BoundedMap<BatchId, true>(max.batches)
  #bytes = 0

  constructor(mempool: Pick<Mempool, 'hasRoomFor'>) {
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
    this.#bytes -= chargeOf(orphan.batch)
    this.#stopWaiting(orphan)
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

  /** O4: call with the batch ids in a release. Returns the orphans that it unblocks. */
  onRelease(ids: readonly BatchId[], author: Batch['author']): Orphan[] {
    return ids
      .flatMap((id) => this.#orphans.get(id) ?? [])
      .filter((orphan) => orphan.batch.author === author && this.#release(orphan))
  }

  /** Call with a commitment for the current or an earlier height. A listed orphan may use the listing validator's
   *  reserved capacity. A validator lists a batch without its predecessors only if they are gone (O4), so a batch that
   *  one validator has admitted reaches the others even if its author has failed. */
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

  /** Selects orphans that have all their predecessors and now fit in the pool. Sources are served round-robin, each
   *  with its oldest orphan first and then by size, so that a quiet namespace is not starved by a flood that uses up
   *  its node's quota. */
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
    orphan.missing.clear()
    orphan.isReleased = true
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
