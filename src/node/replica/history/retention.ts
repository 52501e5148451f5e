// Retention by time (protocol E7): finds the oldest era that a node with a retention period must keep.
import { type EraPlan, eraLeadBlocks, eraStart, keptFrom } from '../../../core/sequencing/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { Height, KeptFrom, TimeMs } from '../../../core/types/index.ts'
import type { Clock } from '../ports.ts'
import { type AgeRecord, BlockAges } from './block-ages.ts'

interface RetentionOptions {
  readonly retentionMs: number
  readonly store: Pick<ChainStore, 'firstHeight' | 'readHeader'>
  readonly clock: Pick<Clock, 'nowMs' | 'elapsedMs'>
  readonly ageRecord?: AgeRecord | undefined
}

export class Retention {
  readonly #options: RetentionOptions
  #ages: BlockAges | undefined
  /** When the oldest retained era ended, if known. It saves a search for every block. */
  #oldestEnd: TimeMs = 0

  constructor(options: RetentionOptions) {
    this.#options = options
  }

  /** Lowers `limit` to whole eras that cover the period; undefined if no stored era has expired. Call it with each new
   *  tip, one call at a time.
   *  @param limit what the node would keep without a period; undefined for everything. */
  async kept(plan: EraPlan, tipTime: TimeMs, limit: KeptFrom | undefined): Promise<KeptFrom | undefined> {
    const { store, clock, retentionMs } = this.#options
    this.#ages ??= await BlockAges.open(this.#options)
    await this.#ages.note(tipTime)
    if (limit === undefined) return undefined
    const cutoff = Math.min(this.#ages.cutoff, Math.min(tipTime, clock.nowMs()) - retentionMs)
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

  /** Saves the running time. */
  async stop(): Promise<void> {
    await this.#ages?.save()
  }
}
