// Key-value separation: keeps large values in files outside LevelDB, which would rewrite them at every compaction. A
// file is just concatenated values, which include their checksums (checked-store.ts). Three rules make it crash-safe:
//
// - A value is durable in its file before the reference is written to the database.
// - A process appends only to files that it created, so a torn tail is never extended or read.
// - A file is deleted only after an fsynced write, when no key refers to it.
import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { type FileHandle, mkdir, open, readdir, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { lostValue } from '../checksummed.ts'
import { ReadFailure } from '../errors.ts'
import type { KeyRange, KeyValueEntry, WriteOperation } from '../key-value.ts'
import { damagedSuffix } from '../leveldb/file-image.ts'
import { exists, freeName, syncDirectory, writeAll } from '../whole-file.ts'
import {
  decodeList,
  decodeReference,
  encodeReference,
  fileOfList,
  isDamagedReference,
  type Lane,
  laneOf,
  listKey,
  listsFrom,
  poolLane,
  putList,
  type Reference,
  valueFileName,
} from './references.ts'

/** A new file is started once the current one reaches this size. */
const defaultFileBytesMax = 32 * 1024 * 1024
/** Minimum bytes per lane and write that justify using a file: it costs an extra fsync, which would slow small
 *  blocks. */
const appendBytesMin = 32 * 1024
/** Smaller values cost the database little more than their references would. */
const valueBytesMin = 256
/** One batch that lingers in the mempool would pin a whole file. Once this many newer mempool files exist, a file's
 *  remaining values move into the database. */
const laterPoolFilesMax = 8

type Put = Extract<WriteOperation, { readonly type: 'put' }>

/** Raw access to the database, including references and lists. */
export interface ReferenceStore {
  get(key: Uint8Array): Uint8Array | undefined
  iterate(range: KeyRange): AsyncIterable<KeyValueEntry>
  /** An exclusive, fsynced write: no other write runs between the call to `make` and its completion. */
  writeAlone(make: () => WriteOperation[]): Promise<void>
  /** Resolves when all writes so far have succeeded. */
  written(): Promise<unknown>
}

/** The file to which a lane appends. */
interface OpenFile {
  readonly number: number
  sizeBytes: number
  handle?: FileHandle
  /** It takes no more values. */
  isClosed?: boolean
  /** Serializes appends, because only one of two concurrent fsyncs would report a failure. */
  appended: Promise<void>
}

/** The values of a write that go to files, by lane. */
function appendsOf(operations: readonly WriteOperation[]): [Lane, Put[]][] {
  const large = new Map<Lane, Put[]>()
  for (const operation of operations) {
    const lane = laneOf(operation.key)
    if (lane === undefined || operation.type === 'del' || operation.value.length < valueBytesMin) continue
    if (!large.has(lane)) large.set(lane, [])
    large.get(lane)?.push(operation)
  }
  return [...large].filter(([, puts]) => sizeOf(puts) >= appendBytesMin)
}

/** The fsyncs in a row that a synced write waits for: its files' in parallel, if it has any, and then the database's. */
export function syncsOf(operations: readonly WriteOperation[]): number {
  return appendsOf(operations).length === 0 ? 1 : 2
}

export class ValueFiles {
  /** What is wrong with a file that a key refers to, by path. */
  readonly faults = new Map<string, string>()
  readonly #directory: string
  readonly #fileBytesMax: number
  /** Lane of each file, by its number. */
  readonly #lanes: Map<number, Lane>
  readonly #open = new Map<Lane, OpenFile>()
  /** Lanes whose files may have become unreferenced since the last sweep. */
  readonly #unswept: Set<Lane>
  /** Numbers of the latest mempool files, including deleted ones. */
  #latestPoolFiles: number[] = []
  #nextNumber: number

  private constructor(directory: string, lanes: Map<number, Lane>, fileBytesMax: number, lastNumber: number) {
    this.#directory = directory
    this.#fileBytesMax = fileBytesMax
    this.#lanes = lanes
    this.#unswept = new Set(lanes.values())
    this.#nextNumber =
      [...lanes.keys()].reduce((highest, number) => Math.max(highest, number), lastNumber) + 1
  }

  /** Opens the files in `directory`, creating it if necessary. The database lock excludes other processes. */
  static async open(
    directory: string,
    store: Pick<ReferenceStore, 'iterate'>,
    fileBytesMax = defaultFileBytesMax,
  ): Promise<ValueFiles> {
    if ((await mkdir(directory, { recursive: true })) !== undefined) await syncDirectory(dirname(directory))
    const lanes = new Map<number, Lane>()
    for (const name of await readdir(directory)) {
      const [, lane, number] = /^([0-9a-f]{4})-(\d{10})\.values$/.exec(name) ?? []
      if (lane !== undefined) lanes.set(Number(number), Number.parseInt(lane, 16))
    }
    // The number of a missing file is still in use.
    const [last] = await Array.fromAsync(store.iterate({ ...listsFrom(0), reverse: true, limit: 1 }))
    const lastNumber = last === undefined || decodeList(...last) === undefined ? 0 : fileOfList(last[0])
    return new ValueFiles(directory, lanes, fileBytesMax, lastNumber)
  }

  /** Renames the files of which the database has no record, so that no sweep deletes them. Call before the first write
   *  if the database may have lost writes: the files may hold the only copy of their messages. */
  async setUnlistedAside(store: Pick<ReferenceStore, 'iterate'>): Promise<void> {
    for (const [number, lane] of this.#lanes) {
      if ((await Array.fromAsync(store.iterate({ ...listsOf(number), limit: 1 }))).length > 0) continue
      const path = this.#pathOf(lane, number)
      await rename(path, freeName(`${path}${damagedSuffix}`))
      this.#lanes.delete(number)
    }
  }

  /** Starts appending a write's large values to files.
   *  @returns the database operations, which must wait for `appended` if it is set, and whether a new file was created,
   *  in which case a sweep is due. */
  divert(operations: readonly WriteOperation[]): {
    readonly operations: readonly WriteOperation[]
    readonly appended?: Promise<unknown>
    readonly hasNewFile?: boolean
  } {
    for (const { type, key } of operations) {
      const lane = type === 'del' ? laneOf(key) : undefined
      if (lane !== undefined) this.#unswept.add(lane)
    }
    const lanes = appendsOf(operations)
    if (lanes.length === 0) return { operations }

    const { size: fileCount } = this.#lanes
    const references = new Map<WriteOperation, WriteOperation>()
    const lists: WriteOperation[] = []
    const appends = lanes.map(([lane, puts]) => {
      const file = this.#fileOf(lane)
      const start = file.sizeBytes
      for (const put of puts) {
        const reference = { file: file.number, offset: file.sizeBytes, length: put.value.length }
        references.set(put, { ...put, value: encodeReference(put.key, reference) })
        file.sizeBytes += reference.length
      }
      const keys = puts.map(({ key }) => key)
      lists.push(putList(listKey(file.number, start), keys))
      file.appended = file.appended.then(() => this.#append(lane, file, { puts, start }))
      return file.appended
    })
    return {
      operations: [...operations.map((operation) => references.get(operation) ?? operation), ...lists],
      appended: Promise.all(appends),
      hasNewFile: this.#lanes.size > fileCount,
    }
  }

  /** Resolves a key's stored bytes, which may be a reference; `lostValue` if its file is missing or
   *  truncated. If the file is gone because the key changed after it was read, returns the current value.
   *  @throws ReadFailure */
  valueOf(
    store: Pick<ReferenceStore, 'get'>,
    key: Uint8Array,
    stored: Uint8Array | undefined,
  ): Uint8Array | undefined {
    const reference = decodeReference(key, stored)
    if (stored === undefined || reference === undefined) return stored
    const lane = laneOf(key) ?? 0
    const path = this.#pathOf(lane, reference.file)
    const value = readAt(path, reference)
    if (typeof value !== 'string') return value
    const present = store.get(key)
    if (present === undefined || Buffer.compare(present, stored) !== 0)
      return this.valueOf(store, key, present)
    this.faults.set(path, value)
    return lostValue
  }

  /** Yields the keys that refer to a missing file. Takes one seek per file, and reads no values. */
  async *lostKeys(store: ReferenceStore): AsyncGenerator<Uint8Array, void> {
    for (let file = 0; ; file += 1) {
      const [list] = await Array.fromAsync(store.iterate({ ...listsFrom(file), limit: 1 }))
      if (list === undefined) return
      file = Math.max(file, fileOfList(list[0]))
      const lane = laneOf(decodeList(...list)?.[0] ?? lostValue)
      if (lane === undefined || exists(this.#pathOf(lane, file))) continue
      for (const key of await keysIn(store, file))
        if (decodeReference(key, store.get(key))?.file === file) yield key
      // The next sweep deletes its lists.
      this.#lanes.set(file, lane)
      this.#unswept.add(lane)
    }
  }

  /** Lets the next sweep delete the mempool's current file too, which an idle node would otherwise keep. */
  closePoolFile(): void {
    const file = this.#open.get(poolLane)
    if (file === undefined) return
    file.isClosed = true
    this.#unswept.add(poolLane)
  }

  /** Garbage collection: deletes unreferenced files. Sweeps must not overlap. @yields after each file. */
  async *sweep(store: ReferenceStore): AsyncGenerator<void, void> {
    const isOpen = (number: number, file?: OpenFile) => file?.number === number && file.isClosed !== true
    const closed = [...this.#lanes].filter(
      ([number, lane]) => this.#unswept.has(lane) && !isOpen(number, this.#open.get(lane)),
    )
    this.#unswept.clear()
    // The last references to these files, and the recorded deletions, may still be in flight.
    await store.written()
    try {
      yield* this.#deleteUnused(store, closed)
    } catch (error) {
      for (const [, lane] of closed) this.#unswept.add(lane)
      throw error
    }
  }

  async *#deleteUnused(store: ReferenceStore, closed: readonly [number, Lane][]): AsyncGenerator<void, void> {
    for (const [number, lane] of closed) {
      const isOverdue = lane === poolLane && number < (this.#latestPoolFiles.at(-laterPoolFilesMax) ?? 0)
      if (isOverdue) await this.#evacuate(store, number)
      const lists = await listsIfUnused(store, number)
      if (lists !== undefined) {
        await store.writeAlone(() => lists.map((key) => ({ type: 'del', key })))
        const last = this.#open.get(lane)
        // A deleted file occupies disk space until it is closed.
        if (last?.number === number) await last.handle?.close()
        await rm(this.#pathOf(lane, number), { force: true })
        this.faults.delete(this.#pathOf(lane, number))
        this.#lanes.delete(number)
      }
      yield
    }
  }

  /** Moves a file's live values into the database. */
  async #evacuate(store: ReferenceStore, file: number): Promise<void> {
    const keys = await keysIn(store, file)
    await store.writeAlone(() =>
      keys.flatMap((key) => {
        const stored = store.get(key)
        const value =
          decodeReference(key, stored)?.file === file ? this.valueOf(store, key, stored) : undefined
        return value === undefined ? [] : [{ type: 'put', key, value }]
      }),
    )
  }

  /** Waits for appends in progress and closes the files. */
  async close(): Promise<void> {
    for (const file of this.#open.values()) {
      // The error was already reported to the writer.
      await file.appended.catch(() => undefined)
      await file.handle?.close()
    }
    this.#open.clear()
  }

  #fileOf(lane: Lane): OpenFile {
    const last = this.#open.get(lane)
    if (
      last !== undefined &&
      last.isClosed !== true &&
      last.sizeBytes < this.#fileBytesMax &&
      !isDeleted(last)
    )
      return last
    const appended = (last?.appended ?? Promise.resolve()).finally(() => last?.handle?.close())
    const file = { number: this.#nextNumber, sizeBytes: 0, appended }
    this.#nextNumber += 1
    this.#lanes.set(file.number, lane)
    this.#open.set(lane, file)
    if (lane === poolLane)
      this.#latestPoolFiles = [...this.#latestPoolFiles, file.number].slice(-laterPoolFilesMax)
    return file
  }

  async #append(
    lane: Lane,
    file: OpenFile,
    { puts, start }: { puts: readonly Put[]; start: number },
  ): Promise<void> {
    const values = puts.map(({ value }) => value)
    file.handle ??= await open(this.#pathOf(lane, file.number), 'wx', 0o600)
    const { bytesWritten } = await file.handle.writev(values, start)
    // A full disk causes a short write, and reports the error only on the next one.
    if (bytesWritten < sizeOf(puts))
      await writeAll(file.handle, Buffer.concat(values).subarray(bytesWritten), start + bytesWritten)
    await file.handle.datasync()
    if (start === 0) await syncDirectory(this.#directory)
  }

  #pathOf(lane: Lane, number: number): string {
    return join(this.#directory, valueFileName(lane, number))
  }
}

/** Newest first, because those keys are the most likely to be live. */
function listsOf(file: number): KeyRange {
  return { gte: listKey(file, 0), lt: listKey(file + 1, 0), reverse: true }
}

/** Values appended to a file that somebody deleted would be lost too. */
function isDeleted({ handle }: OpenFile): boolean {
  return handle !== undefined && fstatSync(handle.fd).nlink === 0
}

/** Every key whose value was ever appended to a file. */
async function keysIn(store: ReferenceStore, file: number): Promise<Uint8Array[]> {
  return (await Array.fromAsync(store.iterate(listsOf(file)))).flatMap((list) => decodeList(...list) ?? [])
}

/** Keys of a file's lists; undefined if a key still refers to the file, or might. */
async function listsIfUnused(store: ReferenceStore, file: number): Promise<Uint8Array[] | undefined> {
  const lists: Uint8Array[] = []
  const mayRefer = (key: Uint8Array, stored = store.get(key)) =>
    stored === lostValue || isDamagedReference(key, stored) || decodeReference(key, stored)?.file === file
  for await (const [key, stored] of store.iterate(listsOf(file))) {
    if (decodeList(key, stored)?.some((each) => mayRefer(each)) !== false) return undefined
    lists.push(key)
  }
  return lists
}

/** Opens the file for each read. That takes a few microseconds, and avoids a descriptor cache for thousands of
 *  files. @returns the value, or what is wrong with the file. */
function readAt(path: string, { offset, length }: Reference): Uint8Array | string {
  let descriptor: number | undefined
  try {
    descriptor = openSync(path, 'r')
    const value = Buffer.allocUnsafeSlow(length)
    for (let filled = 0; filled < length;) {
      const read = readSync(descriptor, value, filled, length - filled, offset + filled)
      if (read === 0) return 'it is truncated'
      filled += read
    }
    return value
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 'it is missing'
    throw new ReadFailure(path, error)
  } finally {
    if (descriptor !== undefined) closeSync(descriptor)
  }
}

function sizeOf(puts: readonly Put[]): number {
  return puts.reduce((sum, { value }) => sum + value.length, 0)
}
