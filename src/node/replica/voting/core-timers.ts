// Consensus timers for the current height (protocol V9): computes each timeout and cancels all timers when the height
// ends. The consensus core decides which timers to start (core/consensus/timers.ts, proposing.ts) and what happens when they
// fire. view-pace.ts computes the full timeout of the height's first view, and leader-turns.ts decides who gets it.
import type { Timer } from '../../../core/consensus/index.ts'
import type { View } from '../../../core/types/index.ts'
import type { Clock, Inputs } from '../ports.ts'
import type { LeaderTurns } from './leader-turns.ts'
import { ViewPace } from './view-pace.ts'

/** Times in milliseconds, from the node's configuration. */
export interface Pace {
  /** Upper bound of the first view's timeout, unless most turns are slow. */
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
  /** Undefined if timeouts are fixed. */
  readonly turns?: Pick<LeaderTurns, 'onViewTimer' | 'usualMs' | 'latestMs' | 'allowedMs'> | undefined
  /** Whether any validator has voted to nullify this view of the current height. */
  readonly hasNullifyVote?: (view: View) => boolean
}

type ViewTimer = Extract<Timer, { readonly view: View }>

/** V9s: the synchronous model adds this multiple of D to a view's timeout, because a leader may have to wait 4D. */
const deltasPerView = 8
/** V10: the parts of a usual turn for which a leader waits for more commitments, and a validator for a finalization
 *  that is in doubt. Faulty validators can impose the first on every height. */
const graceShare = 1 / 6
const splitShare = 1 / 2
/** The default grace period. An operator who sets a longer one prefers complete blocks to fast ones. */
const adaptiveGraceMaxMs = 20
/** Timeouts may grow to this many turns. Under full load, one block can take twice as long as the last ones. */
const slowNetworkMargin = 3

export class CoreTimers {
  readonly #options: CoreTimersOptions
  readonly #viewPace: ViewPace
  readonly #cancels = new Set<() => void>()
  /** The views of this height that got less than the full timeout. Their failure says nothing about the network, so it
   *  doubles no timeout. */
  readonly #shortened = new Set<View>()
  /** How much sooner than the full timeout the height's last finalize timer expired. Validators
   *  that have measured nothing yet are that far behind. Giving up before they arrive would split the votes of
   *  the next view too. */
  #earlyMs = 0
  #cancelWake: () => void = () => undefined

  constructor(options: CoreTimersOptions) {
    this.#options = options
    const { viewTimeoutMs, viewTimeoutMinMs } = options.pace
    this.#viewPace = new ViewPace({
      minMs: viewTimeoutMinMs,
      maxMs: viewTimeoutMs,
      neededMs: () => this.#slowNetworkMs,
    })
  }

  /** Current timeout of a first view, in milliseconds. */
  get firstViewMs(): number {
    return this.#viewPace.timeoutMs
  }

  /** Current timeout of a view whose leader is trusted, in milliseconds. */
  fullViewMs(view: View): number {
    return this.#doubled(this.firstViewMs, this.#fullViewsBefore(view))
  }

  /** V9: exponential backoff; timeouts double with each view, up to a cap.
   *  @param growth number of doublings. */
  arm(timer: Timer, growth: number): void {
    const { pace } = this.#options
    switch (timer.kind) {
      case 'view':
        this.#start(timer, this.#viewMs(timer, growth))
        return
      case 'finalize':
        this.#armFinalize(timer)
        return
      case 'grace':
        this.#start(timer, this.#graceMs)
        return
      case 'empty-block':
        if (pace.emptyBlockIntervalMs > 0) this.#start(timer, pace.emptyBlockIntervalMs)
    }
  }

  /** Wakes the core at a monotonic time, replacing any previous wake-up request. */
  wake(atMs: number): void {
    const { clock, inputs } = this.#options
    this.#cancelWake()
    const delayMs = Math.ceil(Math.max(0, atMs - clock.elapsedMs()))
    this.#cancelWake = clock.schedule(delayMs, () => inputs.add({ kind: 'woken' }))
  }

  #viewMs({ height, view }: ViewTimer, growth: number): number {
    const { pace, clock, deltaMs, turns } = this.#options
    // The timeout is not adaptive in the synchronous model: the gain would be small compared with the fixed 8D.
    if (deltaMs !== undefined) return deltasPerView * deltaMs + this.#doubled(pace.viewTimeoutMs, growth)
    const standing = turns?.onViewTimer({ height, view }) ?? 'trusted'
    if (turns !== undefined && standing !== 'trusted') {
      this.#shortened.add(view)
      return standing === 'skipped' ? 0 : Math.min(this.firstViewMs, turns.allowedMs)
    }
    const fullViews = this.#fullViewsBefore(view)
    const firstViewMs = this.#viewPace.onViewTimer({ height, view: fullViews, nowMs: clock.elapsedMs() })
    return this.#doubled(firstViewMs, fullViews) + this.#earlyMs
  }

  /** V10: a validator that has voted to nullify a view cannot finalize it, so the finalization may never come. The next
   *  view then starts early, which does not prevent that finalization. */
  #armFinalize(timer: ViewTimer): void {
    const { pace, clock, inputs, turns, hasNullifyVote } = this.#options
    const { height, view } = timer
    const fullViews = this.#fullViewsBefore(view)
    if (!this.#shortened.has(view))
      this.#viewPace.onNotarized({ height, view: fullViews, nowMs: clock.elapsedMs() })
    const fullMs = this.#doubled(Math.max(pace.finalizeTimeoutMs, this.#slowNetworkMs), fullViews)
    const check = (afterMs: number, waitedMs: number): void =>
      this.#after(afterMs - waitedMs, () => {
        if (afterMs < fullMs && !hasNullifyVote?.(view)) return check(Math.min(fullMs, 2 * afterMs), afterMs)
        this.#earlyMs = fullMs - afterMs
        inputs.add({ kind: 'timer', timer })
      })
    const usualMs = turns?.usualMs ?? Number.POSITIVE_INFINITY
    check(Math.min(fullMs, this.#doubled(splitShare * usualMs, fullViews)), 0)
  }

  #fullViewsBefore(view: View): number {
    return view - [...this.#shortened].filter((shortened) => shortened < view).length
  }

  get #graceMs(): number {
    const { pace, turns } = this.#options
    const usualMs = turns?.usualMs
    if (usualMs === undefined || pace.proposalGraceMs > adaptiveGraceMaxMs) return pace.proposalGraceMs
    return Math.min(pace.proposalGraceMs, graceShare * usualMs)
  }

  /** The timeout that the network needs if most turns have become slow, whatever the configuration says. */
  get #slowNetworkMs(): number {
    const { pace, turns } = this.#options
    return Math.min(pace.viewTimeoutCapMs, slowNetworkMargin * (turns?.latestMs ?? 0))
  }

  #doubled(ms: number, times: number): number {
    return Math.min(this.#options.pace.viewTimeoutCapMs, ms * 2 ** times)
  }

  #start(timer: Timer, delayMs: number): void {
    this.#after(delayMs, () => this.#options.inputs.add({ kind: 'timer', timer }))
  }

  #after(delayMs: number, action: () => void): void {
    const cancel = this.#options.clock.schedule(delayMs, () => {
      this.#cancels.delete(cancel)
      action()
    })
    this.#cancels.add(cancel)
  }

  cancelAll(): void {
    for (const cancel of this.#cancels) cancel()
    this.#cancels.clear()
    this.#shortened.clear()
    this.#earlyMs = 0
    this.#cancelWake()
  }
}
