// Keeps large values in files beside LevelDB, which would copy them again with every compaction. A file is only the values,
// one after another; their checksums are part of them (checked-store.ts). Three rules make a crash harmless:
//
// - A value is durable in its file before the database gets the reference to it.
// - A process appends only to files that it has created, so a torn end is never continued or read.
// - A file is deleted only after a synced write, when no key refers to it.
import { closeSync, openSync, readSync } from 'node:fs'
import { type FileHandle, mkdir, open, readdir, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { KeyRange, KeyValueEntry, WriteOperation } from '../key-value.ts'
import { syncDirectory, writeAll } from '../whole-file.ts'
import {
  decodeList,
  decodeReference,
  encodeReference,
  type Lane,
  laneOf,
  listKey,
  poolLane,
  putList,
  type Reference,
} from './references.ts'

/** A file of this size gets no further values. */
const defaultFileBytesMax = 32 * 1024 * 1024
/** Least bytes of one lane in one write for which a file pays: it costs another sync, which small blocks would feel. */
const appendBytesMin = 32 * 1024
/** Smaller values cost the database little more than their references would. */
const valueBytesMin = 256
/** One batch that lingers in the pool would keep a whole file. So when the pool has begun this many later files, what is
 *  left of one moves into the database. */
const laterPoolFilesMax = 8

type Put = Extract<WriteOperation, { readonly type: 'put' }>

/** The database as it is, with references and lists. */
export interface ReferenceStore {
  get(key: Uint8Array): Uint8Array | undefined
  /** Several entries at a time. */
  iterate(range: KeyRange): AsyncIterable<readonly KeyValueEntry[]>
  /** A synced write. No other comes between the call of `make` and its end. */
  writeAlone(make: () => WriteOperation[]): Promise<void>
  /** Resolves when all writes so far have succeeded. */
  written(): Promise<unknown>
}

/** The file to which a lane appends. */
interface OpenFile {
  readonly number: number
  sizeBytes: number
  handle?: FileHandle
  /** Appends follow one another, because only one of two concurrent syncs would learn of a failure. */
  appended: Promise<void>
}

export class ValueFiles {
  readonly #directory: string
  readonly #fileBytesMax: number
  /** Lane of each file, by its number. */
  readonly #lanes: Map<number, Lane>
  readonly #open = new Map<Lane, OpenFile>()
  /** Lanes whose files may have fallen free since the last sweep. */
  readonly #unswept: Set<Lane>
  /** Numbers of the pool's latest files, also of deleted ones. */
  #latestPoolFiles: number[] = []
  #nextNumber: number

  private constructor(directory: string, lanes: Map<number, Lane>, fileBytesMax: number) {
    this.#directory = directory
    this.#fileBytesMax = fileBytesMax
    this.#lanes = lanes
    this.#unswept = new Set(lanes.values())
    this.#nextNumber = [...lanes.keys()].reduce((highest, number) => Math.max(highest, number), 0) + 1
  }

  /** Opens the files in `directory`, which is made if necessary. The database's lock keeps other processes out. */
  static async open(directory: string, fileBytesMax = defaultFileBytesMax): Promise<ValueFiles> {
    if ((await mkdir(directory, { recursive: true })) !== undefined) await syncDirectory(dirname(directory))
    const lanes = new Map<number, Lane>()
    for (const name of await readdir(directory)) {
      const [, lane, number] = /^([0-9a-f]{4})-(\d{10})\.values$/.exec(name) ?? []
      if (lane !== undefined) lanes.set(Number(number), Number.parseInt(lane, 16))
    }
    return new ValueFiles(directory, lanes, fileBytesMax)
  }

  /** Starts to append the large values of a write.
   *  @returns the operations for the database, which must wait for `appended` if that is given; and whether a file was
   *  begun, after which a sweep is due. */
  divert(operations: readonly WriteOperation[]): {
    readonly operations: readonly WriteOperation[]
    readonly appended?: Promise<unknown>
    readonly hasNewFile?: boolean
  } {
    const large = new Map<Lane, Put[]>()
    for (const operation of operations) {
      const lane = laneOf(operation.key)
      if (lane === undefined) continue
      if (operation.type === 'del') this.#unswept.add(lane)
      else if (operation.value.length >= valueBytesMin) {
        if (!large.has(lane)) large.set(lane, [])
        large.get(lane)?.push(operation)
      }
    }
    const lanes = [...large].filter(([, puts]) => sizeOf(puts) >= appendBytesMin)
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

  /** The value that a reference names; undefined if its file is missing or too short. @throws the system's other errors. */
  read(key: Uint8Array, reference: Reference): Uint8Array | undefined {
    const lane = laneOf(key) ?? 0
    const value = readAt(this.#pathOf(lane, reference.file), reference)
    const file = this.#open.get(lane)
    // The repaired value must not go to a file that somebody has deleted.
    if (value === undefined && file?.number === reference.file) file.sizeBytes = this.#fileBytesMax
    return value
  }

  /** Deletes the files to which no key refers. Sweeps must not overlap. @yields after each file. */
  async *sweep(store: ReferenceStore): AsyncGenerator<void, void> {
    const closed = [...this.#lanes].filter(
      ([number, lane]) => this.#unswept.has(lane) && this.#open.get(lane)?.number !== number,
    )
    this.#unswept.clear()
    // The last references to these files, and the deletions that were noted, may be on their way.
    await store.written()
    for (const [number, lane] of closed) {
      const isOverdue = lane === poolLane && number < (this.#latestPoolFiles.at(-laterPoolFilesMax) ?? 0)
      if (isOverdue) await this.#evacuate(store, number)
      const lists = await listsIfUnused(store, number)
      if (lists !== undefined) {
        await store.writeAlone(() => lists.map((key) => ({ type: 'del', key })))
        await rm(this.#pathOf(lane, number), { force: true })
        this.#lanes.delete(number)
      }
      yield
    }
  }

  /** Moves the values that are still in a file into the database. */
  async #evacuate(store: ReferenceStore, file: number): Promise<void> {
    const keys: Uint8Array[] = []
    for await (const entries of store.iterate(listsOf(file)))
      for (const entry of entries) keys.push(...(decodeList(...entry) ?? []))
    await store.writeAlone(() =>
      keys.flatMap((key) => {
        const reference = decodeReference(key, store.get(key))
        const value = reference?.file === file ? this.read(key, reference) : undefined
        return value === undefined ? [] : [{ type: 'put', key, value }]
      }),
    )
  }

  /** Waits for running appends and closes the files. */
  async close(): Promise<void> {
    for (const file of this.#open.values()) {
      // The writer got the error.
      await file.appended.catch(() => undefined)
      await file.handle?.close()
    }
    this.#open.clear()
  }

  #fileOf(lane: Lane): OpenFile {
    const last = this.#open.get(lane)
    if (last !== undefined && last.sizeBytes < this.#fileBytesMax) return last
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
    // A disk that fills up takes a part, and names the cause at the next write.
    if (bytesWritten < sizeOf(puts))
      await writeAll(file.handle, Buffer.concat(values).subarray(bytesWritten), start + bytesWritten)
    await file.handle.datasync()
    if (start === 0) await syncDirectory(this.#directory)
  }

  #pathOf(lane: Lane, number: number): string {
    const name = `${lane.toString(16).padStart(4, '0')}-${String(number).padStart(10, '0')}.values`
    return join(this.#directory, name)
  }
}

/** Newest first, because their keys are the likeliest to be in use. */
function listsOf(file: number): KeyRange {
  return { gte: listKey(file, 0), lt: listKey(file + 1, 0), reverse: true }
}

/** Keys of a file's lists; undefined if a key still refers to the file, or might. */
async function listsIfUnused(store: ReferenceStore, file: number): Promise<Uint8Array[] | undefined> {
  const lists: Uint8Array[] = []
  for await (const entries of store.iterate(listsOf(file)))
    for (const [key, stored] of entries) {
      const keys = decodeList(key, stored)
      if (keys === undefined || keys.some((each) => decodeReference(each, store.get(each))?.file === file))
        return undefined
      lists.push(key)
    }
  return lists
}

/** Opening takes a few microseconds, and spares a cache of descriptors for thousands of files. */
function readAt(path: string, { offset, length }: Reference): Uint8Array | undefined {
  let descriptor: number
  try {
    descriptor = openSync(path, 'r')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
  try {
    const value = Buffer.allocUnsafeSlow(length)
    for (let filled = 0; filled < length; ) {
      const read = readSync(descriptor, value, filled, length - filled, offset + filled)
      if (read === 0) return undefined
      filled += read
    }
    return value
  } finally {
    closeSync(descriptor)
  }
}

function sizeOf(puts: readonly Put[]): number {
  return puts.reduce((sum, { value }) => sum + value.length, 0)
}
