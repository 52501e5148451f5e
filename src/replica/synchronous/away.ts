// Takes this validator for away in the synchronous model (protocol A1). There a validator draws conclusions from silence, so
// one that did not listen for a while must not vote before it has asked the others. A beat notices
// pauses of the process or the machine. It is also looked at before each vote, because after a pause the timers of a
// process end before its sockets are read.
import type { Clock, Log } from '../ports.ts'
import type { InputQueue } from '../voting/input-queue.ts'
import type { Unsigned } from '../signing/own-statements.ts'

export type AwayReason =
  | 'started'
  /** A beat came late by the monotonic or the wall clock. */
  | 'paused'
  /** The core says so: a timer of its own ended late, or it heard of many heights at once. */
  | 'late-timer'
  | 'far-behind'
  /** For D it has reached validators of less power than a quorum. */
  | 'cut-off'

export interface AwayOptions {
  /** The network delay bound D. */
  readonly deltaMs: number
  readonly clock: Clock
  readonly inputs: Pick<InputQueue, 'add' | 'addFirst'>
  /** Whether this validator and those that it reaches now have a quorum's power. */
  readonly reachesQuorum: () => boolean
  /** Whether this node is a validator and has the blocks that others call final. Until then it stays away. */
  readonly mayVote: () => boolean
  /** Asks all that it reaches for everything that they hold of the height. Resolves when each has answered or failed. */
  readonly askAll: () => Promise<void>
  readonly log: Log
  readonly onFatal: (error: unknown) => void
}

const texts: Record<Exclude<AwayReason, 'started'>, string> = {
  paused: 'this node was paused; checking with the other validators before voting again',
  'late-timer': 'a timer fired late; checking with the other validators before voting again',
  'far-behind':
    'this node learned of many blocks at once; checking with the other validators before voting again',
  'cut-off': 'too few validators are reachable; voting is paused',
}

export class Away {
  readonly #options: AwayOptions
  /** Undefined while the validator takes part. */
  #reason: AwayReason | undefined = 'started'
  /** Time of the last beat, by both clocks. */
  #beatAt: { readonly elapsedMs: number; readonly nowMs: number }
  #reachedAtMs: number
  #timesAway = 0
  #longestPauseMs = 0
  /** Grows with every reason to be away, so that a return which began before does not count. */
  #turn = 0
  #isReturning = false
  /** Whether the log has the present reason, so that it also gets the end. */
  #isLogged = false
  #cancel: () => void = () => undefined

  constructor(options: AwayOptions) {
    this.#options = options
    this.#beatAt = this.#read()
    this.#reachedAtMs = this.#beatAt.elapsedMs
  }

  /** Why the validator signs no votes and proposals now. */
  get reason(): AwayReason | undefined {
    return this.#reason
  }

  /** How often it took itself for away since the start. */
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

  /** Call when the core took itself for away. */
  onAway(reason: 'late-timer' | 'far-behind'): void {
    this.#leave(reason)
  }

  /** Leaves out statements that a validator must not sign while it is away. Call right before each signature. */
  allowed<T extends Unsigned>(wanted: readonly T[]): readonly T[] {
    this.#lookAtClocks()
    return this.#reason === undefined ? wanted : wanted.filter((item) => !isVote(item))
  }

  #beat(): void {
    const { deltaMs, clock, reachesQuorum, mayVote, onFatal } = this.#options
    this.#lookAtClocks()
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

  /** Notices that the next beat is later than it may be, by either clock. */
  #lookAtClocks(): void {
    const { deltaMs } = this.#options
    const { elapsedMs, nowMs } = this.#read()
    const passedMs = Math.max(elapsedMs - this.#beatAt.elapsedMs, nowMs - this.#beatAt.nowMs)
    const lateMs = passedMs - deltaMs / 8
    // A start takes its time and is no pause.
    if (this.#reason !== 'started') this.#longestPauseMs = Math.max(this.#longestPauseMs, lateMs)
    if (lateMs > deltaMs / 4) this.#leave('paused')
  }

  #leave(reason: Exclude<AwayReason, 'started'>): void {
    const { inputs, mayVote, log } = this.#options
    this.#turn += 1
    // Before all waiting inputs, because one of them could lead to a vote, and after them, because a return may be one.
    inputs.addFirst({ kind: 'away' })
    inputs.add({ kind: 'away' })
    if (this.#reason !== undefined) return
    this.#reason = reason
    this.#timesAway += 1
    // After many blocks at once, the core asks for this at some more heights, which is no news.
    this.#isLogged = reason !== 'far-behind' || !mayVote()
    if (this.#isLogged) log.warn({ reason }, texts[reason])
  }

  /** Tells the core when it may count the time after which it votes again. */
  async #return(): Promise<void> {
    const { deltaMs, clock, inputs, askAll, log } = this.#options
    this.#isReturning = true
    const turn = this.#turn
    const late = Promise.withResolvers<void>()
    // A peer that does not answer must not keep this validator away.
    const cancel = clock.schedule(deltaMs, () => late.resolve())
    await Promise.race([askAll(), late.promise])
    cancel()
    this.#isReturning = false
    this.#lookAtClocks()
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
