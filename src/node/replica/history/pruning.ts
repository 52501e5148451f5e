// Prunes old blocks in the background (protocol §3.9), resuming where the last run stopped.
import { eraLeadBlocks, eraStart, keptAt, keptFrom } from '../../../core/sequencing/index.ts'
import { type ChainStore, isDamage } from '../../../state/storage/index.ts'
import type { KeptFrom } from '../../../core/types/index.ts'
import { Progress } from '../../../util/progress.ts'
import type { Clock, Log } from '../ports.ts'
import type { ChainReplica } from '../replica.ts'
import type { AgeRecord } from './block-ages.ts'
import { Pauses } from './pauses.ts'
import { Retention } from './retention.ts'

interface PruningOptions {
  readonly replica: Pick<ChainReplica, 'head' | 'onFinal'>
  readonly store: Pick<ChainStore, 'firstHeight' | 'prune' | 'readHeader'>
  readonly clock: Clock
  /** Blocks of this period are kept in addition to the last two eras. */
  readonly retentionMs?: number | undefined
  /** Without it, the period's running time starts over with each start. */
  readonly ageRecord?: AgeRecord
  readonly log: Log
  readonly onFatal: (error: unknown) => void
  /** Number of blocks into a new era after which pruning starts; passed to `keptAt`. */
  readonly delay?: number
  /** Pause after each write, to yield to other work. */
  readonly pauseMs?: number
}

const reportEveryMs = 60_000

export class Pruning {
  readonly #options: PruningOptions
  #running: Promise<void> | undefined
  /** The last attempt met damage. It is repeated with each block, until that is repaired. */
  #isPostponed = false
  readonly #pauses: Pauses
  readonly #retention: Retention | undefined
  #end: () => void = () => undefined

  constructor(options: PruningOptions) {
    this.#options = options
    this.#pauses = new Pauses(options.clock)
    const { retentionMs } = options
    if (retentionMs !== undefined) this.#retention = new Retention({ ...options, retentionMs })
  }

  start(): void {
    // The last run may have been interrupted.
    this.#poll({ mayBeUnfinished: true })
    this.#end = this.#options.replica.onFinal(() => this.#poll())
  }

  async stop(): Promise<void> {
    this.#pauses.stop()
    this.#end()
    await this.#running
    await this.#retention?.stop()
  }

  #poll({ mayBeUnfinished = this.#isPostponed } = {}): void {
    const { replica, store, delay, log, onFatal } = this.#options
    const { set, height } = replica.head.state
    const limit = keptAt(set, height, delay)
    if (this.#running !== undefined) return
    const isDue = limit !== undefined && (limit.whole > store.firstHeight || mayBeUnfinished)
    if (!isDue && this.#retention === undefined) return
    this.#running = this.#run(limit, mayBeUnfinished)
      .catch((error: unknown) => {
        if (this.#pauses.isStopped) return
        if (!isDamage(error)) return onFatal(error)
        if (!this.#isPostponed) log.warn({ error }, 'pruning waits for the repair of corrupted data')
        this.#isPostponed = true
      })
      .finally(() => {
        this.#running = undefined
      })
  }

  /** @param limit the last two eras. */
  async #run(limit: KeptFrom | undefined, mayBeUnfinished: boolean): Promise<void> {
    const { replica, store, log } = this.#options
    const { set, time } = replica.head.state
    const kept = this.#retention === undefined ? limit : await this.#retention.kept(set, time, limit)
    if (kept !== undefined && kept.whole > store.firstHeight) {
      if (!this.#isPostponed) log.info({ before: kept.whole }, 'pruning blocks of old eras')
      await this.#prune(kept)
      if (!this.#pauses.isStopped) log.info({ firstHeight: kept.whole }, 'pruned old eras')
    } else if (limit !== undefined && mayBeUnfinished && store.firstHeight > 1) {
      // The period may have been raised since, but blocks below the first height never return.
      const start = eraStart(set, store.firstHeight + eraLeadBlocks)
      if (start !== undefined) await this.#prune(keptFrom(set, start))
    }
    this.#isPostponed = false
  }

  async #prune(kept: KeptFrom): Promise<void> {
    const { store, clock, log, pauseMs = 20 } = this.#options
    const progress = new Progress(() => clock.elapsedMs())
    let total: number | undefined
    for await (const blocksLeft of store.prune(kept)) {
      if (this.#pauses.isStopped) return
      total ??= blocksLeft
      progress.update(total - blocksLeft, total)
      if (progress.isReportDue(reportEveryMs)) log.info({ blocksLeft }, `pruning old eras: ${progress.text}`)
      await this.#pauses.pause(pauseMs)
    }
  }
}
