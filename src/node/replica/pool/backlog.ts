// Backpressure: limits how many accepted bytes may await finality. The limit follows the rate at which blocks drain the
// pool, and that rate is measured only during a backlog. A burst after an idle period is therefore accepted. Load
// beyond the network's capacity is refused early, while clients can still try another node. A halted chain yields no
// measurements, so the last rate applies or, if there is none, the pool's own limits.
//
// All byte counts include the overhead that the pool adds for each batch and message.

/** A backlog starts at this many pending bytes, and ends below half as many. */
const minBytes = 1024 * 1024
/** Minimum measurement time before the rate is used. */
const believedAfterMs = 500
/** Time constant of the moving average's exponential decay. */
const memoryMs = 5_000

export class Backlog {
  readonly #maxWaitMs: number
  /** Exponentially weighted totals of drained bytes and elapsed time; undefined without a backlog. */
  #taken: { readonly bytes: number; readonly ms: number; readonly sinceMs: number } | undefined
  #lastBlockMs = Number.NEGATIVE_INFINITY

  /** @param maxWaitMs maximum expected wait for accepted messages. */
  constructor(maxWaitMs: number) {
    this.#maxWaitMs = maxWaitMs
  }

  /** Limit on pending bytes. Infinite while the rate is unknown. */
  get maxBytes(): number {
    if (this.#taken === undefined) return Number.POSITIVE_INFINITY
    const { bytes, ms, sinceMs } = this.#taken
    if (sinceMs < believedAfterMs) return Number.POSITIVE_INFINITY
    return Math.max(minBytes, (this.#maxWaitMs * bytes) / ms)
  }

  /** Time to drain `bytes` at the measured rate; undefined without a backlog. */
  waitMsOf(bytes: number): number | undefined {
    return this.#taken === undefined || this.#taken.bytes === 0
      ? undefined
      : (bytes * this.#taken.ms) / this.#taken.bytes
  }

  /** Call when a block is finalized.
   *  @param nowMs monotonic time.
   *  @param takenBytes bytes of this node's accepted messages that the block removed from the pool.
   *  @param waitingBytes bytes of accepted messages that remain in the pool. */
  onBlock({
    nowMs,
    takenBytes,
    waitingBytes,
  }: {
    nowMs: number
    takenBytes: number
    waitingBytes: number
  }): void {
    const tookMs = nowMs - this.#lastBlockMs
    this.#lastBlockMs = nowMs
    if (this.#taken === undefined) {
      if (waitingBytes >= minBytes) this.#taken = { bytes: 0, ms: 0, sinceMs: 0 }
      return
    }
    if (waitingBytes < minBytes / 2) {
      this.#taken = undefined
      return
    }
    const { bytes, ms, sinceMs } = this.#taken
    const kept = Math.exp(-tookMs / memoryMs)
    // Apply the decay within a long interval too, so that an hour-long halt does not outweigh everything after it.
    const countedMs = memoryMs * (1 - kept)
    const countedBytes = tookMs === 0 ? takenBytes : takenBytes * (countedMs / tookMs)
    this.#taken = {
      bytes: kept * bytes + countedBytes,
      ms: kept * ms + countedMs,
      sinceMs: sinceMs + tookMs,
    }
  }
}
