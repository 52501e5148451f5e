// The on-disk store: LevelDB, with large values in separate files (values/). LevelDB recovers from a crash by itself
// and drops a torn write. Worse corruption could make LevelDB replace the database with an empty one, so this file
// checks for it before opening.
import { randomInt } from 'node:crypto'
import { mkdir, readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Level } from 'level'
import { likelyCause, StorageError } from './errors.ts'
import { lockFailure } from './home-lock.ts'
import type { KeyRange, KeyValueEntry, KeyValueStore, WriteOperation } from './key-value.ts'
import { pagesDirectory } from './pages/page-bytes.ts'
import { PageFiles } from './pages/page-files.ts'
import { decodeReference, firstListKey } from './values/references.ts'
import { ValueFiles } from './values/value-files.ts'
import { WriteGuard } from './write-guard.ts'

/** Entries that an iterator fetches at a time. */
const iterationStep = 256
/** Up to this many keys, reading on the main thread (6 µs each) is cheaper than using the thread pool: waking a thread
 *  takes 100 µs or more on a machine with few cores. */
const syncReadsMax = 24

/** Memtable size, randomized at each start. All validators write the same bytes, so with a fixed size they would all
 *  flush at the same block and delay every quorum. At 1,000 messages/s, that made the slowest messages take three times
 *  as long. The size is about four times LevelDB's default, so short-lived entries such as mempool batches go through
 *  fewer compactions. This makes a message 14% cheaper at full load. In return, startup replays up to two memtables,
 *  because the write-ahead log is not flushed to tables on exit. */
const writeBufferBytes = { min: 10 * 1024 * 1024, max: 20 * 1024 * 1024 } as const

/** LevelDB's default. */
const defaultMaxOpenFiles = 1_000

/** Returned for a value whose file is missing or truncated. This placeholder fails its checksum and is repaired like
 *  any other corruption. */
const lostValue = Uint8Array.of(0)

export class LevelStore implements KeyValueStore {
  readonly pages: PageFiles
  /** Bytes of recent writes that recovery dropped at this start, because a power loss or a failing disk corrupted
   *  them. */
  readonly droppedBytes: number
  readonly #database: Level<Uint8Array, Uint8Array>
  readonly #values: ValueFiles
  readonly #guard: WriteGuard
  /** Resolves when all writes so far have settled. */
  #written: Promise<unknown> = Promise.resolve()
  /** Writes that are waiting for their value files or for earlier writes. */
  #waitingCount = 0
  /** Resolves when all sweeps (garbage collections of value files) so far have finished. */
  #swept: Promise<void> = Promise.resolve()
  #isClosing = false

  private constructor(
    database: Level<Uint8Array, Uint8Array>,
    options: {
      readonly pages: PageFiles
      readonly values: ValueFiles
      readonly guard: WriteGuard
      readonly droppedBytes: number
    },
  ) {
    this.#database = database
    this.pages = options.pages
    this.#values = options.values
    this.droppedBytes = options.droppedBytes
    this.#guard = options.guard
  }

  /** Opens the database in `directory`, creating it if necessary, and locks it against other processes (the home lock,
   *  home-lock.ts).
   *  Throws `StorageError`: `home-locked`, `corrupted` or `open-failed`.
   *  `maxOpenFiles`: maximum open tables. `fileBytesMax`: size of a value file; only tests set it.
   *  @param onFailure called for the first failed write. The store rejects all later writes (write-guard.ts). */
  static async open(
    directory: string,
    onFailure?: (error: StorageError) => void,
    {
      maxOpenFiles = defaultMaxOpenFiles,
      fileBytesMax,
    }: { maxOpenFiles?: number; fileBytesMax?: number } = {},
  ): Promise<LevelStore> {
    await prepareDirectory(directory)
    // Compression barely shrinks a chain but stays on: LevelDB does not verify its checksums here, so a corrupt table
    // is detected only when it fails to decompress.
    const database = new Level<Uint8Array, Uint8Array>(directory, {
      keyEncoding: 'view',
      valueEncoding: 'view',
      writeBufferSize: randomInt(writeBufferBytes.min, writeBufferBytes.max),
      maxOpenFiles,
    })
    try {
      await database.open()
    } catch (error) {
      throw openFailure(error, directory)
    }
    const guard = new WriteGuard(onFailure)
    try {
      const droppedBytes = await droppedAtOpen(directory)
      const values = await ValueFiles.open(join(directory, 'values'), fileBytesMax).catch(
        (error: unknown) => {
          throw openFailure(error, directory)
        },
      )
      const pages = await PageFiles.open(pagesDirectory(directory), { guard })
      return new LevelStore(database, { pages, values, guard, droppedBytes })
    } catch (error) {
      await database.close()
      throw error
    }
  }

