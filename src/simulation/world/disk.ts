// The simulated disk under a node's database: an ordered key-value store that survives its process, and loses in a
// crash what a real disk could. A write batch is atomic, as in LevelDB's write-ahead log. A power loss never drops a
// synced write. It may drop any unsynced one and keep later ones, even synced ones, because LevelDB starts a new log
// without syncing the old one.
import type { KeyRange, KeyValueEntry, KeyValueStore, WriteOperation } from '../../state/storage/index.ts'
import { metaKeys, StorageError, syncsOf } from '../../state/storage/index.ts'
import { Hardware } from './hardware.ts'
import { type PageImage, SimulatedPages } from './page-disk.ts'
import type { Random } from './random.ts'
import type { Scheduler } from './scheduler.ts'

interface PendingWrite {
  readonly operations: readonly WriteOperation[]
  readonly isSynced: boolean
}

/** A key's last durable value, and the values of the unsynced writes since, by their numbers. Undefined is a deletion. */
interface Versions {
  readonly durable: Uint8Array | undefined
  readonly later: Map<number, Uint8Array | undefined>
}

/** The chance that a power loss drops an unsynced write that is not among the last. */
const gapChance = 0.25

/** A snapshot of the disk, which an operator may restore later. */
export interface DiskImage {
  readonly values: ReadonlyMap<string, Uint8Array>
  readonly pages: PageImage
}

/** The contents of a new disk. */
export const emptyImage: DiskImage = { values: new Map(), pages: new Map() }

export interface DiskOptions {
  readonly scheduler: Scheduler
  readonly random: Random
  /** Decides which unsynced pages are lost, and which writes before the last ones. */
  readonly pageRandom: Random
  /** Extra delay added to everything that this node waits for. */
  readonly lagMs: () => number
  /** Decides how long a synced write takes. */
  readonly hardware?: Hardware
  /** Called when a write is about to take effect, and right after. Returns true if the node crashed there. */
  readonly onWrite: (moment: 'before' | 'after') => boolean
}

export class SimulatedDisk {
  /** Writes fail, which stops the node. */
  isFull = false
  /** Damage has been detected: every read fails its checksum. */
  isDamaged = false
  readonly #options: DiskOptions
  /** Keys are latin1 strings, one character per byte. */
  #values = new Map<string, Uint8Array>()
  readonly #pages: SimulatedPages
  /** The keys whose last write was unsynced. */
  readonly #unsynced = new Map<string, Versions>()
  /** Numbers of the last write and of the last synced one. */
  #last = { write: 0, synced: 0 }
  #pending: PendingWrite[] = []
  /** Keys whose latest values were lost in a crash, power failure or restore, until they are written again. */
  readonly #lost = new Set<string>()
  #busyUntilMs = 0
  /** A generation counter, so that pending operations of earlier processes never complete. */
  #generation = 0

  constructor(options: DiskOptions) {
    this.#options = options
    this.#pages = new SimulatedPages(options.pageRandom)
  }

