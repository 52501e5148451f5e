// The on-disk log of trie pages: append-only files of about 64 MiB that are later deleted whole.
// A page's offset in its file is its number minus that of the file's first page. Page format:
//
// length u16, big-endian · bytes · CRC-32 of the page number and the bytes, u32, big-endian
//
// A crash may tear pages that no checkpoint refers to yet. The next start truncates them.
import { type FileHandle, mkdir, open, readdir, readFile, rm, stat, truncate } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { PagePiece } from '../../../core/trie/ports.ts'
import { errorMessage } from '../../../util/errors.ts'
import { likelyCause, StorageError } from '../errors.ts'
import { exists, replaceFile, syncDirectory, writeAll } from '../whole-file.ts'
import { WriteGuard } from '../write-guard.ts'
import { firstPageOf, PageSource, pageFileName, setChecksums } from './page-bytes.ts'
import { assertNext, type PageLog } from './page-log.ts'
import { ReadDescriptors } from './read-descriptors.ts'

/** A new file is started once the current one reaches this size. */
const fileBytesMax = 64 * 1024 * 1024
/** A background fsync starts at this many unsynced bytes, so that a checkpoint has little to wait for. */
const unsyncedBytesMax = 4 * 1024 * 1024

export interface PageFileOptions {
  readonly fileBytesMax?: number
  readonly unsyncedBytesMax?: number
  /** Shared with the database that the pages belong to. */
  readonly guard?: WriteGuard
}

interface PageFile {
  readonly first: number
  readonly path: string
  /** Open from the first append until the file is full and synced. */
  handle?: FileHandle | undefined
  /** Readable bytes of the file. */
  sizeBytes: number
  /** Bytes made durable by fsync. */
  syncedBytes: number
}

export class PageFiles extends PageSource implements PageLog {
  readonly #directory: string
  readonly #descriptors: ReadDescriptors
  readonly #fileBytesMax: number
  readonly #unsyncedBytesMax: number
  /** Ascending. */
  #files: PageFile[]
  /** A new file's directory entry may not be durable yet. */
  #hasNewName = false
  #unsyncedBytes = 0
  /** The background fsync in progress. */
  #syncing: Promise<void> | undefined
  readonly #guard: WriteGuard
  /** The most recent change, in progress or complete. */
  #changing: Promise<unknown> = Promise.resolve()
  #isClosed = false

  private constructor(directory: string, files: PageFile[], options: Required<PageFileOptions>) {
    super()
    this.#directory = directory
    this.#descriptors = new ReadDescriptors(directory)
    this.#files = files
    this.#fileBytesMax = options.fileBytesMax
    this.#unsyncedBytesMax = options.unsyncedBytesMax
    this.#guard = options.guard
  }

  /** Opens the log in `directory`, creating it if necessary. The database lock ensures that only one process has it
   *  open. @throws StorageError `open-failed`. */
  static async open(directory: string, options: PageFileOptions = {}): Promise<PageFiles> {
    const files: PageFile[] = []
    try {
      const madeFirst = await mkdir(directory, { recursive: true })
      if (madeFirst !== undefined) await syncDirectory(dirname(madeFirst))
      for (const name of (await readdir(directory)).sort()) {
        const first = firstPageOf(name)
        if (first === undefined) continue
        const path = join(directory, name)
        const { size } = await stat(path)
        files.push({ first, path, sizeBytes: size, syncedBytes: size })
      }
    } catch (error) {
      const message = `${directory} cannot be opened: ${errorMessage(error)}`
      throw new StorageError('open-failed', message, { cause: error })
    }
    return new PageFiles(directory, files, {
      fileBytesMax,
      unsyncedBytesMax,
      guard: new WriteGuard(),
      ...options,
    })
  }

  append(piece: PagePiece): Promise<void> {
    return this.#change(() => this.#append(piece))
  }

