// The owner of every batch that is not final, in memory and on disk. Other parts only give reasons to hold a batch; this
// class alone decides what is written and deleted (protocol D1, D2). A batch is held for as long as
//
// - it is in the mempool;
// - it awaits admission to the mempool, in the lookup queue or as an orphan;
// - a block of the current height needs it; or
// - a signature of this validator depends on it, and that signature's height is not final. Peers may request a listed
//   batch until then, even if it has left the mempool. If all its listers dropped it, no one could build the block.
//
// One write is under way at a time, so they land in order. All that becomes due meanwhile shares the next.
import type { Mempool } from '../../../core/mempool/index.ts'
import type { ChainStore, HeightFrame, PoolBatch } from '../../../state/storage/index.ts'
import type { Batch, BatchId, Height } from '../../../core/types/index.ts'
import type { Clock } from '../ports.ts'

interface HeldBatchesOptions {
  readonly mempool: Pick<Mempool, 'get' | 'held' | 'isPinned'>
  readonly store: Pick<ChainStore, 'saveStep'>
  readonly clock: Pick<Clock, 'nowMs'>
}

interface Entry {
  readonly batch: Batch
  /** Calls of `hold` without a `release`. */
  holds: number
  /** The highest unfinished height with a signature that depends on the batch; 0 if there is none. */
  untilHeight: Height
  /** Where the batch is once all writes so far have completed. `pinned` marks one from this node's clients. */
  disk: 'absent' | 'saved' | 'pinned' | 'chain'
}

export class HeldBatches {
  readonly #options: HeldBatchesOptions
  /** A batch that is only in the mempool needs no entry. Each reason has its own bound. */
  readonly #entries = new Map<BatchId, Entry>()
  /** The batches that blocks of this height need, whether or not they have arrived. */
  readonly #needed = new Set<BatchId>()
  /** The batches that must be on disk after the next write. */
  readonly #due = new Set<Entry>()
  /** The rest of the next write. */
  readonly #frames: HeightFrame[] = []
  readonly #removed = new Set<BatchId>()
  readonly #removedLogEntries: number[] = []
  /** The write under way, and the one that waits for it. A failed write stays here, and fails all later ones. */
  #writing: Promise<void> | undefined
  #waiting: Promise<void> | undefined

  constructor(options: HeldBatchesOptions) {
    this.#options = options
  }

  get(id: BatchId): Batch | undefined {
    return this.#options.mempool.get(id) ?? this.#entries.get(id)?.batch
  }

  /** Call at startup with the saved pool. The next `collect` deletes the batches that have no reason by then. */
  restore(saved: readonly PoolBatch[]): void {
    for (const { batch, pinned } of saved) this.#entryOf(batch).disk = pinned ? 'pinned' : 'saved'
  }

  /** Holds a batch that awaits admission, until `release`. */
  hold(batch: Batch): void {
    this.#entryOf(batch).holds += 1
  }

