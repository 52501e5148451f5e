// The on-disk store: LevelDB (leveldb/), with large values (values/), the trie's pages (pages/) and the latest signing
// number (signing/number-file.ts) in separate files.
import { join } from 'node:path'
import type { Scan } from '../../util/progress.ts'
import { lostValue } from './checksummed.ts'
import { ReadFailure, StorageError } from './errors.ts'
import type { KeyRange, KeyValueEntry, KeyValueStore, WriteOperation } from './key-value.ts'
import { Copies } from './leveldb/copies.ts'
import {
  compactRange,
  type Database,
  openFailure,
  openLevel,
  rawStoreOf,
  readFailure,
  writeFailure,
} from './leveldb/database.ts'
import type { FullCheck } from './leveldb/full-check.ts'
import { type Finding, inspectFiles, newestFirst, type Tables } from './leveldb/inspection.ts'
import { pagesDirectory } from './pages/page-bytes.ts'
import { PageFiles } from './pages/page-files.ts'
import { NumberFile } from './signing/number-file.ts'
import { firstListKey } from './values/references.ts'
import { type ReferenceStore, ValueFiles } from './values/value-files.ts'
import { syncDirectory } from './whole-file.ts'
import { WriteGuard } from './write-guard.ts'

/** Up to this many keys, reading on the main thread (6 µs each) is cheaper than using the thread pool: waking a thread
 *  takes 100 µs or more on a machine with few cores. */
const syncReadsMax = 24

/** LevelDB's default. */
const defaultMaxOpenFiles = 1_000

/** Keys that `reconcile` writes at a time. */
const reconciledMax = 1_024