  get(key: Uint8Array): Uint8Array | undefined {
    this.#assertOpen()
    try {
      return this.#valueOf(key, this.#database.getSync(key))
    } catch (error) {
      throw readFailure(error)
    }
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    this.#assertOpen()
    try {
      if (keys.length <= syncReadsMax) return keys.map((key) => this.get(key))
      // The method's type ignores that a key may have no value.
      const values: (Uint8Array | undefined)[] = await this.#database.getMany([...keys])
      return keys.map((key, at) => this.#valueOf(key, values[at]))
    } catch (error) {
      throw readFailure(error)
    }
  }

  async write(operations: Iterable<WriteOperation>, { sync }: { readonly sync: boolean }): Promise<void> {
    this.#assertOpen()
    if (this.#isClosing) throw new StorageError('closed', 'the store is closed')
    this.#guard.assertWhole()
    const diverted = this.#values.divert([...operations])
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
      for (const operation of operations) {
        if (operation.type === 'put') batch.put(operation.key, operation.value)
        else batch.del(operation.key)
      }
      await batch.write({ sync })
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
        await this.#database.batch(make(), { sync: true })
      } catch (error) {
        throw this.#guard.fail(writeFailure(error))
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
      for await (const entries of this.#entriesOf({ ...range, lt }))
        for (const [key, stored] of entries) {
          const value = this.#valueOf(key, stored)
          if (value !== undefined) yield [plain(key), value]
        }
    } catch (error) {
      throw readFailure(error)
    }
  }

  async *#entriesOf(range: KeyRange): AsyncGenerator<readonly KeyValueEntry[]> {
    const iterator = this.#database.iterator({ ...range })
    try {
      for (;;) {
        const entries = await iterator.nextv(iterationStep)
        if (entries.length === 0) return
        yield entries
      }
    } finally {
      await iterator.close()
    }
  }

  /** Resolves a value file reference. If the file is gone because the key changed after it was read, returns the
   *  current value. */
  #valueOf(key: Uint8Array, stored: Uint8Array | undefined): Uint8Array | undefined {
    const reference = decodeReference(key, stored)
    if (stored === undefined || reference === undefined) return plain(stored)
    const value = this.#values.read(key, reference)
    if (value !== undefined) return plain(value)
    const present = this.#database.getSync(key)
    return present !== undefined && Buffer.compare(present, stored) === 0
      ? lostValue
      : this.#valueOf(key, present)
  }

  /** Garbage-collects value files in the background. Only writers call this, so that reads never modify the store. */
  #sweep(): void {
    const sweep = async () => {
      const files = this.#values.sweep({
        get: (key) => this.#database.getSync(key),
        iterate: (range) => this.#entriesOf(range),
        writeAlone: (make) => this.#writeAlone(make),
        written: () => this.#written.then(() => this.#guard.assertWhole()),
      })
      while (!this.#isClosing && (await files.next()).done !== true);
    }
    this.#swept = this.#swept
      .then(sweep)
      .catch((error: unknown) => void this.#guard.fail(writeFailure(error)))
  }

  async compact({ gte, lt }: Pick<KeyRange, 'gte' | 'lt'>): Promise<void> {
    this.#assertOpen()
    // The types of `level` omit methods that browsers lack.
    const database = this.#database as unknown as {
      compactRange(start: Uint8Array, end: Uint8Array, options: { keyEncoding: 'view' }): Promise<void>
    }
    await database.compactRange(gte, lt, { keyEncoding: 'view' })
    this.#sweep()
    await this.#swept
  }

  async close(): Promise<void> {
    this.#isClosing = true
    await this.#swept
    await this.#written
    await this.#values.close()
    await this.pages.close()
    // Closed last, because it holds the home lock.
    await this.#database.close()
  }

  #assertOpen(): void {
    if (this.#database.status !== 'open') throw new StorageError('closed', 'the store is closed')
  }
}

