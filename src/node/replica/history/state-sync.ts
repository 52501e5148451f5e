// State sync: a node that has not reached the previous era joins the newest one instead of replaying every block
// (protocol E8). It builds a second database while the replica keeps running. The node then stops,
// and switches to that database on the next start.

import { eraLeadBlocks, eraStart, isErasBehind } from '../../../core/sequencing/index.ts'
import type { KeyValueStore, OldDatabase } from '../../../state/storage/index.ts'
import type { Height } from '../../../core/types/index.ts'
import { mark } from '../../../util/marks.ts'
import type { ChainReplica } from '../replica.ts'
import { areQuorum } from '../signing/recovery-decision.ts'
import type { AnySigning } from '../signing/signing.ts'
import { withDisk } from '../sync/disk-source.ts'
import { EraJoin, type EraJoinOptions } from '../sync/era-join.ts'
import { SourceEnded } from '../sync/peer-source.ts'
import type { LastResort } from './last-resort.ts'
import { Pauses } from './pauses.ts'

export interface StateSyncOptions extends Omit<EraJoinOptions, 'bestHeight' | 'own' | 'ownTime' | 'confirm'> {
  /** Creates an empty store for the new database, replacing any unfinished one. */
  readonly openStore: () => Promise<KeyValueStore>
  readonly replica: Pick<
    ChainReplica,
    'bestKnownHeight' | 'head' | 'ownChain' | 'sets' | 'validator' | 'pauseSync'
  >
  readonly signing: Pick<AnySigning, 'halted'> | undefined
  /** True on a node that prunes. */
  readonly isWanted: boolean
  /** Protects the blocks of a retention period. Without it, a node that prunes uses state sync even if it could replay
   *  every block from an archive peer. */
  readonly lastResort?: LastResort | undefined
  /** The damaged database, if this node is repairing one. If that database lacks the blocks of earlier eras, its
   *  replacement must be built by state sync. */
  readonly old?: OldDatabase | undefined
  /** Interval for polling the peers' height. Only the simulator sets it. */
  readonly pollIntervalMs?: number
  /** Called with the last block's height when the database is complete. The node must then stop. */
  readonly onJoined: (height: Height) => void
  readonly onFatal: (error: unknown) => void
}

/** A node learns its peers' heights within a second or two of starting. */
const defaultPollIntervalMs = 500
/** Retry delay. */
const againMs = 2_000
/** What a failed attempt counts towards the patience of `LastResort`. Most have asked every peer for twice as long. */
const failedAttemptMs = 30_000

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
    this.#options.lastResort?.stop()
    this.#join?.stop()
    await this.#running
  }

  async #run(): Promise<void> {
    const { replica, onJoined, lastResort, pollIntervalMs = defaultPollIntervalMs } = this.#options
    // Peers may have pruned the era at which the damaged database starts. A node that prunes therefore alternates
    // between that era and the newest one.
    for (let isOldWanted = true, waitedMs = 0; !this.#pauses.isStopped;) {
      const isBehind = this.#isBehind() && !this.#mustKeepBlocks
      const maySkip: boolean =
        lastResort === undefined ? isBehind : await lastResort.isDue(isBehind, waitedMs)
      waitedMs = pollIntervalMs
      const oldBase: Height | undefined = isOldWanted || !maySkip ? this.#oldBase : undefined
      if ((oldBase === undefined && !maySkip) || this.#pauses.isStopped) {
        await this.#pauses.pause(pollIntervalMs)
        continue
      }
      const best = oldBase ?? replica.bestKnownHeight
      const resume = await replica.pauseSync()
      const height = await this.#collect(best, oldBase === undefined ? () => this.#isStillDue() : undefined)
      if (this.#pauses.isStopped) return
      if (height !== undefined) return onJoined(height)
      // Former validators may have overstated the height. Block sync then has to do the rest.
      resume()
      isOldWanted = oldBase === undefined
      waitedMs = failedAttemptMs
      await this.#pauses.pause(againMs)
    }
  }

  #isBehind(): boolean {
    const { replica, isWanted } = this.#options
    const { head, sets, bestKnownHeight } = replica
    if (this.#oldBase !== undefined) return isWanted
    return isWanted && isErasBehind(sets.newest.set, head.state.height, bestKnownHeight)
  }

  /** A validator that is a quorum by itself may have the only copy of its blocks. If another process has signed with its
   *  key, the peers' chain may be another one, so only the operator can let it replace its database. */
  get #mustKeepBlocks(): boolean {
    const { replica, signing } = this.#options
    const { sets, validator } = replica
    if (signing?.halted === undefined || validator === undefined) return false
    return areQuorum([sets.next, sets.newest], [validator])
  }

  async #isStillDue(): Promise<boolean> {
    return (await this.#options.lastResort?.isStillDue()) !== false && !this.#mustKeepBlocks
  }

  /** The height just before the damaged database's first era. Undefined if there is no such database, if the database
   *  starts at genesis, or if this node has already reached that height. */
  get #oldBase(): Height | undefined {
    const { old, replica } = this.#options
    if (old === undefined || old.firstHeight === 1) return undefined
    const { height, set } = replica.head.state
    // If the first height was inferred from the stored blocks, it may lie inside an era.
    const start = old.firstHeight + eraLeadBlocks
    const base = (eraStart(set, start) ?? start) - 1
    return height < base ? base : undefined
  }

  /** @param best the era to join is that of the block after this height.
   *  @returns the height of the new database's last block; undefined if peers have pruned the required blocks, in which
   *  case the caller starts over. */
  async #collect(best: Height, confirm: EraJoinOptions['confirm']): Promise<Height | undefined> {
    const { openStore, replica, transport, old, log } = this.#options
    const onFault = (fault: string) => log.warn({ fault }, 'missing from the corrupted database')
    const store = await openStore()
    try {
      this.#join = new EraJoin({
        ...this.#options,
        ...(old === undefined ? {} : { transport: withDisk(old, { others: transport, onFault }) }),
        own: replica.ownChain,
        ownTime: replica.head.state.time,
        bestHeight: () => best,
        // Until it hears its peers, a node knows only the height of its checkpoint's validators.
        isOutdated: () =>
          old === undefined && isErasBehind(replica.sets.newest.set, best, replica.bestKnownHeight),
        confirm,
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
