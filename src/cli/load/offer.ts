// Generates load at a fixed rate (open loop) or as fast as the target accepts it. At a fixed rate, each message has a
// scheduled send time whether or not the system keeps up, so a stall counts against every message due during it (no
// coordinated omission). The number of requests in flight is always bounded.
import type { Tally } from './tally.ts'
import type { SubmitResult, Target } from './target.ts'
import type { Workload } from './workload.ts'

export interface OfferOptions {
  readonly target: Target
  readonly workload: Workload
  readonly tally: Tally
  /** Messages/s, or `max` for as fast as they are accepted. */
  readonly rate: number | 'max'
  /** Maximum messages per request. */
  readonly groupSize: number
  /** Maximum concurrent requests across all entry points. */
  readonly inFlight: number
  /** With `max`: the maximum number of accepted messages that are not final yet, for backpressure. */
  readonly pendingMax: number
  readonly nowMs: () => number
  readonly onError: (error: unknown) => void
}

/** Interval at which due messages are sent. */
const tickMs = 1
/** Backoff after a failed request. */
const failurePauseMs = 200

export class Offer {
  readonly #options: OfferOptions
  #timer: NodeJS.Timeout | undefined
  #underWay = 0
  #endpoint = 0
  #startedMs = 0
  #dueCount = 0
  #isStopped = false
  #pausedUntilMs = 0

  constructor(options: OfferOptions) {
    this.#options = options
  }

  start(): void {
    this.#startedMs = this.#options.nowMs()
    this.#timer = setInterval(() => this.#tick(), tickMs)
  }

  /** Stops sending, and resolves once the requests in flight have completed. */
  async stop(): Promise<void> {
    this.#isStopped = true
    clearInterval(this.#timer)
    while (this.#underWay > 0) await new Promise((resolve) => setTimeout(resolve, 5))
  }

  #tick(): void {
    const { inFlight, nowMs } = this.#options
    while (!this.#isStopped && this.#underWay < inFlight && nowMs() >= this.#pausedUntilMs) {
      const group = this.#takeGroup()
      if (group.length === 0) return
      void this.#send(group)
    }
  }

  #takeGroup(): { number: number; data: Uint8Array }[] {
    const { rate, groupSize, workload, tally, pendingMax, nowMs } = this.#options
    const now = nowMs()
    const isMax = rate === 'max'
    const due = isMax
      ? pendingMax - (tally.count - tally.finalCount - tally.refusedCount)
      : Math.floor(((now - this.#startedMs) * rate) / 1000) - this.#dueCount
    // With `max` only full requests are sent.
    if (isMax && due < groupSize) return []
    const group: { number: number; data: Uint8Array }[] = []
    while (group.length < Math.min(due, groupSize)) {
      const dueMs = isMax ? now : this.#startedMs + (1000 * (this.#dueCount + 1)) / rate
      this.#dueCount += 1
      group.push({ number: tally.sent(dueMs), data: workload.next() })
    }
    return group
  }

  async #send(group: readonly { number: number; data: Uint8Array }[]): Promise<void> {
    const { target, tally, onError, rate, nowMs } = this.#options
    const endpoint = this.#endpoint
    this.#endpoint = (endpoint + 1) % target.endpointCount
    this.#underWay += 1
    try {
      const result = await target.submit(
        endpoint,
        group.map(({ data }) => data),
      )
      for (const [index, { number }] of group.entries()) tally.answered(number, outcomeOf(result, index))
      // At a fixed rate there is no backoff, because the point is then to measure overload.
      if (result.kind !== 'accepted' && rate === 'max') this.#pausedUntilMs = nowMs() + result.retryAfterMs
    } catch (error) {
      // These messages were neither accepted nor refused, so they do not count as missing.
      onError(error)
      this.#pausedUntilMs = nowMs() + failurePauseMs
    } finally {
      this.#underWay -= 1
      if (rate === 'max') this.#tick()
    }
  }
}

function outcomeOf(result: SubmitResult, index: number): 'accepted' | 'refused' {
  if (result.kind === 'partly') return result.refused.has(index) ? 'refused' : 'accepted'
  return result.kind
}
