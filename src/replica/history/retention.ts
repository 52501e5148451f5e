// Retention by time (protocol E7): finds the oldest era that a node with a retention period must keep.
import { type EraPlan, eraLeadBlocks, eraStart, keptFrom } from '../../sequencing/index.ts'
import type { ChainStore } from '../../storage/index.ts'
import type { Height, KeptFrom, TimeMs } from '../../types/index.ts'
import type { Clock } from '../ports.ts'

interface RetentionOptions {
  readonly retentionMs: number
  readonly store: Pick<ChainStore, 'firstHeight' | 'readHeader'>
  readonly clock: Pick<Clock, 'nowMs' | 'elapsedMs'>
}

export class Retention {
  readonly #options: RetentionOptions
  /** The latest time that the clock has plausibly shown, and when that was checked. */
  #plausible: { readonly time: TimeMs; readonly atMs: number }
  /** When the oldest retained era ended, if known. It saves a search for every block. */
  #oldestEnd: TimeMs = 0

  constructor(options: RetentionOptions, tipTime: TimeMs) {
    const { clock } = options
    this.#options = options
    this.#plausible = { time: Math.max(clock.nowMs(), tipTime), atMs: clock.elapsedMs() }
  }

  /** Lowers `limit` to whole eras that cover the period; undefined if no stored era has expired.
   *  @param limit what the node would keep without a period. */
  async kept(plan: EraPlan, tipTime: TimeMs, limit: KeptFrom): Promise<KeptFrom | undefined> {
    const { store, retentionMs } = this.#options
    const cutoff = Math.min(tipTime, this.#now()) - retentionMs
    if (cutoff <= this.#oldestEnd) return undefined
    const { eraBlocks, firstEra } = plan
    let low = (eraStart(plan, store.firstHeight + eraLeadBlocks) ?? firstEra - eraBlocks) + eraBlocks
    let high = limit.whole + eraLeadBlocks
    let found: Height | undefined
    let oldestEnd = 0
    while (low <= high) {
      const start = low + Math.floor((high - low) / eraBlocks / 2) * eraBlocks
      const end = (await store.readHeader(start - 1))?.header.time
      // An unreadable header is no proof of age.
      if (end !== undefined && end < cutoff) [found, low] = [start, start + eraBlocks]
      else [oldestEnd, high] = [end ?? 0, start - eraBlocks]
    }
    if (found !== undefined) return keptFrom(plan, found)
    this.#oldestEnd = oldestEnd
    return undefined
  }

  /** The wall clock, but it catches up with a forward jump at only twice the speed of real time. The tip's time is no
   *  safeguard where it comes from the same clock, as at a sole validator. */
  #now(): TimeMs {
    const { clock } = this.#options
    const [{ time, atMs }, elapsedMs] = [this.#plausible, clock.elapsedMs()]
    const now = Math.min(clock.nowMs(), time + 2 * (elapsedMs - atMs))
    this.#plausible = { time: Math.max(time, now), atMs: elapsedMs }
    return now
  }
}