  sync(): Promise<void> {
    return this.#change(async () => {
      await this.#syncing
      // The background fsync may have failed, and another fsync would not report that.
      this.#guard.assertWhole()
      await this.#syncFiles()
    })
  }

  release(first: number): Promise<void> {
    return this.#change(() => this.#keep(this.#files.slice(this.#indexOf(first))))
  }

  cut(range: Parameters<PageLog['cut']>[0]): Promise<boolean> {
    return this.#change(() => this.#cut(range))
  }

  /** Waits for operations in progress and closes the files. Idempotent. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#changing.catch(() => {
      // The error was already reported to the change's caller.
    })
    await this.#syncing
    const files = this.#files
    this.#files = []
    await Promise.all(files.map((file) => this.#closeFile(file)))
  }

  async #append(piece: PagePiece): Promise<void> {
    if (piece.bytes.length === 0) return
    const last = this.#files.at(-1)
    assertNext(piece, last === undefined ? undefined : endOf(last))
    // Pages appended to a file that somebody deleted would be lost too.
    const hasRoom = last !== undefined && last.sizeBytes < this.#fileBytesMax && exists(last.path)
    const file = hasRoom ? last : await this.#begin(piece.firstId)
    file.handle ??= await open(file.path, 'r+')
    setChecksums(piece)
    await writeAll(file.handle, piece.bytes, file.sizeBytes)
    this.#unsyncedBytes += piece.bytes.length
    // The pages are now readable, and the next fsync covers them.
    file.sizeBytes += piece.bytes.length
    if (this.#unsyncedBytes < this.#unsyncedBytesMax || this.#syncing !== undefined) return
    this.#syncing = this.#syncFiles()
      .catch((error: unknown) => {
        this.#guard.fail(this.#writeFailure(error))
      })
      .finally(() => {
        this.#syncing = undefined
      })
  }

  async #cut({ first, next, allowsGaps = false }: Parameters<PageLog['cut']>[0]): Promise<boolean> {
    const upTo = this.#files.filter((file) => file.first < next)
    const kept = first < next ? upTo.slice(this.#indexOf(first)) : []
    const last = kept.at(-1)
    const isWhole =
      first === next ||
      (allowsGaps && last !== undefined) ||
      ((kept[0]?.first ?? next) <= first &&
        kept.slice(1).every((file, at) => kept[at] !== undefined && endOf(kept[at]) === file.first) &&
        last !== undefined &&
        endOf(last) >= next)
    await this.#keep(isWhole ? kept : [])
    if (!isWhole || last === undefined) return isWhole
    last.sizeBytes = next - last.first
    last.syncedBytes = Math.min(last.syncedBytes, last.sizeBytes)
    await this.#unshare(last)
    await truncate(last.path, last.sizeBytes)
    return true
  }

  /** Replaces a file with a copy if it has a hard link, such as a backup's, which must not change with it. */
  async #unshare(file: PageFile): Promise<void> {
    if ((await stat(file.path)).nlink === 1) return
    await this.#closeFile(file)
    await replaceFile(file.path, await readFile(file.path), 0o600)
  }

  /** Index of the file that contains a page, or would contain it. */
  #indexOf(id: number): number {
    return Math.max(
      0,
      this.#files.findLastIndex(({ first }) => first <= id),
    )
  }

  async #change<T>(change: () => Promise<T>): Promise<T> {
    this.#assertOpen()
    this.#guard.assertWhole()
    const changing = change()
    this.#changing = changing
    try {
      return await changing
    } catch (error) {
      // An invalid call; nothing was written.
      if (error instanceof RangeError) throw error
      throw this.#guard.fail(this.#writeFailure(error))
    }
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new StorageError('closed', 'the page log is closed')
  }

  async #begin(first: number): Promise<PageFile> {
    const path = join(this.#directory, pageFileName(first))
    const file = { first, path, handle: await open(path, 'w', 0o600), sizeBytes: 0, syncedBytes: 0 }
    this.#files.push(file)
    this.#hasNewName = true
    return file
  }

  async #syncFiles(): Promise<void> {
    const hasNewName = this.#hasNewName
    this.#hasNewName = false
    this.#unsyncedBytes = 0
    for (const file of this.#files) {
      // Bytes written during the sync may not be covered.
      const { sizeBytes } = file
      if (file.handle === undefined) continue
      if (file.syncedBytes < sizeBytes) await file.handle.datasync()
      file.syncedBytes = Math.max(file.syncedBytes, sizeBytes)
      if (file !== this.#files.at(-1) && file.syncedBytes >= file.sizeBytes) await this.#closeFile(file)
    }
    if (hasNewName) await syncDirectory(this.#directory)
  }

  /** Deletes all files except `kept`. */
  async #keep(kept: PageFile[]): Promise<void> {
    const gone = this.#files.filter((file) => !kept.includes(file))
    if (gone.length === 0) return
    await this.#syncing
    this.#files = kept
    for (const file of gone) {
      await this.#closeFile(file)
      await rm(file.path, { force: true })
    }
    // A deleted file that reappeared after a power loss would shadow newer ones.
    await syncDirectory(this.#directory)
  }

  async #closeFile(file: PageFile): Promise<void> {
    const { first, handle } = file
    file.handle = undefined
    this.#descriptors.close(first)
    await handle?.close()
  }

  protected override read(id: number, into: Buffer): Buffer | undefined {
    this.#assertOpen()
    const file = this.#files.findLast(({ first }) => first <= id)
    const at = id - (file?.first ?? 0)
    if (file === undefined || at >= file.sizeBytes) return undefined
    return this.#descriptors.read(file.first, id, into.subarray(0, file.sizeBytes - at))
  }

  #writeFailure(error: unknown): StorageError {
    if (error instanceof StorageError) return error
    const message = `${this.#directory} could not be written (${errorMessage(error)}); ${likelyCause(error)}`
    return new StorageError('write-failed', message, { cause: error })
  }
}

function endOf({ first, sizeBytes }: PageFile): number {
  return first + sizeBytes
}