  /** Opens the store for a new process. */
  open(): KeyValueStore {
    this.#generation += 1
    const generation = this.#generation
    const assertOpen = () => {
      if (generation !== this.#generation)
        throw new StorageError('closed', 'the process that opened this store has exited')
      if (this.isDamaged) throw new StorageError('corrupted', 'a block of the database fails its checksum')
    }
    const assertWritable = () => {
      assertOpen()
      if (this.isFull) throw new StorageError('write-failed', 'no space left on the device')
    }
    return {
      pages: this.#pages.open(assertOpen, assertWritable),
      get: (key) => {
        assertOpen()
        return this.#values.get(textOf(key))
      },
      getMany: async (keys) => {
        assertOpen()
        const values = keys.map((key) => this.#values.get(textOf(key)))
        await this.#pause(generation)
        return values
      },
      write: (operations, { sync }) => {
        assertOpen()
        const all = [...operations]
        const writing = this.#write(generation, { operations: all, isSynced: sync })
        if (sync || !isSigningNumber(all)) return writing
        // The number has its own file, so a signature does not wait for the database's queue. Losing the number in
        // a crash afterwards is harsher than a real disk, and a full disk fails the next save too.
        writing.catch(() => undefined)
        return Promise.resolve()
      },
      iterate: (range) => {
        assertOpen()
        return this.#iterate(range)
      },
      close: async () => {
        if (generation === this.#generation) this.#generation += 1
      },
    }
  }

  /** Simulates a process crash. If the machine loses power, some or all unsynced writes are lost too. */
  crash({ losesPower }: { losesPower: boolean }): void {
    const { random } = this.#options
    this.#generation += 1
    const reached = random.between(0, this.#pending.length)
    for (const write of this.#pending.slice(0, reached)) this.#apply(write)
    for (const { operations } of this.#pending.slice(reached))
      for (const { key } of operations) this.#lost.add(textOf(key))
    this.#pending = []
    this.#busyUntilMs = 0
    if (losesPower) this.#losePower()
    this.#settle()
  }

  /** Whether the last written value of the key was lost. */
  hasLost(key: Uint8Array): boolean {
    return this.#lost.has(textOf(key))
  }

  /** Whether the key would still have a value after a power loss. */
  isDurable(key: Uint8Array): boolean {
    const text = textOf(key)
    const versions = this.#unsynced.get(text)
    if (versions === undefined) return this.#values.has(text)
    return ![versions.durable, ...versions.later.values()].includes(undefined)
  }

  /** The key's value once all writes in flight have completed. */
  lastWritten(key: Uint8Array): Uint8Array | undefined {
    for (const { operations } of this.#pending.toReversed()) {
      const last = operations.findLast((operation) => Buffer.compare(operation.key, key) === 0)
      if (last !== undefined) return last.type === 'put' ? last.value : undefined
    }
    return this.#values.get(textOf(key))
  }

  keysOf({ gte, lt }: KeyRange): Uint8Array[] {
    const [from, to] = [textOf(gte), textOf(lt)]
    return [...this.#values.keys()]
      .filter((key) => key >= from && key < to)
      .map((key) => Buffer.from(key, 'latin1'))
  }

  /** Silently flips one bit of a value. */
  flipBit(key: Uint8Array, random: Random): void {
    const value = this.#values.get(textOf(key))?.slice()
    if (value === undefined) return
    const at = random.between(0, value.length - 1)
    value[at] = (value[at] ?? 0) ^ (1 << random.between(0, 7))
    this.#values.set(textOf(key), value)
  }

  image(): DiskImage {
    return { values: new Map(this.#values), pages: this.#pages.image() }
  }

  /** Replaces the whole content. The node must be down. */
  restore(image: DiskImage): void {
    for (const [key, value] of this.#values) if (image.values.get(key) !== value) this.#lost.add(key)
    this.#values = new Map(image.values)
    this.#pages.restore(image.pages)
    this.#settle()
    this.isDamaged = false
  }

  #write(generation: number, write: PendingWrite): Promise<void> {
    const { scheduler, random, lagMs, hardware = new Hardware(scheduler), onWrite } = this.#options
    const costMs = write.isSynced
      ? hardware.writeMs(syncsOf(write.operations), random)
      : random.within(0, 0.1)
    this.#busyUntilMs = Math.max(this.#busyUntilMs, scheduler.nowMs) + costMs + lagMs()
    this.#pending.push(write)
    return new Promise((resolve, reject) => {
      scheduler.after(this.#busyUntilMs - scheduler.nowMs, () => {
        if (generation !== this.#generation) return
        if (this.isFull) {
          this.#pending = []
          reject(new StorageError('write-failed', 'no space left on the device'))
          return
        }
        if (onWrite('before')) return
        this.#pending = this.#pending.filter((other) => other !== write)
        this.#apply(write)
        if (onWrite('after')) return
        resolve()
      })
    })
  }

  #apply({ operations, isSynced }: PendingWrite): void {
    const write = this.#last.write + 1
    this.#last = { write, synced: isSynced ? write : this.#last.synced }
    for (const operation of operations) {
      const key = textOf(operation.key)
      const value = operation.type === 'put' ? new Uint8Array(operation.value) : undefined
      this.#lost.delete(key)
      if (isSynced) this.#unsynced.delete(key)
      else {
        const versions = this.#unsynced.get(key) ?? { durable: this.#values.get(key), later: new Map() }
        versions.later.set(write, value)
        this.#unsynced.set(key, versions)
      }
      this.#set(key, value)
    }
  }

  #set(key: string, value: Uint8Array | undefined): void {
    if (value === undefined) this.#values.delete(key)
    else this.#values.set(key, value)
  }

  /** Drops some of the last writes, and any of the other unsynced ones. */
  #losePower(): void {
    const { random, pageRandom } = this.#options
    const end = this.#last.write - random.between(0, this.#last.write - this.#last.synced)
    const writes = new Set([...this.#unsynced.values()].flatMap(({ later }) => [...later.keys()]))
    const kept = new Set([...writes].filter((write) => write <= end && !pageRandom.chance(gapChance)))
    for (const [key, { durable, later }] of this.#unsynced) {
      const own = [...later.keys()]
      const newest = own.findLast((write) => kept.has(write))
      if (newest === own.at(-1)) continue
      this.#lost.add(key)
      this.#set(key, newest === undefined ? durable : later.get(newest))
    }
    this.#pages.losePower()
  }

  /** LevelDB's recovery makes all that it finds durable. */
  #settle(): void {
    this.#unsynced.clear()
    this.#last.synced = this.#last.write
  }

  /** Delays some reads, so that other events can interleave. */
  #pause(generation: number): Promise<void> {
    const { random, scheduler, lagMs } = this.#options
    if (!random.chance(0.1)) return Promise.resolve()
    return new Promise((resolve) => {
      scheduler.after(random.within(0, 1) + lagMs(), () => {
        if (generation === this.#generation) resolve()
      })
    })
  }

  async *#iterate({ gte, lt, reverse = false, limit }: KeyRange): AsyncGenerator<KeyValueEntry> {
    const [from, to] = [textOf(gte), textOf(lt)]
    const keys: string[] = []
    for (const key of this.#values.keys()) if (key >= from && key < to) keys.push(key)
    keys.sort()
    if (reverse) keys.reverse()
    const entries: KeyValueEntry[] = []
    for (const key of keys.slice(0, limit)) {
      const value = this.#values.get(key)
      if (value !== undefined) entries.push([new Uint8Array(Buffer.from(key, 'latin1')), value])
    }
    yield* entries
  }
}

function isSigningNumber([first, ...others]: readonly WriteOperation[]): boolean {
  return first !== undefined && others.length === 0 && Buffer.compare(first.key, metaKeys.signingNumber) === 0
}

function textOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1')
}
