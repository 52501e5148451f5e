// How long the node has had its blocks, in its own running time (protocol E7). Neither the clock nor the block times can
// tell: at a sole validator, a wrong clock writes wrong block times too.
import type { TimeMs } from '../../types/index.ts'
import type { Clock } from '../ports.ts'

/** Keeps the count across restarts. A write may be lost, which only makes blocks seem younger. */
export interface AgeRecord {
  /** Empty if there is no record. */
  read(): Promise<readonly number[]>
  save(numbers: readonly number[]): Promise<void>
}

interface AgeOptions {
  readonly retentionMs: number
  readonly clock: Pick<Clock, 'elapsedMs'>
  readonly ageRecord?: AgeRecord | undefined
}

/** After running for `ranMs`, the node had the block with this time. Block times increase, so a time names a block. */
interface Mark {
  readonly ranMs: number
  readonly time: TimeMs
}

/** This bounds the record. A block is kept for up to one step longer than the period. */
const stepsPerPeriod = 100
const saveEveryMs = 60_000

export class BlockAges {
  readonly #options: AgeOptions
  /** The monotonic time at which the running time would have been 0. */
  readonly #originMs: number
  /** Blocks before this time predate the record, and had their distance from it as their age when it began. */
  readonly #inherited: TimeMs
  #marks: Mark[] = []
  #savedAtMs = Number.NEGATIVE_INFINITY

  private constructor(options: AgeOptions, [ranMs = 0, inherited = 0, ...marks]: readonly number[]) {
    this.#options = options
    this.#originMs = options.clock.elapsedMs() - ranMs
    this.#inherited = inherited
    for (let at = 0; at < marks.length; at += 2)
      this.#marks.push({ ranMs: marks[at] ?? 0, time: marks[at + 1] ?? 0 })
  }

  /** @param inherited is asked only if there is no record. */
  static async open(options: AgeOptions, inherited: () => Promise<TimeMs>): Promise<BlockAges> {
    const numbers = (await options.ageRecord?.read()) ?? []
    return new BlockAges(options, numbers.length > 0 ? numbers : [0, await inherited()])
  }

  /** Blocks with an earlier time are older than the period. */
  get cutoff(): TimeMs {
    const dueMs = this.#ranMs - this.#options.retentionMs
    const due = this.#marks.findLast(({ ranMs }) => ranMs <= dueMs)
    return due === undefined ? this.#inherited + Math.min(dueMs, 0) : due.time + 1
  }

  /** Call with each new tip. */
  async note(time: TimeMs): Promise<void> {
    const { retentionMs } = this.#options
    const ranMs = this.#ranMs
    const stepOf = (ms: number) => Math.floor((ms * stepsPerPeriod) / retentionMs)
    const last = this.#marks.at(-1)
    if (last?.time !== time) {
      if (last !== undefined && stepOf(last.ranMs) === stepOf(ranMs)) this.#marks.pop()
      this.#marks.push({ ranMs, time })
      while ((this.#marks[1]?.ranMs ?? ranMs) <= ranMs - retentionMs) this.#marks.shift()
    }
    if (ranMs - this.#savedAtMs >= saveEveryMs) await this.save()
  }

  async save(): Promise<void> {
    this.#savedAtMs = this.#ranMs
    const marks = this.#marks.flatMap(({ ranMs, time }) => [ranMs, time])
    await this.#options.ageRecord?.save([this.#savedAtMs, this.#inherited, ...marks])
  }

  get #ranMs(): number {
    return Math.round(this.#options.clock.elapsedMs() - this.#originMs)
  }
}
