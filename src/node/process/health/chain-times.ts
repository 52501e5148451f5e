// The time of the oldest stored block, and the current block rate. Both come from headers, so they are right from the
// start. They are read in the background, so that a status request never waits for the disk.
import { behindMax, type ChainReplica } from '../../replica/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { Height, TimeMs } from '../../../core/types/index.ts'

interface ChainTimesOptions {
  readonly replica: Pick<ChainReplica, 'head' | 'bestKnownHeight'>
  readonly store: Pick<ChainStore, 'firstHeight' | 'readHeader'>
  readonly nowMs: () => TimeMs
}

interface Dated {
  readonly height: Height
  readonly time: TimeMs
}

/** The rate is an average over this many blocks. */
const rateBlocks = 256
const refreshMs = 1_000

export class ChainTimes {
  readonly #options: ChainTimesOptions
  #first: Dated | undefined
  #rateFrom: Dated | undefined
  #isReading = false

  constructor(options: ChainTimesOptions) {
    this.#options = options
  }

  /** Refreshes periodically, until the returned function is called. */
  start(): () => void {
    void this.refresh()
    const timer = setInterval(() => void this.refresh(), refreshMs).unref()
    return () => clearInterval(timer)
  }

  /** Reads at most two headers. */
  async refresh(): Promise<void> {
    const { replica, store } = this.#options
    const { height } = replica.head.state
    if (this.#isReading || height === 0) return
    this.#isReading = true
    this.#first = await this.#dated(store.firstHeight, this.#first)
    this.#rateFrom = await this.#dated(Math.max(store.firstHeight, height - rateBlocks), this.#rateFrom)
    this.#isReading = false
  }

  get firstBlockTime(): TimeMs | undefined {
    return this.#first?.height === this.#options.store.firstHeight ? this.#first.time : undefined
  }

  /** Rounded up; undefined before the second block. It falls while the chain is idle. A node that is
   *  catching up reports the rate at its own tip. */
  get blocksPerDay(): number | undefined {
    const { replica, nowMs } = this.#options
    const [from, { height, time }] = [this.#rateFrom, replica.head.state]
    if (from === undefined || height <= from.height) return undefined
    const end = replica.bestKnownHeight - height > behindMax ? time : Math.max(time, nowMs())
    return Math.ceil((86_400_000 * (height - from.height)) / Math.max(1, end - from.time))
  }

  async #dated(height: Height, known: Dated | undefined): Promise<Dated | undefined> {
    if (known?.height === height) return known
    // The store reports its own failures.
    const found = await this.#options.store.readHeader(height).catch(() => undefined)
    return found && { height, time: found.header.time }
  }
}
