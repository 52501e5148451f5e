// Detects when this validator must consider itself offline in the synchronous model (protocol A1). In that model a
// validator draws conclusions from silence, so one that has not been listening must not vote until it has asked the
// others. A watchdog tick detects pauses of the process or machine. The clocks are also checked before each vote,
// because after a pause a process's timers fire before its sockets are read.
import type { Output } from '../../../core/consensus/index.ts'
import type { Clock, Log } from '../ports.ts'
import type { InputQueue } from '../voting/input-queue.ts'
import type { Unsigned } from '../signing/own-statements.ts'

/** One of the core's timers fired late, it learned of many heights at once, or it started its height over. */
export type CoreAwayReason = Extract<Output, { kind: 'away' }>['reason']

export type AwayReason =
  | 'started'
  /** A tick was late by the monotonic or the wall clock. */
  | 'paused'
  | CoreAwayReason
  /** Less than a quorum has been reachable for D. */
  | 'cut-off'

export interface AwayOptions {
  /** The network delay bound D. */
  readonly deltaMs: number
  readonly clock: Clock
  readonly inputs: Pick<InputQueue, 'add' | 'addFirst'>
  /** Whether this validator and those currently reachable form a quorum. */
  readonly reachesQuorum: () => boolean
  /** Whether this node is a validator and has caught up with its peers. Until then it counts as offline. */
  readonly mayVote: () => boolean
  /** Requests everything for the height from all reachable peers. Resolves when each has replied or failed. */
  readonly askAll: () => Promise<void>
  readonly log: Log
  readonly onFatal: (error: unknown) => void
}

const texts: Record<Exclude<AwayReason, 'started'>, string> = {
  paused: 'this node was paused; checking with the other validators before voting again',
  'late-timer': 'a timer fired late; checking with the other validators before voting again',
  'far-behind':
    'this node learned of many blocks at once; checking with the other validators before voting again',
  'height-restarted':
    'signing was enabled or disabled; checking with the other validators before voting again',
  'cut-off': 'too few validators are reachable; voting is paused',
}

export class Away {
  readonly #options: AwayOptions
  /** Undefined while the validator is participating. */
  #reason: AwayReason | undefined = 'started'
  /** Time of the last tick, by both clocks. */
  #beatAt: { readonly elapsedMs: number; readonly nowMs: number }
  #reachedAtMs: number
  #timesAway = 0
  #longestPauseMs = 0
  /** Incremented on every reason to go offline, which invalidates any rejoin in progress. */
  #turn = 0
  #isReturning = false
  /** Whether the current reason was logged, in which case the recovery is logged too. */
  #isLogged = false
  #cancel: () => void = () => undefined

  constructor(options: AwayOptions) {
    this.#options = options
    this.#beatAt = this.#read()
    this.#reachedAtMs = this.#beatAt.elapsedMs
  }

  /** Why the validator is not currently signing votes and proposals. */
  get reason(): AwayReason | undefined {
    return this.#reason
  }

  /** Whether it signs no votes and has reached no quorum for D. */
  get isCutOff(): boolean {
    return this.#reason !== undefined && this.#beatAt.elapsedMs - this.#reachedAtMs >= this.#options.deltaMs
  }

  /** How many times it has gone offline since startup. */
  get timesAway(): number {
    return this.#timesAway
  }

  /** Returns the longest pause since the last call, in milliseconds. */
  takeLongestPause(): number {
    const longest = this.#longestPauseMs
    this.#longestPauseMs = 0
    return longest
  }

  start(): void {
    this.#beatAt = this.#read()
    this.#reachedAtMs = this.#beatAt.elapsedMs
    this.#beat()
  }

  stop(): void {
    this.#cancel()
    this.#turn += 1
  }

  /** Call when the core considers itself offline. */
  onAway(reason: CoreAwayReason): void {
    this.#leave(reason)
  }

  /** Filters out statements that must not be signed while offline. Call immediately before signing. */
  allowed<T extends Unsigned>(wanted: readonly T[]): readonly T[] {
    this.#checkClocks()
    return this.#reason === undefined ? wanted : wanted.filter((item) => !isVote(item))
  }

  #beat(): void {
    const { deltaMs, clock, reachesQuorum, mayVote, onFatal } = this.#options
    this.#checkClocks()
    this.#beatAt = this.#read()
    const { elapsedMs } = this.#beatAt
    if (reachesQuorum()) {
      this.#reachedAtMs = elapsedMs
      if (this.#reason !== undefined && !this.#isReturning && mayVote()) this.#return().catch(onFatal)
    } else if (elapsedMs - this.#reachedAtMs >= deltaMs && this.#reason === undefined) {
      this.#leave('cut-off')
    }
    this.#cancel = clock.schedule(deltaMs / 8, () => this.#beat())
  }

  #read(): { readonly elapsedMs: number; readonly nowMs: number } {
    const { clock } = this.#options
    return { elapsedMs: clock.elapsedMs(), nowMs: clock.nowMs() }
  }

  /** Detects an overdue tick, by either clock. */
  #checkClocks(): void {
    const { deltaMs } = this.#options
    const { elapsedMs, nowMs } = this.#read()
    const passedMs = Math.max(elapsedMs - this.#beatAt.elapsedMs, nowMs - this.#beatAt.nowMs)
    const lateMs = passedMs - deltaMs / 8
    // Slow startup does not count as a pause.
    if (this.#reason !== 'started') this.#longestPauseMs = Math.max(this.#longestPauseMs, lateMs)
    if (lateMs > deltaMs / 4) this.#leave('paused')
  }

  #leave(reason: Exclude<AwayReason, 'started'>): void {
    const { inputs, mayVote, log } = this.#options
    this.#turn += 1
    // Enqueue `away` twice: before the pending inputs, because they could lead to a vote, and after them, because one
    // of them may be `back`.
    inputs.addFirst({ kind: 'away' })
    inputs.add({ kind: 'away' })
    if (this.#reason !== undefined) return
    this.#reason = reason
    this.#timesAway += 1
    // After catching up, the core reports `far-behind` for a few more heights, which is not worth logging.
    this.#isLogged = reason !== 'far-behind' || !mayVote()
    if (this.#isLogged) log.warn({ reason }, texts[reason])
  }

  /** Rejoins: asks the peers, then tells the core to start the wait after which it votes again. */
  async #return(): Promise<void> {
    const { deltaMs, clock, inputs, askAll, log } = this.#options
    this.#isReturning = true
    const turn = this.#turn
    const late = Promise.withResolvers<void>()
    // An unresponsive peer must not keep this validator offline.
    const cancel = clock.schedule(deltaMs, () => late.resolve())
    await Promise.race([askAll(), late.promise])
    cancel()
    this.#isReturning = false
    this.#checkClocks()
    if (turn !== this.#turn) return
    if (this.#isLogged) log.info({ after: this.#reason }, 'voting resumed')
    this.#reason = undefined
    this.#isLogged = false
    inputs.add({ kind: 'back' })
  }
}

function isVote(item: Unsigned): boolean {
  if (item.kind === 'vote') return item.body.kind !== 'nullify'
  return item.kind === 'proposal'
}
