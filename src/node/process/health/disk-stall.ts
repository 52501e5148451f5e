// Detects a disk that has stopped completing writes. Such a node still responds, but can neither accept a message nor
// append a block, so it must send its clients elsewhere.
import type { Submission, SubmitRefusal } from '../../api/index.ts'
import { durationOf } from '../../../core/codec/index.ts'
import type { Clock } from '../../replica/ports.ts'
import { Roster } from '../../../util/roster.ts'

type Place = 'the database' | 'the signing record'

/** The disk counts as stalled when a write has taken this long. A client should fail over within five seconds, and this
 *  leaves it two of them. */
const stallMs = 3_000
const tickMs = 250

interface Write {
  readonly place: Place
  readonly startedMs: number
  readonly startedTick: number
}

export class DiskStall {
  readonly #clock: Pick<Clock, 'elapsedMs' | 'schedule'>
  /** Writes in progress, oldest first. */
  readonly #writes = new Set<Write>()
  /** Submissions in progress. */
  readonly #refusers = new Roster<(refusal: SubmitRefusal) => void>()
  /** Age is counted in ticks of a timer, so that a pause of the whole process is not blamed on the disk. */
  #tick = 0
  #isTicking = false

  constructor(clock: Pick<Clock, 'elapsedMs' | 'schedule'>) {
    this.#clock = clock
  }

  /** Returns a function to call at the start of each write, which returns the one to call at its end. */
  tracker(place: Place): () => () => void {
    return () => {
      const write = { place, startedMs: this.#clock.elapsedMs(), startedTick: this.#tick }
      this.#writes.add(write)
      if (!this.#isTicking) this.#scheduleTick()
      return () => void this.#writes.delete(write)
    }
  }

  /** Undefined unless the disk has stalled. */
  get reason(): string | undefined {
    const [oldest] = this.#writes
    if (oldest === undefined || (this.#tick - oldest.startedTick) * tickMs < stallMs) return undefined
    const age = durationOf(this.#clock.elapsedMs() - oldest.startedMs)
    return `its disk has stalled: a write to ${oldest.place} has been in progress for ${age}`
  }

  /** Refuses a submission during a stall, or as soon as one is detected. In that case its write goes on, and the
   *  messages may still be sequenced. Sending them again, to any node, is harmless. */
  unlessStalled(submit: () => Promise<Submission>): Promise<Submission> {
    const refusal = this.#refusal
    if (refusal !== undefined) return Promise.resolve(refusal)
    return new Promise((resolve, reject) => {
      const submitted = submit()
      const leave = this.#refusers.add(resolve)
      submitted.then(leave, leave)
      submitted.then(resolve, reject)
    })
  }

  /** The refusal for submissions during a stall. Its code is `no-validator`, because clients of published releases fail
   *  over at once after that code, whereas they retry `not-ready` at the same node. */
  get #refusal(): SubmitRefusal | undefined {
    const { reason } = this
    if (reason === undefined) return undefined
    const sentence = `this node cannot confirm messages, because ${reason}; send them again, to another node if possible`
    return { kind: 'refused', code: 'no-validator', reasonCode: 'disk-stalled', reason: sentence }
  }

  #scheduleTick(): void {
    this.#isTicking = this.#writes.size > 0
    if (this.#isTicking) this.#clock.schedule(tickMs, () => this.#onTick())
  }

  #onTick(): void {
    this.#tick += 1
    this.#scheduleTick()
    const refusal = this.#refusal
    if (refusal !== undefined) for (const refuse of this.#refusers) refuse(refusal)
  }
}
