// Tracks the block interval as an exponential moving average. Timeouts that wait for a block scale with it.

/** Cap on a sample. A longer interval means that the chain was idle, not slow. */
const intervalMaxMs = 1_000
const gain = 1 / 4

export class BlockPace {
  #intervalMs = 0
  #lastMs = Number.NEGATIVE_INFINITY

  /** Mean time between blocks in milliseconds; 0 before the first block. */
  get intervalMs(): number {
    return this.#intervalMs
  }

  /** Call with the monotonic time whenever a block is finalized. */
  onFinal(nowMs: number): void {
    const sinceMs = Math.min(intervalMaxMs, nowMs - this.#lastMs)
    this.#lastMs = nowMs
    this.#intervalMs += (sinceMs - this.#intervalMs) * gain
  }
}
