// When a node publishes acknowledged messages as a batch: at once if it has published nothing in the last half block
// interval, and otherwise with its next vote, at the end of its rest (block-rest.ts), or when that time ends.
//
// Every batch costs every node signature checks and writes, and more than a few per block gain nothing. A batch that
// goes with a vote is final soonest, because it arrives just before the validators list their batches for the next block.
import type { Mempool } from '../../mempool/index.ts'
import type { BlockInterval, Clock } from '../ports.ts'

export interface BatchTimerOptions {
  readonly clock: Clock
  /** The shortest time between batches, except for those that go with a vote or end a rest. */
  readonly spacingMinMs: number
  readonly blockPace: BlockInterval
  readonly rest?: { readonly isResting: boolean } | undefined
  readonly validatorCount: () => number
  readonly mempool: Pick<Mempool, 'pinnedBytes'>
}

/** The time between batches has a cap, which grows with the validators beyond four, because every node processes the
 *  batches of all. A long interval means an idle chain if this node's batches are final or it rests between blocks, and
 *  otherwise slow blocks, which more batches would slow further. */
const spacingMax = { idleMs: 50, busyMs: 125, validators: 4 } as const

export class BatchTimer {
  readonly #options: BatchTimerOptions
  readonly #onDue: () => void
  #cancel: (() => void) | undefined
  #lastBatchMs = Number.NEGATIVE_INFINITY

  constructor(options: BatchTimerOptions, onDue: () => void) {
    this.#options = options
    this.#onDue = onDue
  }

  get isDue(): boolean {
    return this.#leftMs <= 0
  }

  /** Call when messages wait for a batch. Later messages never postpone it. */
  plan(): void {
    this.#cancel ??= this.#options.clock.schedule(this.#leftMs, this.#onDue)
  }

  /** Call when a block is final and the pool has been updated, which may bring the next batch forward. */
  onFinal(): void {
    if (this.#cancel === undefined) return
    this.cancel()
    this.plan()
  }

  /** Call when a batch is made, for whatever reason. */
  onBatch(): void {
    this.cancel()
    this.#lastBatchMs = this.#options.clock.elapsedMs()
  }

  cancel(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }

  get #leftMs(): number {
    const { clock, spacingMinMs, blockPace, validatorCount, mempool, rest } = this.#options
    const capMs = mempool.pinnedBytes > 0 && rest?.isResting !== true ? spacingMax.busyMs : spacingMax.idleMs
    const maxMs = capMs * Math.max(1, validatorCount() / spacingMax.validators)
    const spacingMs = Math.max(spacingMinMs, Math.min(maxMs, blockPace.intervalMs / 2))
    return Math.max(0, this.#lastBatchMs + spacingMs - clock.elapsedMs())
  }
}
