// Finds out which of LevelDB's files make up a database, from outside the process that may be writing it. Nothing is
// locked or changed. An open descriptor keeps a file readable after the node has deleted it.
import { closeSync, constants, fstatSync, readSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { errorCode } from '../../../util/errors.ts'
import { atOnce } from '../../../util/steps.ts'
import { StorageError } from '../errors.ts'
import { pathOf } from '../leveldb/inspection.ts'
import { blockBytes, Manifest, parseLog, type TableSelection } from '../leveldb/log.ts'
import { openToRead, readAllowed } from '../owner-reads.ts'
import { eachName } from './large-folders.ts'

/** Bytes of the manifest that are read at a time, unless a record is longer. */
const windowBytes = 32 * blockBytes
/** Attempts to catch all files of one state. Nearly every first attempt succeeds. */
export const attemptsMax = 100
/** How long a node may take to retire an empty log. */
const retiring = { pauseMs: 20, pausesMax: 250 }

export function damaged(path: string, fault: string): StorageError {
  const remedy = 'let the node repair its database first (docs/run/repair.md)'
  return new StorageError('read-failed', `${path}: ${fault}; ${remedy}`)
}

export function tooBusy(directory: string): StorageError {
  return new StorageError(
    'read-failed',
    `${directory} changes faster than it can be copied; use a faster disk`,
  )
}

/** Follows no symlink, because root may be copying a database in which another user can plant one. */
export function openToCopy(path: string): number {
  return openToRead(path, constants.O_NOFOLLOW)
}

export function readAt(descriptor: number, start = 0, end = fstatSync(descriptor).size): Buffer {
  const bytes = Buffer.allocUnsafeSlow(end - start)
  let at = 0
  for (let read = 1; at < bytes.length && read > 0; at += read)
    read = readSync(descriptor, bytes, at, bytes.length - at, start + at)
  return bytes.subarray(0, at)
}

export class LiveFiles {
  /** Numbers of the write-ahead logs, oldest first. */
  logs: readonly number[] = []
  /** `sizeBytes` ends with the last record that was read. Each start of the node begins a manifest with another `id`. */
  manifest = { name: '', id: '', sizeBytes: 0 }
  /** Descriptors by the files' names within the directory. */
  readonly held = new Map<string, number>()
  readonly #directory: string
  readonly #isSelected: TableSelection
  #listed = new Manifest()
  #lastMissing: string | undefined

  constructor(directory: string, isSelected: TableSelection = () => true) {
    this.#directory = directory
    this.#isSelected = isSelected
  }

  /** The selected tables, by their numbers. */
  get tables(): Manifest['tables'] {
    return this.#listed.tables
  }

  /** Reads what the manifest has gained, and holds it and the logs. */
  refresh(): void {
    // The listing is slow, so it comes first. Without a log that begins later, the state is merely older.
    const listed: number[] = []
    for (const name of eachName(this.#directory))
      if (/^\d+\.log$/.test(name)) listed.push(Number.parseInt(name, 10))
    const current = this.#currentManifest()
    if (current.id !== this.manifest.id) {
      this.manifest = { ...current, sizeBytes: 0 }
      this.#listed = new Manifest(this.#isSelected)
    }
    for (let pauses = 0; ; pauses += 1) {
      this.#readManifest(this.hold(current.name))
      // Only a new database's first manifest names no log. One that has lost later records lists files that are gone.
      if (this.#listed.firstLog === 0 && current.name !== 'MANIFEST-000001')
        throw damaged(join(this.#directory, current.name), 'it is truncated')
      this.#holdLogs(listed)
      if (!this.#isRetiringLog || pauses === retiring.pausesMax) return
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, retiring.pauseMs)
    }
  }

  /** Pruning's compactions begin a new log even if the last is empty. Until the manifest has retired that one, it looks
   *  as if it had lost its writes. */
  get #isRetiringLog(): boolean {
    const [first = 0, second] = this.logs
    return second !== undefined && fstatSync(this.hold(pathOf('', first, 'log'))).size === 0
  }

  #holdLogs(listed: readonly number[]): void {
    const { firstLog } = this.#listed
    const later = listed.filter((number) => number > firstLog).sort((a, b) => a - b)
    this.logs = firstLog === 0 ? later : [firstLog, ...later]
    for (const number of this.logs) this.hold(pathOf('', number, 'log'))
  }

  /** Whether the node has opened or replaced the database since `refresh`. */
  get isReopened(): boolean {
    return this.#currentManifest().id !== this.manifest.id
  }

  /** @returns the file's descriptor, which is valid until `release`. */
  hold(name: string): number {
    const descriptor = this.held.get(name) ?? openToCopy(join(this.#directory, name))
    this.held.set(name, descriptor)
    return descriptor
  }

  release(): void {
    for (const descriptor of this.held.values()) closeSync(descriptor)
    this.held.clear()
  }

  /** Rethrows the error of an attempt, unless the node has just deleted a file. The node deletes only what it no longer
   *  lists, so a file that two attempts miss is lost. */
  allowDeletion(error: unknown): void {
    const { path } = error as NodeJS.ErrnoException
    if (errorCode(error) !== 'ENOENT' || path === undefined) throw error
    if (path === this.#lastMissing) throw damaged(path, 'it is missing')
    this.#lastMissing = path
  }

  #currentManifest(): { readonly name: string; readonly id: string } {
    const path = join(this.#directory, 'CURRENT')
    const name = /^(MANIFEST-\d+)\n$/.exec(readAllowed(path).toString())?.[1]
    if (name === undefined) throw damaged(path, 'it is corrupted')
    // The names repeat after a rebuild or a state sync.
    return { name, id: `${statSync(this.#directory).ino} ${name}` }
  }

  #readManifest(descriptor: number): void {
    for (let lengthBytes = windowBytes, isAtEnd = false; !isAtEnd;) {
      const { name, sizeBytes: from } = this.manifest
      const start = from - (from % blockBytes)
      const bytes = readAt(descriptor, start, Math.min(start + lengthBytes, fstatSync(descriptor).size))
      isAtEnd = bytes.length < lengthBytes
      const { records, droppedBytes } = parseLog(bytes)
      if (droppedBytes > 0) throw damaged(join(this.#directory, name), 'it is corrupted')
      for (const fragments of records) {
        const last = fragments.at(-1) ?? bytes
        const end = start + last.byteOffset - bytes.byteOffset + last.length
        if (end <= from) continue
        atOnce(this.#listed.apply({ records: [fragments] }))
        this.manifest.sizeBytes = end
      }
      lengthBytes = this.manifest.sizeBytes > from ? windowBytes : 4 * lengthBytes
    }
  }
}
