// Adaptive timeout for a height's first view, or consensus round (protocol V9). The timeout tracks measured view
// durations, within the operator's bounds, so that an offline leader costs little. The estimator is TCP's
// retransmission timer (RFC 6298): a smoothed mean and deviation. The timeout doubles for every view that ends without
// a block, until a view is measured again. The timeout only decides when a validator abandons a view, so a bad estimate
// costs time, never safety. Slow leaders can raise it, but not above the operator's upper bound.
//
// leader-turns.ts measures whole turns, but this timer only has to last until a block is notarized. Twice the longest
// recent turn would be simpler; between regions, it lets faulty leaders raise p99 by 20 to 120% more (simulated).

/** RFC 6298, section 2. */
const meanGain = 1 / 8
const deviationGain = 1 / 4
const deviations = 4
/** Factor on the estimate, to allow for a block with twice as many messages as recent blocks. */
const margin = 2

export class ViewPace {
  readonly #minMs: number
  readonly #configuredMaxMs: number
  readonly #neededMs: () => number
  #estimate: { readonly meanMs: number; readonly deviationMs: number } | undefined
  /** Number of views without a block since the last measured one. */
  #failures = 0
  /** The current view, and when its timer was armed. */
  #current: { readonly height: number; readonly view: number; readonly sinceMs: number } | undefined

  /** Timeout of the current height's first view. */
  #due: { readonly height: number; readonly ms: number } | undefined

  /** @param minMs lower bound of the timeout. If it is not below `maxMs`, the timeout is always `maxMs`.
   *  @param maxMs upper bound of the timeout, and its value until a view has been measured.
   *  @param neededMs raises the upper bound while the whole network is slow. */
  constructor({
    minMs,
    maxMs,
    neededMs = () => 0,
  }: { minMs: number; maxMs: number; neededMs?: () => number }) {
    this.#minMs = Math.min(minMs, maxMs)
    this.#configuredMaxMs = maxMs
    this.#neededMs = neededMs
  }

  get #maxMs(): number {
    return Math.max(this.#configuredMaxMs, this.#neededMs())
  }

  /** Timeout of the next height's first view. */
  get timeoutMs(): number {
    // Apply the minimum before doubling. Doubling an estimate that is 0, or far below the minimum, would change
    // nothing.
    return Math.min(this.#maxMs, this.#measuredMs * 2 ** this.#failures)
  }

  /** The timeout before backoff, no less than the minimum. */
  get #measuredMs(): number {
    if (this.#estimate === undefined) return this.#maxMs
    const { meanMs, deviationMs } = this.#estimate
    return Math.max(this.#minMs, margin * (meanMs + deviations * deviationMs))
  }

  /** Call when a view's timer is armed. The first view's timer is armed once there are enough pool commitments for a
   *  block, and every other view's once the previous views have failed. Returns the first view's timeout in
   *  milliseconds. That value is fixed for the height, and the caller doubles it for each further view. */
  onViewTimer({ height, view, nowMs }: { height: number; view: number; nowMs: number }): number {
    if (this.#due?.height !== height) this.#due = { height, ms: this.timeoutMs }
    this.#current = { height, view, sinceMs: nowMs }
    if (view > 0) this.#failures += 1
    return this.#due.ms
  }

  /** Call when a block of the height is notarized. */
  onNotarized({ height, view, nowMs }: { height: number; view: number; nowMs: number }): void {
    const current = this.#current
    this.#current = undefined
    if (current?.height !== height || view !== current.view) return
    const tookMs = Math.min(nowMs - current.sinceMs, this.#maxMs)
    if (view === 0) this.#failures = 0
    // If the timeout is too short for some blocks, only the fast blocks succeed in a first view, and measuring only
    // those would keep the timeout too short. So a view after the first is measured too, if it took longer than the
    // estimate.
    else if (tookMs <= this.#measuredMs) return
    if (this.#estimate === undefined) {
      this.#estimate = { meanMs: tookMs, deviationMs: tookMs / 2 }
      return
    }
    const { meanMs, deviationMs } = this.#estimate
    this.#estimate = {
      meanMs: meanMs + meanGain * (tookMs - meanMs),
      deviationMs: deviationMs + deviationGain * (Math.abs(tookMs - meanMs) - deviationMs),
    }
  }
}
