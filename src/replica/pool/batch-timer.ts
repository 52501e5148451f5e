// Decides when collected messages become a batch.
//
// The first message after a pause goes at once, so a client that waits for each message to be final loses no time. Under
// load a validator makes one batch a block, which leaves with its vote: each batch costs all nodes signatures and writes,
// and one that comes just before the others list their pools is final soonest.
import type { BlockInterval, Clock } from '../ports.ts'

export interface BatchTimerOptions {
  readonly clock: Clock
  readonly maxDelayMs: number
  readonly blockPace: BlockInterval
  /** Whether a block is under way, so that this validator votes soon. */
  readonly isBlockUnderWay: () => boolean
}

/** Time between two batches: in blocks, and the longest. Under load a few messages wait for this validator's vote, which
 *  comes once a block. Answers to clients wait with them, so others go sooner. */
const spacing = { usual: { blocks: 0.5, maxMs: 50 }, untilVote: { blocks: 1.25, maxMs: 125 } } as const
const fewMessages = 64
/** One client that sends message after message fills blocks with so many batches. More come from several validators. */
const lightBlockBatches = 2

export class BatchTimer {
  readonly #options: BatchTimerOptions
  readonly #onDue: () => void
  #planned: { readonly dueMs: number; readonly cancel: () => void } | undefined
  #isLoaded = false
  #lastBatchMs = Number.NEGATIVE_INFINITY

  constructor(options: BatchTimerOptions, onDue: () => void) {
    this.#options = options
    this.#onDue = onDue
  }

  /** Call when messages wait. A full batch is due at once, and further messages never put off the planned time. */
  plan({ count, isFull }: { readonly count: number; readonly isFull: boolean }): void {
    const { clock } = this.#options
    const nowMs = clock.elapsedMs()
    const dueMs = isFull ? nowMs : Math.max(nowMs, this.#lastBatchMs + this.#spacingMs(count))
    if (this.#planned !== undefined && this.#planned.dueMs <= dueMs) return
    this.cancel()
    this.#planned = { dueMs, cancel: clock.schedule(dueMs - nowMs, this.#onDue) }
  }

  /** Call when a batch is made, because it was due or leaves with a vote. */
  onBatch(): void {
    this.cancel()
    this.#lastBatchMs = this.#options.clock.elapsedMs()
  }

  onFinal(batchCount: number): void {
    this.#isLoaded = batchCount > lightBlockBatches
  }

  cancel(): void {
    this.#planned?.cancel()
    this.#planned = undefined
  }

  #spacingMs(count: number): number {
    const { maxDelayMs, blockPace, isBlockUnderWay } = this.#options
    const isVoteSoon = this.#isLoaded && isBlockUnderWay() && count < fewMessages
    const { blocks, maxMs } = isVoteSoon ? spacing.untilVote : spacing.usual
    return Math.max(maxDelayMs, Math.min(maxMs, blockPace.intervalMs * blocks))
  }
}
