// State sync, pruning and database repair for a simulated node, using the same components as a real one. With
// `history: eras`, it joins at the latest era when far behind, and prunes older eras. A damaged database is rebuilt
// from its own blocks.
import { type AnySigning, LastResort, StateSync, Pruning, type ChainReplica } from '../node/replica/index.ts'
import type { Clock, Log, Transport, Verifier } from '../node/replica/ports.ts'
import { type ChainStore, carryToJoined, type Fork, OldDatabase } from '../state/storage/index.ts'
import type { Checkpoint, Genesis } from '../core/types/index.ts'
import { type DiskImage, type DiskOptions, SimulatedDisk } from './world/disk.ts'

/** Poll often: simulated chains are so short that block sync would otherwise finish first. */
const pollIntervalMs = 20
/** Spans several exchanges of heights between peers. */
const patienceMs = 6_000

export class SimulatedHistory {
  /** Whether the node prunes. */
  keepsEras = false
  /** The retention period of a node that prunes; undefined for `history: eras`. */
  retentionMs: number | undefined
  /** A block that the operator trusts from an outside source. */
  checkpoint: Checkpoint | undefined
  /** Forks that the node has seen. They survive the loss of its database. */
  forks: readonly Fork[] = []
  #ages: readonly number[] = []
  readonly #disk: SimulatedDisk
  readonly #options: DiskOptions
  /** A database completed by state sync, which takes over at the next start. */
  #joined: SimulatedDisk | undefined
  /** The damaged database from which the current one is being rebuilt. */
  #damaged: SimulatedDisk | undefined

  constructor(disk: SimulatedDisk, options: DiskOptions) {
    this.#disk = disk
    // Crashes at a specific write apply only to the node's main database.
    this.#options = { ...options, onWrite: () => false }
  }

  /** Sets the current database aside for a repair. The node must be down. */
  repair(image: DiskImage): void {
    this.#joined = undefined
    this.#damaged = new SimulatedDisk(this.#options)
    this.#damaged.restore(image)
  }

  /** Drops the auxiliary databases, because the operator is replacing the main one. */
  reset(): void {
    this.#joined = undefined
    this.#damaged = undefined
  }

  /** Call before opening the database. @returns whether a state-synced database has replaced it. */
  async takeJoined(genesis: Genesis): Promise<boolean> {
    const joined = this.#joined
    if (joined === undefined) return false
    const isTaken = await carryToJoined({ old: this.#disk.open(), joined: joined.open(), genesis })
    this.#joined = undefined
    if (isTaken) this.#disk.restore(joined.image())
    return isTaken
  }

  /** Opens the database under repair, if any, and carries over everything that peers cannot supply. */
  async openDamaged(store: ChainStore, genesis: Genesis): Promise<OldDatabase | undefined> {
    if (this.#damaged === undefined) return undefined
    const remove = async () => {
      this.#damaged = undefined
    }
    const old = await OldDatabase.of({ store: this.#damaged.open(), genesis, remove })
    await store.noteSigningNumber(old.signingNumber, { sync: true })
    await old.carryOver(store)
    return old
  }

  /** Starts state sync and pruning. @param options.onJoined called when the process must restart. */
  start(options: {
    readonly genesis: Genesis
    readonly replica: ChainReplica
    readonly store: ChainStore
    readonly old: OldDatabase | undefined
    readonly signing: AnySigning | undefined
    readonly transport: Transport
    readonly verifier: Verifier
    readonly clock: Clock
    readonly log: Log
    readonly isAlive: () => boolean
    readonly onJoined: () => void
    readonly onFatal: (error: unknown) => void
  }): void {
    const { old, replica, isAlive, onJoined } = options
    if (!this.keepsEras && old === undefined) return
    let collected = new SimulatedDisk(this.#options)
    const openStore = async () => {
      collected = new SimulatedDisk(this.#options)
      return collected.open()
    }
    const take = () => {
      if (!isAlive()) return
      this.#joined = collected
      onJoined()
    }
    const { retentionMs } = this
    const isRepairing = old !== undefined
    new StateSync({
      ...options,
      openStore,
      onJoined: take,
      checkpoint: this.checkpoint,
      isWanted: this.keepsEras,
      lastResort:
        retentionMs === undefined ? undefined : new LastResort({ ...options, isRepairing, patienceMs }),
      roundsMax: 3,
      pollIntervalMs,
    }).start()
    const ageRecord = {
      read: async () => this.#ages,
      save: async (numbers: readonly number[]) => {
        if (isAlive()) this.#ages = numbers
      },
    }
    if (this.keepsEras) new Pruning({ ...options, retentionMs, ageRecord, delay: 2 }).start()
    if (old === undefined) return
    const endRepair = () => {
      if (replica.head.state.height >= old.tip.height) void old.remove()
    }
    endRepair()
    replica.onFinal(endRepair)
  }
}
