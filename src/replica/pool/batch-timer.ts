// Batching policy: decides when acknowledged messages are published as a batch.
//
// The first message after an idle period is sent immediately, so a client that waits for each message's finality sees
// no added latency. Under load, a validator makes one batch per block and sends it with its vote. Fewer batches are
// cheaper, because each costs every node signature checks and writes. A batch sent with the vote is also finalized
// soonest, because it arrives just before the other validators list their pending batches for the next block.
// A lone sequential writer gets the longest spacing, which leaves the machine to its acknowledgements.
import type { BlockInterval, Clock } from '../ports.ts'
import { SequentialWriter } from './sequential-writer.ts'

export interface BatchTimerOptions {
  readonly clock: Clock
  readonly maxDelayMs: number
  readonly blockPace: BlockInterval
  /** Whether a block is in progress, so that this validator will vote soon. */
  readonly isBlockUnderWay: () => boolean
  readonly validatorCount: () => number
}

/** Time between batches, as a multiple of the block interval, with a cap in milliseconds. Under load, a small batch
 *  waits for this validator's vote, which comes once per block. A batch of `fewMessages` or more is worth its
 *  cost, and does not wait for the vote. */
const spacing = { usual: { blocks: 0.5, maxMs: 50 }, untilVote: { blocks: 1.25, maxMs: 125 } } as const
const fewMessages = 64
/** With more validators the caps grow in proportion, because every node processes the batches of all. */
const cappedValidators = 4
/** Batches per block that a single sequential client produces. A block with more batches implies that several
 *  validators are receiving messages, which counts as load. */
const lightBlockBatches = 2

export class BatchTimer {
  readonly writer: SequentialWriter
  readonly #options: BatchTimerOptions
  readonly #onDue: () => void
  #planned: { readonly dueMs: number; readonly cancel: () => void } | undefined
  #isLoaded = false
  #lastBatchMs = Number.NEGATIVE_INFINITY

  constructor(options: BatchTimerOptions, onDue: () => void) {
    this.writer = new SequentialWriter(options.clock)
    this.#options = options
    this.#onDue = onDue
  }

  /** Whether a batch of this many messages is due now. */
  isDue(count: number): boolean {
    return this.#lastBatchMs + this.#spacingMs(count) <= this.#options.clock.elapsedMs()
  }

  /** Whether this many messages should be sent with a vote, although their batch is not due. */
  joinsVote(count: number): boolean {
    return !this.#isHeldForWriter(count)
  }

  /** Call when messages wait for a batch. New messages never postpone it. */
  plan(count: number): void {
    const { clock } = this.#options
    const nowMs = clock.elapsedMs()
    const dueMs = Math.max(nowMs, this.#lastBatchMs + this.#spacingMs(count))
    if (this.#planned !== undefined && this.#planned.dueMs <= dueMs) return
    this.cancel()
    this.#planned = { dueMs, cancel: clock.schedule(dueMs - nowMs, this.#onDue) }
  }

  /** Call when a batch is made, whether on the timer or along with a vote. */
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

  #isHeldForWriter(count: number): boolean {
    return this.writer.isAlone && count < fewMessages
  }

  #spacingMs(count: number): number {
    const { maxDelayMs, blockPace, isBlockUnderWay, validatorCount } = this.#options
    if (this.#isHeldForWriter(count)) return Math.max(maxDelayMs, spacing.untilVote.maxMs)
    const isVoteSoon = this.#isLoaded && isBlockUnderWay() && count < fewMessages
    const { blocks, maxMs } = isVoteSoon ? spacing.untilVote : spacing.usual
    const capMs = maxMs * Math.max(1, validatorCount() / cappedValidators)
    return Math.max(maxDelayMs, Math.min(capMs, blockPace.intervalMs * blocks))
  }
}