/** Creates the directory. Rejects a database without a valid CURRENT file, because LevelDB would replace such a
 *  database with an empty one and delete the remaining data. */
async function prepareDirectory(directory: string): Promise<void> {
  let names: string[]
  let current: string | undefined
  try {
    await mkdir(directory, { recursive: true })
    names = await readdir(directory)
    if (names.includes('CURRENT')) current = (await readFile(join(directory, 'CURRENT'), 'utf8')).trimEnd()
  } catch (error) {
    const message = `${directory} cannot be opened: ${reasonOf(error)}`
    throw new StorageError('open-failed', message, { cause: error })
  }
  // LevelDB creates the first log after CURRENT, so a crash during creation never leaves a log without CURRENT.
  const hasData = names.some((name) => name.endsWith('.log') || name.endsWith('.ldb'))
  if (current === undefined && hasData) throw damaged(directory, 'its CURRENT file is missing')
  if (current !== undefined && !names.includes(current)) {
    throw damaged(directory, 'its CURRENT file refers to a missing file')
  }
}

/** Bytes that recovery dropped. LevelDB drops unreadable parts of its write-ahead log, and reports that only in its LOG
 *  file, which is recreated at each start. */
async function droppedAtOpen(directory: string): Promise<number> {
  const text = await readFile(join(directory, 'LOG'), 'utf8').catch(() => '')
  return [...text.matchAll(/: dropping (\d+) bytes; /g)].reduce(
    (total, [, bytes]) => total + Number(bytes),
    0,
  )
}

function openFailure(error: unknown, directory: string): StorageError {
  const cause = causeOf(error)
  const locked = lockFailure(cause, directory)
  if (locked !== undefined) return locked
  if (isCorruption(cause)) return damaged(directory, reasonOf(cause), cause)
  const message = `${directory} cannot be opened: ${reasonOf(cause)}`
  return new StorageError('open-failed', message, { cause })
}

function damaged(directory: string, reason: string, cause?: unknown): StorageError {
  const message = `the database in ${directory} is corrupted: ${reason}`
  return new StorageError('corrupted', message, cause === undefined ? {} : { cause })
}

/** LevelDB also rejects all writes once a compaction has hit a corrupt table. */
function writeFailure(error: unknown): StorageError {
  if (error instanceof StorageError) return error
  const [code, question] = isCorruption(causeOf(error))
    ? (['corrupted', ''] as const)
    : (['write-failed', `; ${likelyCause(error)}`] as const)
  return new StorageError(code, `the database could not be written (${reasonOf(error)})${question}`, {
    cause: error,
  })
}

function readFailure(error: unknown): StorageError {
  if (error instanceof StorageError) return error
  const cause = causeOf(error)
  const code = isCorruption(cause) ? 'corrupted' : 'read-failed'
  return new StorageError(code, `the database could not be read: ${reasonOf(cause)}`, { cause: error })
}

/** The error that Level wrapped. */
function causeOf(error: unknown): unknown {
  return error instanceof Error && error.cause !== undefined ? error.cause : error
}

function isCorruption(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'LEVEL_CORRUPTION'
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

/** Level returns Buffers, whose `slice` and `toString` differ from those of a `Uint8Array`. */
function plain(bytes: Uint8Array): Uint8Array
function plain(bytes: Uint8Array | undefined): Uint8Array | undefined
function plain(bytes: Uint8Array | undefined): Uint8Array | undefined {
  return bytes === undefined ? undefined : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
