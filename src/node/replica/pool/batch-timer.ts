// Spaces out a node's batches (protocol O6). Every batch costs every node a signature check and a write, so on a busy chain
// a validator publishes one per block: with its vote, or shortly before its rest ends (block-rest.ts). That batch arrives
// just before the validators list their batches for the next block, so an earlier one would be final no sooner.
//
// This timer covers the other cases: an idle chain, where a batch leaves at once; a follower, which publishes twice per
// block; and a block or a rest that takes long. The spacing counts from the node's last batch, so the first message after
// a pause never waits.
import type { Mempool } from '../../../core/mempool/index.ts'
import type { BlockInterval, Clock } from '../ports.ts'

export interface BatchTimerOptions {
  readonly clock: Clock
  /** The shortest time between batches, except for those that go with a vote or end a rest. */
  readonly spacingMinMs: number
  readonly blockPace: BlockInterval
  readonly rest?: { readonly isResting: boolean; readonly delaysHeight: boolean } | undefined
  /** Whether this node's votes, or the ends of its rests, publish its batches. */
  readonly publishesWithVote: () => boolean
  readonly validatorCount: () => number
  readonly mempool: Pick<Mempool, 'pinnedBytes' | 'held'>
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

  /** Call after a final block and at the end of a rest, which may bring the next batch forward. */
  replan(): void {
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
    const { clock, spacingMinMs } = this.#options
    return Math.max(0, this.#lastBatchMs + Math.max(spacingMinMs, this.#spacingMs) - clock.elapsedMs())
  }

  get #spacingMs(): number {
    const { blockPace, validatorCount, mempool, rest, publishesWithVote } = this.#options
    // No block is on its way, so this batch starts one.
    if (mempool.held().size === 0 && rest?.isResting !== true) return 0
    const isWaitingForBlock = mempool.pinnedBytes > 0 && rest?.delaysHeight !== true
    const capMs = isWaitingForBlock ? spacingMax.busyMs : spacingMax.idleMs
    const maxMs = capMs * Math.max(1, validatorCount() / spacingMax.validators)
    return Math.max(Math.min(maxMs, blockPace.intervalMs / 2), publishesWithVote() ? capMs : 0)
  }
}
