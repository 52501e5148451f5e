// Consensus timers for the current height (protocol V9): computes each timeout and cancels all timers when the height
// ends. The consensus core decides which timers to start (consensus/timers.ts, proposing.ts) and what happens when they
// fire. view-pace.ts computes the timeout of the height's first view.
import type { Timer } from '../../consensus/index.ts'
import type { Clock, Inputs } from '../ports.ts'
import { ViewPace } from './view-pace.ts'

/** Times in milliseconds, from the node's configuration. */
export interface Pace {
  /** Upper bound of the first view's timeout. */
  readonly viewTimeoutMs: number
  /** Lower bound of the first view's timeout, which adapts to the measured duration of views. */
  readonly viewTimeoutMinMs: number
  readonly viewTimeoutCapMs: number
  readonly finalizeTimeoutMs: number
  readonly proposalGraceMs: number
  /** Interval between empty blocks. If 0, an idle chain makes no blocks. */
  readonly emptyBlockIntervalMs: number
}

export interface CoreTimersOptions {
  readonly pace: Pace
  readonly clock: Clock
  readonly inputs: Inputs
  /** The synchronous model's delay bound D. */
  readonly deltaMs?: number | undefined
}

/** V9s: the synchronous model adds this multiple of D to a view's timeout, because a leader may have to wait 4D. */
const deltasPerView = 8

export class CoreTimers {
  readonly #options: CoreTimersOptions
  readonly #viewPace: ViewPace
  readonly #cancels = new Set<() => void>()
  #cancelWake: () => void = () => undefined

  constructor(options: CoreTimersOptions) {
    this.#options = options
    const { viewTimeoutMs, viewTimeoutMinMs } = options.pace
    this.#viewPace = new ViewPace({ minMs: viewTimeoutMinMs, maxMs: viewTimeoutMs })
  }

  /** Current timeout of a first view, in milliseconds. */
  get firstViewMs(): number {
    return this.#viewPace.timeoutMs
  }

  /** V9: exponential backoff; timeouts double with each view, up to a cap.
   *  @param growth number of doublings. */
  arm(timer: Timer, growth: number): void {
    const { pace, clock, deltaMs } = this.#options
    if (deltaMs !== undefined && timer.kind === 'view') {
      // The timeout is not adaptive here: the gain would be small compared with the fixed 8D.
      const growingMs = Math.min(pace.viewTimeoutCapMs, pace.viewTimeoutMs * 2 ** growth)
      this.#start(timer, deltasPerView * deltaMs + growingMs)
      return
    }
    const nowMs = clock.elapsedMs()
    if (timer.kind === 'finalize') this.#viewPace.onNotarized({ ...timer, nowMs })
    const firstViewMs =
      timer.kind === 'view' ? this.#viewPace.onViewTimer({ ...timer, nowMs }) : this.firstViewMs
    const delayMs = {
      view: Math.min(pace.viewTimeoutCapMs, firstViewMs * 2 ** growth),
      finalize: Math.min(pace.viewTimeoutCapMs, pace.finalizeTimeoutMs * 2 ** growth),
      grace: pace.proposalGraceMs,
      'empty-block': pace.emptyBlockIntervalMs,
    }[timer.kind]
    if (timer.kind === 'empty-block' && delayMs === 0) return
    this.#start(timer, delayMs)
  }

  /** Wakes the core at a monotonic time, replacing any previous wake-up request. */
  wake(atMs: number): void {
    const { clock, inputs } = this.#options
    this.#cancelWake()
    const delayMs = Math.ceil(Math.max(0, atMs - clock.elapsedMs()))
    this.#cancelWake = clock.schedule(delayMs, () => inputs.add({ kind: 'woken' }))
  }

  #start(timer: Timer, delayMs: number): void {
    const { clock, inputs } = this.#options
    const cancel = clock.schedule(delayMs, () => {
      this.#cancels.delete(cancel)
      inputs.add({ kind: 'timer', timer })
    })
    this.#cancels.add(cancel)
  }

  cancelAll(): void {
    for (const cancel of this.#cancels) cancel()
    this.#cancels.clear()
    this.#cancelWake()
  }
}
