// How long the node has had its blocks, in its own running time (protocol E7). Neither the clock nor the block times can
// tell: at a sole validator, a wrong clock writes wrong block times too. So when a period is first set, all blocks count as new.
import type { TimeMs } from '../../../core/types/index.ts'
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
  #marks: Mark[] = []
  #savedAtMs = Number.NEGATIVE_INFINITY

  /** A record holds the running time, a number that is no longer used, and the marks. */
  private constructor(options: AgeOptions, [ranMs = 0, , ...marks]: readonly number[]) {
    this.#options = options
    this.#originMs = options.clock.elapsedMs() - ranMs
    for (let at = 0; at < marks.length; at += 2)
      this.#marks.push({ ranMs: marks[at] ?? 0, time: marks[at + 1] ?? 0 })
  }

  static async open(options: AgeOptions): Promise<BlockAges> {
    return new BlockAges(options, (await options.ageRecord?.read()) ?? [])
  }

  /** Blocks with an earlier time are older than the period. */
  get cutoff(): TimeMs {
    const dueMs = this.#ranMs - this.#options.retentionMs
    const due = this.#marks.findLast(({ ranMs }) => ranMs <= dueMs)
    return due === undefined ? 0 : due.time + 1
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
    await this.#options.ageRecord?.save([this.#savedAtMs, 0, ...marks])
  }

  get #ranMs(): number {
    return Math.round(this.#options.clock.elapsedMs() - this.#originMs)
  }
}
