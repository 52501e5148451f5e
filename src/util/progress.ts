// The progress of work that grows with the chain: how much is done, how long the rest takes, and where to resume.
import { durationOf } from './duration-text.ts'

/** Lets a long scan resume, and report its progress. */
export interface Scan {
  /** The last `position` of an interrupted scan, or 0. */
  readonly from: number
  /** Everything before `position` has been read. `done` and `total` are in any one unit. */
  onStep(position: number, done: number, total: number): void
}

export const wholeScan: Scan = { from: 0, onStep: () => undefined }

/** Called between the steps of work that is not a generator. The work waits for it. */
export type OnStep = (done: number, total: number) => Promise<void> | void

interface Sample {
  readonly atMs: number
  readonly left: number
}

/** The rate is that of the last one to two windows, and is unknown before the minimum. */
const rateMs = { min: 5_000, window: 300_000 }

export class Progress {
  readonly #elapsedMs: () => number
  /** The starts of the previous window and of the current one, and the last update. */
  #samples: { readonly older: Sample; readonly newer: Sample; readonly last: Sample } | undefined
  #percent = 0
  #reportedMs: number

  /** @param elapsedMs monotonic time. */
  constructor(elapsedMs: () => number) {
    this.#elapsedMs = elapsedMs
    this.#reportedMs = elapsedMs()
  }

  /** @param done includes what was done before a restart. @param total may grow, as a chain does during its sync. */
  update(done: number, total: number): void {
    const last = { atMs: this.#elapsedMs(), left: Math.max(0, total - done) }
    this.#percent = last.left === 0 ? 100 : Math.floor((100 * done) / total)
    const { older = last, newer = last } = this.#samples ?? {}
    if (last.left === 0 || last.left > older.left) this.#samples = { older: last, newer: last, last }
    else if (last.atMs - newer.atMs >= rateMs.window) this.#samples = { older: newer, newer: last, last }
    else this.#samples = { older, newer, last }
  }

  get percent(): number {
    return this.#percent
  }

  /** Undefined at first, and while the remaining work does not shrink. */
  get leftMs(): number | undefined {
    if (this.#samples === undefined) return undefined
    const { older, last } = this.#samples
    const [ms, gained] = [last.atMs - older.atMs, older.left - last.left]
    return ms >= rateMs.min && gained > 0 ? (last.left * ms) / gained : undefined
  }

  /** For example, "40% done, about 3 hours left". */
  get text(): string {
    const { percent, leftMs } = this
    return `${percent}% done${leftMs === undefined ? '' : `, about ${durationOf(leftMs)} left`}`
  }

  /** True once per period, from the end of the first. */
  isReportDue(periodMs: number): boolean {
    const nowMs = this.#elapsedMs()
    if (nowMs - this.#reportedMs < periodMs) return false
    this.#reportedMs = nowMs
    return true
  }
}
