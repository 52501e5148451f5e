// A node that is more than an era behind joins the newest era instead of following all blocks (protocol E6, `history:
// eras`). It collects a second database while the replica runs on. Then the node stops, and the next start takes that
// database.
import { mark } from '../../util/marks.ts'
import { isErasBehind, eraLeadBlocks } from '../../sequencing/index.ts'
import type { KeyValueStore, OldDatabase } from '../../storage/index.ts'
import type { Height } from '../../types/index.ts'
import { withDisk } from '../sync/disk-source.ts'
import { EraJoin, type EraJoinOptions } from '../sync/era-join.ts'
import { SourceEnded } from '../sync/era-source.ts'
import type { Replica } from '../replica.ts'
import { Pauses } from './pauses.ts'

export interface StateSyncOptions extends Omit<EraJoinOptions, 'bestHeight'> {
  /** Makes an empty store for the new database, in place of an unfinished one. */
  readonly openStore: () => Promise<KeyValueStore>
  readonly replica: Pick<Replica, 'bestKnownHeight' | 'head' | 'sets' | 'stopSync'>
  /** Whether to join an era although a peer may have all blocks (`history: eras`). */
  readonly isWanted: boolean
  /** The database that is being repaired. If it begins at an era, the new one has to as well. */
  readonly old?: OldDatabase | undefined
  /** Time between two looks at how far others are. Only the simulator sets it. */
  readonly lookEveryMs?: number
  /** Called when the database is complete, with the height of its last block. The node has to stop. */
  readonly onJoined: (height: Height) => void
  readonly onFatal: (error: unknown) => void
}

/** A node learns within a second or two of starting how far others are. */
const defaultLookEveryMs = 500
/** Time between two tries. */
const againMs = 2_000

export class StateSync {
  readonly #options: StateSyncOptions
  readonly #pauses: Pauses
  #join: EraJoin | undefined
  #running: Promise<void> = Promise.resolve()

  constructor(options: StateSyncOptions) {
    this.#options = options
    this.#pauses = new Pauses(options.clock)
  }

  start(): void {
    this.#running = this.#run().catch((error: unknown) => {
      if (!this.#pauses.isStopped) this.#options.onFatal(error)
    })
  }

  async stop(): Promise<void> {
    this.#pauses.stop()
    this.#join?.stop()
    await this.#running
  }

  async #run(): Promise<void> {
    const { replica, onJoined, isWanted, lookEveryMs = defaultLookEveryMs } = this.#options
    while (!this.#isBehind()) {
      await this.#pauses.pause(lookEveryMs)
      if (this.#pauses.isStopped) return
    }
    replica.stopSync()
    // Perhaps nobody has the era of a damaged database any more. Then the newest one does as well, if only eras are kept.
    for (let isOldWanted = true; ; isOldWanted = !isOldWanted || !isWanted) {
      const height = await this.#collect(isOldWanted ? this.#oldBase : undefined)
      if (this.#pauses.isStopped) return
      if (height !== undefined) return onJoined(height)
      await this.#pauses.pause(againMs)
    }
  }

  #isBehind(): boolean {
    const { replica, isWanted } = this.#options
    const { head, sets, bestKnownHeight } = replica
    if (this.#oldBase !== undefined) return true
    return isWanted && isErasBehind(sets.newest.set, head.state.height, bestKnownHeight)
  }

  /** Height of the last block before the era at which the database under repair begins; undefined if this node has that
   *  block, or there is none. */
  get #oldBase(): Height | undefined {
    const { old, replica } = this.#options
    if (old === undefined || old.firstHeight === 1) return undefined
    const base = old.firstHeight + eraLeadBlocks - 1
    return replica.head.state.height < base ? base : undefined
  }

  /** @param base last block before the era to join; by default before the newest.
   *  @returns undefined if peers have pruned the needed blocks. The caller then starts over. */
  async #collect(base: Height | undefined): Promise<Height | undefined> {
    const { openStore, replica, transport, old, log } = this.#options
    const onFault = (fault: string) => log.warn({ fault }, 'missing from the corrupted database')
    const store = await openStore()
    try {
      this.#join = new EraJoin({
        ...this.#options,
        ...(old === undefined ? {} : { transport: withDisk(old, { others: transport, onFault }) }),
        bestHeight: () => base ?? replica.bestKnownHeight,
      })
      return await this.#join.run(store)
    } catch (error) {
      if (!(error instanceof SourceEnded)) throw error
      mark('a node began to join anew, because nobody had the rest any more')
      if (!this.#pauses.isStopped) log.warn({ reason: error.message }, 'state sync failed; retrying')
      return undefined
    } finally {
      await store.close()
    }
  }
}
