// The history of a simulated node, as its home has it: with `history: eras` it joins the newest era when it is far behind, and
// prunes former ones; and a damaged database is repaired from its own blocks. The node runs the same parts.
import { StateSync, Pruning, type Replica } from '../replica/index.ts'
import type { Clock, Log, Transport, Verifier } from '../replica/ports.ts'
import { type ChainStore, carryToJoined, type Fork, OldDatabase } from '../storage/index.ts'
import type { Checkpoint, Genesis } from '../types/index.ts'
import { type DiskImage, type DiskOptions, SimulatedDisk } from './world/disk.ts'

/** Chains of a run are so short that block sync would soon have fetched them. */
const pollIntervalMs = 20

export class SimulatedHistory {
  /** The option `history: eras`. */
  keepsEras = false
  /** A block that the operator trusts from elsewhere. */
  checkpoint: Checkpoint | undefined
  /** Forks that the node met. They outlive its database. */
  forks: readonly Fork[] = []
  readonly #disk: SimulatedDisk
  readonly #options: DiskOptions
  /** A complete database that begins at an era and waits for the next start. */
  #joined: SimulatedDisk | undefined
  /** The damaged database from which the present one is made. */
  #damaged: SimulatedDisk | undefined

  constructor(disk: SimulatedDisk, options: DiskOptions) {
    this.#disk = disk
    // Faults at a certain write are for the node's own database.
    this.#options = { ...options, onWrite: () => false }
  }

  /** Puts the present database aside for a repair. The node must be down. */
  repair(image: DiskImage): void {
    this.#joined = undefined
    this.#damaged = new SimulatedDisk(this.#options)
    this.#damaged.restore(image)
  }

  /** Forgets all other databases, because the operator replaces the node's own. */
  forget(): void {
    this.#joined = undefined
    this.#damaged = undefined
  }

  /** Call before the database is opened. @returns whether one that begins at an era has replaced it. */
  async takeJoined(genesis: Genesis): Promise<boolean> {
    const joined = this.#joined
    if (joined === undefined) return false
    await carryToJoined({ old: this.#disk.open(), joined: joined.open(), genesis })
    this.#joined = undefined
    this.#disk.restore(joined.image())
    return true
  }

  /** The database under repair, if there is one, with everything carried over that no peer has. */
  async openDamaged(store: ChainStore, genesis: Genesis): Promise<OldDatabase | undefined> {
    if (this.#damaged === undefined) return undefined
    const remove = async () => {
      this.#damaged = undefined
    }
    const old = await OldDatabase.of({ store: this.#damaged.open(), genesis, remove })
    await store.noteSigningNumber(old.signingNumber)
    await old.carryOver(store)
    return old
  }

  /** Joins and prunes from now on. @param options.onJoined the process has to start again. */
  start(options: {
    readonly genesis: Genesis
    readonly replica: Replica
    readonly store: ChainStore
    readonly old: OldDatabase | undefined
    readonly transport: Transport
    readonly verifier: Verifier
    readonly clock: Clock
    readonly log: Log
    readonly onJoined: () => void
    readonly onFatal: (error: unknown) => void
  }): void {
    const { old, replica, onJoined } = options
    if (!this.keepsEras && old === undefined) return
    let collected = new SimulatedDisk(this.#options)
    const openStore = async () => {
      collected = new SimulatedDisk(this.#options)
      return collected.open()
    }
    const take = () => {
      this.#joined = collected
      onJoined()
    }
    new StateSync({
      ...options,
      openStore,
      onJoined: take,
      checkpoint: this.checkpoint,
      isWanted: this.keepsEras,
      roundsMax: 3,
      pollIntervalMs,
    }).start()
    if (this.keepsEras) new Pruning({ ...options, delay: 2 }).start()
    if (old === undefined) return
    const endRepair = () => {
      if (replica.head.state.height >= old.tipHeight) void old.remove()
    }
    endRepair()
    replica.onFinal(endRepair)
  }
}
