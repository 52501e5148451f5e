// Computes the count and root of a namespace's messages over a range of final blocks (EA5). Anyone may request this,
// so reads are throttled: one range at a time, with pauses in between.
import { maxRangeBlocks, type NamespaceRange, type RangeQuery } from '../../../core/codec/index.ts'
import { BoundedMap } from '../../../util/bounded-map.ts'
import { type Pace, unpaced } from '../../../util/steps.ts'
import { StoredSummaries } from '../blocks/stored-summaries.ts'
import { LongRange } from './long-range.ts'
import type { AttestingOptions } from './options.ts'
import { readShortRange, rootOfIds } from './range-blocks.ts'
import { pause, Turns } from './timing.ts'

const keptMax = 256

export class Ranges {
  readonly #options: AttestingOptions
  readonly #turns = new Turns({ runningMax: 1, waitingMax: 16 })
  readonly #kept = new BoundedMap<string, NamespaceRange>(keptMax)
  readonly #summaries: StoredSummaries
  #restedAtMs = 0

  constructor(options: AttestingOptions) {
    this.#options = options
    this.#summaries = new StoredSummaries(options.store)
  }

  /** The range may end before `to`. Undefined if this node does not have block `from`. */
  async of(
    { namespace, from, to, isLong = false }: RangeQuery,
    pace: Pace = unpaced,
  ): Promise<NamespaceRange | 'busy' | undefined> {
    const { head, store } = this.#options
    const last = Math.min(to, head.state.height, isLong ? to : from + maxRangeBlocks - 1)
    const blocks = { namespace, from, to: last, isLong }
    if (from < store.firstHeight || from > blocks.to) return undefined
    const known = () => this.#kept.touch(nameOf(blocks))
    return (
      known() ??
      (this.#turns.isFull ? 'busy' : this.#turns.run(async () => known() ?? this.#afterRest(blocks, pace)))
    )
  }

  /** Pauses for as long as the previous read took. */
  async #afterRest(blocks: RangeQuery, pace: Pace): Promise<NamespaceRange | undefined> {
    const { clock } = this.#options
    if (this.#restedAtMs > clock.elapsedMs()) await pause(clock, this.#restedAtMs - clock.elapsedMs())
    const startMs = clock.elapsedMs()
    const range = await this.#read(blocks, pace)
    this.#restedAtMs = 2 * clock.elapsedMs() - startMs
    if (range !== undefined)
      for (const { to } of [blocks, range]) this.#kept.set(nameOf({ ...blocks, to }), range)
    return range
  }

  async #read(blocks: RangeQuery, pace: Pace): Promise<NamespaceRange | undefined> {
    const { store } = this.#options
    const { namespace, from, isLong } = blocks
    const read = isLong
      ? await new LongRange({ store, summaries: this.#summaries, pace }, blocks).read()
      : await readShortRange(store, blocks, pace)
    return (
      read && { namespace, from, to: read.to, count: read.ids.length, root: await rootOfIds(read.ids, pace) }
    )
  }
}

function nameOf({ namespace, from, to, isLong }: RangeQuery): string {
  return `${isLong} ${from} ${to} ${namespace}`
}