export class LevelStore implements KeyValueStore {
  readonly pages: PageFiles
  /** Damage to LevelDB's files that was found and repaired at this start. */
  readonly findings: readonly Finding[]
  /** Whether this start found that a write is lost, while later ones may have been kept. */
  readonly hasLostWrites: boolean
  /** Called for each file that cannot be read, before the read fails. */
  onReadFailure: (error: ReadFailure) => void = () => undefined
  readonly #directory: string
  readonly #database: Database
  readonly #copies: Copies
  readonly #values: ValueFiles
  readonly #number: NumberFile
  readonly #guard: WriteGuard
  /** Resolves when all writes so far have settled. */
  #written: Promise<unknown> = Promise.resolve()
  /** Writes that are waiting for their value files or for earlier writes. */
  #waitingCount = 0
  /** Resolves when all sweeps (garbage collections of value files) so far have finished. */
  #swept: Promise<void> = Promise.resolve()
  #isClosing = false
  /** Whether anything was written since LevelDB last started a new log at this class's request. */
  #hasWritten = false
  readonly #references: ReferenceStore = {
    get: (key) => this.#copies.get(key),
    iterate: (range) => this.#copies.iterate(range),
    writeAlone: (make) => this.#writeAlone(make),
    written: () => this.#written.then(() => this.#guard.assertWhole()),
  }

  private constructor(
    database: Database,
    options: {
      readonly directory: string
      readonly pages: PageFiles
      readonly copies: Copies
      readonly values: ValueFiles
      readonly number: NumberFile
      readonly guard: WriteGuard
      readonly findings: readonly Finding[]
      readonly hasLostWrites: boolean
    },
  ) {
    this.#database = database
    this.#directory = options.directory
    this.pages = options.pages
    this.#copies = options.copies
    this.#values = options.values
    this.#number = options.number
    this.findings = options.findings
    this.hasLostWrites = options.hasLostWrites
    this.#guard = options.guard
  }

  /** Opens the database in `directory`, creating it if necessary, and locks it against other processes (the home lock,
   *  home-lock.ts).
   *  Throws `StorageError`: `home-locked`, `corrupted`, `read-failed` or `open-failed`.
   *  `maxOpenFiles`: maximum open tables. `fileBytesMax`: size of a value file; only tests set it.
   *  `isSalvaged`: LevelDB's repair has run on the database.
   *  @param onFailure called for the first failed write. The store refuses all later writes (write-guard.ts). */
  static async open(
    directory: string,
    onFailure?: (error: StorageError) => void,
    {
      maxOpenFiles = defaultMaxOpenFiles,
      fileBytesMax,
      isSalvaged = false,
      onProgress,
    }: Pick<FullCheck, 'onProgress'> & {
      maxOpenFiles?: number
      fileBytesMax?: number
      isSalvaged?: boolean
    } = {},
  ): Promise<LevelStore> {
    const { database, isNew, ...found } = await openLevel(directory, { maxOpenFiles, isSalvaged, onProgress })
    const guard = new WriteGuard(onFailure)
    try {
      const copies = new Copies(rawStoreOf(database), isSalvaged ? 'salvaged' : isNew ? 'new' : 'existing')
      const values = await ValueFiles.open(join(directory, 'values'), copies, fileBytesMax)
      if (isNew || found.findings.some(({ droppedBytes }) => droppedBytes !== undefined))
        await values.setUnlistedAside(copies)
      const number = await NumberFile.open(directory)
      const pages = await PageFiles.open(pagesDirectory(directory), { guard })
      return new LevelStore(database, { directory, pages, copies, values, number, guard, ...found })
    } catch (error) {
      await database.close()
      throw openFailure(error, directory)
    }
  }

  /** Bytes of recent writes that recovery dropped at this start, because a power loss or a failing disk damaged
   *  them. */
  get droppedBytes(): number {
    return this.findings.reduce((sum, { droppedBytes = 0 }) => sum + droppedBytes, 0)
  }

  /** Why a value file could not be read, by path. */
  get valueFaults(): ReadonlyMap<string, string> {
    return this.#values.faults
  }

  get(key: Uint8Array): Uint8Array | undefined {
    this.#assertOpen()
    try {
      return this.#number.newest(key, this.#valueOf(key, this.#copies.get(key)))
    } catch (error) {
      throw this.#readFailure(error)
    }
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    this.#assertOpen()
    try {
      if (keys.length <= syncReadsMax) return keys.map((key) => this.get(key))
      const values = await this.#copies.getMany(keys)
      return keys.map((key, at) => this.#valueOf(key, values[at]))
    } catch (error) {
      throw this.#readFailure(error)
    }
  }

  async write(operations: Iterable<WriteOperation>, { sync }: { readonly sync: boolean }): Promise<void> {
    this.#assertOpen()
    if (this.#isClosing) throw new StorageError('closed', 'the store is closed')
    this.#guard.assertWhole()
    const all = [...operations]
    const numberWrite = !sync && this.#number.tryWrite(all)
    if (numberWrite)
      return numberWrite.catch((error: unknown) => {
        throw this.#guard.fail(writeFailure(error))
      })
    this.#hasWritten = true
    const diverted = this.#values.divert(all)
    const writing = this.#write(diverted.operations, { sync, appended: diverted.appended })
    if (diverted.hasNewFile === true) this.#sweep()
    await writing
  }

  async #write(
    operations: readonly WriteOperation[],
    { sync, appended }: { readonly sync: boolean; readonly appended?: Promise<unknown> | undefined },
  ): Promise<void> {
    const earlier = this.#written
    const writing = (async () => {
      // A write must not overtake one that is waiting.
      if (appended !== undefined || this.#waitingCount > 0) {
        this.#waitingCount += 1
        try {
          await Promise.all([earlier, appended])
        } finally {
          this.#waitingCount -= 1
        }
        this.#guard.assertWhole()
      }
      // A chained batch costs a tenth of an array batch (12 µs versus 130 µs, measured with eleven operations per
      // message).
      const batch = this.#database.batch()
      for (const operation of this.#copies.doubled(operations, sync)) {
        if (operation.type === 'put') batch.put(operation.key, operation.value)
        else batch.del(operation.key)
      }
      await batch.write({ sync })
      if (sync && syncLeavesDriveCache()) await syncDirectory(this.#directory)
    })().catch((error: unknown) => {
      throw this.#guard.fail(writeFailure(error))
    })
    // Discard the settled results. Each result refers to the previous one, so keeping them would leak memory with every
    // write.
    this.#written = Promise.allSettled([earlier, writing]).then(() => undefined)
    await writing
    // A write can succeed before an earlier one's failure is reported, so wait for the earlier ones too. The wait is
    // short, because LevelDB performs writes in this order.
    await earlier
    this.#guard.assertWhole()
  }

  /** Exclusive write: builds the operations after all earlier writes have settled, and fsyncs them before any later
   *  write starts. */
  async #writeAlone(make: () => WriteOperation[]): Promise<void> {
    this.#waitingCount += 1
    const writing = this.#written.then(async () => {
      try {
        this.#guard.assertWhole()
        // An error of `make` is that of a read, and nothing has been written.
        const operations = [...this.#copies.doubled(make(), true)]
        try {
          await this.#database.batch(operations, { sync: true })
          if (syncLeavesDriveCache()) await syncDirectory(this.#directory)
        } catch (error) {
          throw this.#guard.fail(writeFailure(error))
        }
      } finally {
        this.#waitingCount -= 1
      }
    })
    this.#written = writing.catch(() => undefined)
    await writing
  }

  async *iterate(range: KeyRange): AsyncGenerator<KeyValueEntry> {
    this.#assertOpen()
    const lt = Buffer.compare(range.lt, firstListKey) < 0 ? range.lt : firstListKey
    try {
      for await (const [key, stored] of this.#copies.iterate({ ...range, lt })) {
        const value = this.#valueOf(key, stored)
        if (value !== undefined) yield [plain(key), value]
      }
    } catch (error) {
      throw this.#readFailure(error)
    }
  }

  #readFailure(error: unknown): StorageError {
    const failure = readFailure(error)
    if (failure instanceof ReadFailure) this.onReadFailure(failure)
    return failure
  }

  #valueOf(key: Uint8Array, stored: Uint8Array | undefined): Uint8Array | undefined {
    const value = this.#values.valueOf(this.#copies, key, stored)
    return value === undefined || value === lostValue ? value : plain(value)
  }

  /** Garbage-collects value files in the background. Only writers call this, so that reads never modify the store. */
  #sweep(): void {
    const sweep = async () => {
      const files = this.#values.sweep(this.#references)
      while (!this.#isClosing && (await files.next()).done !== true);
    }
    this.#swept = this.#swept.then(sweep).catch((error: unknown) => {
      // The files stay until a later sweep. A failed write has already stopped the store.
      this.#readFailure(error)
    })
  }

  /** Deletes the value files that are no longer needed, including the mempool's current one. */
  async tidy(): Promise<void> {
    this.#values.closePoolFile()
    this.#sweep()
    await this.#swept
  }

  async compact(range: Pick<KeyRange, 'gte' | 'lt'>): Promise<void> {
    this.#assertOpen()
    await compactRange(this.#database, range)
    this.#sweep()
    await this.#swept
  }

  /** Verifies and repairs LevelDB's files. Yields findings, and undefined between steps.
   *  @param tableBytesMax see `Inspection`. */
  async *scrubFiles(
    tableBytesMax = Number.POSITIVE_INFINITY,
    scan?: Scan,
  ): AsyncGenerator<Finding | undefined, void> {
    this.#assertOpen()
    let isLogShort = false
    const onShortLog = (sizeBytes: number) => {
      isLogShort ||= sizeBytes > 0 || this.#hasWritten
    }
    const rewriteTable = (key: Uint8Array) => this.#rewriteTable(key)
    const select = (tables: Tables) => newestFirst(tables, scan)
    const inspection = { tableBytesMax, select, mayWrite: async () => true, onShortLog, rewriteTable }
    for await (const finding of inspectFiles(this.#directory, inspection)) {
      if (finding?.droppedBytes !== undefined && finding.isLost !== true) await this.#replaceLog()
      // After a failed read, the node opens its database again.
      if (finding?.isReplaced) this.#guard.fail(new ReadFailure(finding.path, new Error(finding.fault)))
      yield finding
    }
    if (isLogShort) await this.#replaceLog()
  }

  /** Writes a table's first key again, and compacts it down through that table. */
  async #rewriteTable(key: Uint8Array): Promise<void> {
    // This fails if the table is not open. A failed compaction would stop all writes.
    const range = { gte: key, lt: Uint8Array.of(...key, 0) }
    if (
      (await this.#database
        .keys(range)
        .all()
        .catch(() => undefined)) === undefined
    )
      return
    await this.#writeAlone(() => {
      const value = this.#database.getSync(key)
      return [value === undefined ? { type: 'del', key } : { type: 'put', key, value }]
    })
    await compactRange(this.#database, range)
  }

  /** The memtable still has all writes of a damaged log. No key is in this range, so nothing else is compacted. */
  async #replaceLog(): Promise<void> {
    this.#hasWritten = false
    await compactRange(this.#database, { gte: Uint8Array.of(0), lt: Uint8Array.of(0) })
  }

  /** Yields the keys whose value file is missing. */
  lostKeys(): AsyncGenerator<Uint8Array, void> {
    return this.#values.lostKeys(this.#references)
  }

  /** Yields each key that differs from its copy (leveldb/copies.ts), and undefined between steps. */
  async *differences(scan?: Scan): AsyncGenerator<Uint8Array | undefined, void> {
    if (this.#copies.isComplete) yield* this.#copies.differences(scan)
  }

  /** Rewrites a key from its intact copy. @returns false if it is unknown which that is. */
  async reconcile(key: Uint8Array): Promise<boolean> {
    await this.#writeAlone(() => this.#copies.reconcile(key))
    return this.#copies.get(key) !== lostValue
  }

  /** Adds the copies to a database that an earlier release wrote. Yields between steps. */
  async *addCopies(): AsyncGenerator<undefined, void> {
    if (this.#copies.isComplete) return
    const keys: Uint8Array[] = []
    const write = () => this.#writeAlone(() => keys.splice(0).flatMap((key) => this.#copies.reconcile(key)))
    for await (const key of this.#copies.differences())
      if (key === undefined) yield
      else if (keys.push(key) === reconciledMax) await write()
    await write()
    this.#copies.complete()
    await write()
  }

  async close(): Promise<void> {
    this.#isClosing = true
    await this.#swept
    await this.#written
    await this.#values.close()
    await this.pages.close()
    await this.#number.close()
    // Closed last, because it holds the home lock.
    await this.#database.close()
  }

  #assertOpen(): void {
    if (this.#database.status !== 'open') throw new StorageError('closed', 'the store is closed')
  }
}

/** On macOS, LevelDB 1.20 syncs with `fsync`, which only hands the data to the drive. Node's own sync is `F_FULLFSYNC`
 *  there, which flushes the drive's whole cache, so one of any file on that drive makes LevelDB's writes durable too. */
function syncLeavesDriveCache(): boolean {
  return process.platform === 'darwin'
}

/** Level returns Buffers, whose `slice` and `toString` differ from those of a `Uint8Array`. */
function plain(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