  release(batch: Batch): void {
    const entry = this.#entryOf(batch)
    entry.holds -= 1
    if (entry.disk === 'absent' && !this.#hasReason(entry)) this.#drop(entry)
  }

  /** Notes that a block of this height needs the batch, so that the batch is held when it arrives. */
  need(id: BatchId): void {
    this.#needed.add(id)
  }

  isNeeded(id: BatchId): boolean {
    return this.#needed.has(id)
  }

  /** Call with every verified batch. */
  arrived(batch: Batch): void {
    if (this.#needed.has(batch.id)) this.#entryOf(batch)
  }

  /** Has the next `save` make a batch durable, because an acknowledgement or a signature will depend on it.
   *  @param untilHeight the signature's height. */
  keep(batch: Batch, untilHeight: Height = 0): void {
    const entry = this.#entryOf(batch)
    entry.untilHeight = Math.max(entry.untilHeight, untilHeight)
    this.#due.add(entry)
  }

  /** Has the next write delete these entries of the submission log (O6). Call after `keep` for the batches that replace
   *  them. */
  removeLogEntries(numbers: readonly number[]): void {
    // The log of a halted chain can have more entries than a call can have arguments.
    for (const number of numbers) this.#removedLogEntries.push(number)
  }

  /** Resolves when these frames and every kept batch are on disk. They share one fsynced write. */
  save(frames: readonly HeightFrame[] = []): Promise<void> {
    this.#frames.push(...frames)
    return this.#write()
  }

  /** Call before a block's write, which atomically moves its batches from the saved pool to the chain. A batch that is
   *  not on disk yet cannot rely on that write, which may complete after a signature is sent. */
  moveToChain(ids: readonly BatchId[]): void {
    for (const entry of ids.map((id) => this.#entries.get(id)))
      if (entry !== undefined && entry.disk !== 'absent') entry.disk = 'chain'
  }

  /** Ends the reasons that belong to heights up to `finalHeight`. */
  settle(finalHeight: Height): void {
    this.#needed.clear()
    for (const entry of this.#entries.values()) if (entry.untilHeight <= finalHeight) entry.untilHeight = 0
  }

  /** Like `save`, and in the same write deletes every batch that has no reason left. Call after each block. */
  collect(): Promise<void> {
    for (const entry of this.#entries.values()) {
      // A restart restores batches without checking their predecessors, so an orphan must not stay on disk.
      const isAwaiting = entry.holds > 0
      if (this.#hasReason({ ...entry, holds: 0 }) || (isAwaiting && entry.disk !== 'saved')) continue
      if (entry.disk === 'saved' || entry.disk === 'pinned') this.#removed.add(entry.batch.id)
      if (isAwaiting) entry.disk = 'absent'
      else this.#drop(entry)
    }
    return this.#write()
  }

  #hasReason({ batch: { id }, holds, untilHeight }: Entry): boolean {
    return holds > 0 || untilHeight > 0 || this.#needed.has(id) || this.#options.mempool.get(id) !== undefined
  }

  #entryOf(batch: Batch): Entry {
    const entry = this.#entries.get(batch.id) ?? { batch, holds: 0, untilHeight: 0, disk: 'absent' }
    this.#entries.set(batch.id, entry)
    return entry
  }

  #drop(entry: Entry): void {
    this.#entries.delete(entry.batch.id)
    this.#due.delete(entry)
  }

  #write(): Promise<void> {
    if (this.#waiting !== undefined) return this.#waiting
    if (this.#writing === undefined) return this.#startWrite()
    this.#waiting = this.#writing.then(() => {
      this.#waiting = undefined
      return this.#startWrite()
    })
    return this.#waiting
  }

  #startWrite(): Promise<void> {
    const batches = this.#takeDue()
    // A batch may have been kept again since it was removed.
    for (const { batch } of batches) this.#removed.delete(batch.id)
    const step = {
      batches,
      removedPoolBatches: [...this.#removed],
      removedLogEntries: this.#removedLogEntries.splice(0),
      frames: this.#frames.splice(0),
    }
    this.#removed.clear()
    if (Object.values(step).every(({ length }) => length === 0)) return Promise.resolve()
    this.#writing = this.#options.store.saveStep(step).then(() => {
      this.#writing = undefined
    })
    return this.#writing
  }

  /** The due batches that are not yet on disk as they should be. */
  #takeDue(): PoolBatch[] {
    const { mempool, clock } = this.#options
    const batches: PoolBatch[] = []
    for (const entry of this.#due) {
      const { batch, disk } = entry
      const pinned = mempool.isPinned(batch.id)
      if (disk !== 'absent' && !(disk === 'saved' && pinned)) continue
      entry.disk = pinned ? 'pinned' : 'saved'
      batches.push({ batch, receivedAt: mempool.held().get(batch.id) ?? clock.nowMs(), pinned })
    }
    this.#due.clear()
    return batches
  }
}
