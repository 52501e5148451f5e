// Prunes old blocks in the background (protocol §3.9), resuming where the last run stopped. Used with the setting
// `history: eras`, under which a node keeps only the most recent eras.
import { keptAt } from '../../sequencing/index.ts'
import { type ChainStore, isDamage } from '../../storage/index.ts'
import type { Clock, Log } from '../ports.ts'
import type { Replica } from '../replica.ts'
import { Pauses } from './pauses.ts'

interface PruningOptions {
  readonly replica: Pick<Replica, 'head' | 'onFinal'>
  readonly store: Pick<ChainStore, 'firstHeight' | 'prune'>
  readonly clock: Pick<Clock, 'schedule'>
  readonly log: Log
  readonly onFatal: (error: unknown) => void
  /** Number of blocks into a new era after which pruning starts; passed to `keptAt`. */
  readonly delay?: number
  /** Pause after each write, to yield to other work. */
  readonly pauseMs?: number
}

export class Pruning {
  readonly #options: PruningOptions
  #running: Promise<void> | undefined
  /** The last attempt met damage. It is repeated with each block, until that is repaired. */
  #isPostponed = false
  readonly #pauses: Pauses
  #end: () => void = () => undefined

  constructor(options: PruningOptions) {
    this.#options = options
    this.#pauses = new Pauses(options.clock)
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
  }

  #poll({ mayBeUnfinished = this.#isPostponed } = {}): void {
    const { replica, store, delay, log, onFatal } = this.#options
    const { set, height } = replica.head.state
    const kept = keptAt(set, height, delay)
    if (this.#running !== undefined || kept === undefined) return
    if (kept.whole <= store.firstHeight && !(mayBeUnfinished && kept.whole === store.firstHeight)) return
    this.#running = this.#run(kept)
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

  async #run(kept: NonNullable<ReturnType<typeof keptAt>>): Promise<void> {
    const { store, log, pauseMs = 20 } = this.#options
    const isNew = kept.whole > store.firstHeight
    if (isNew && !this.#isPostponed) log.info({ before: kept.whole }, 'pruning blocks of old eras')
    for await (const _ of store.prune(kept)) {
      if (this.#pauses.isStopped) return
      await this.#pauses.pause(pauseMs)
    }
    this.#isPostponed = false
    if (isNew) log.info({ firstHeight: kept.whole }, 'pruned old eras')
  }
}
