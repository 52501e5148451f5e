// File of the signing record on a real disk. Slower and simpler than the database: a line counts when it is synced.
//
// The home's lock is in the database folder (home-lock.ts). An operator may move that folder away while a node still runs,
// and then a second one can start with the same keys. So this file notices by itself that another process wrote to it: a
// signature counts only if the file has grown by exactly its line. Of two processes that append at once, at most one finds
// that.
import { constants, statSync, writeFileSync } from 'node:fs'
import { type FileHandle, mkdir, open, readFile } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { likelyCause, StorageError } from '../errors.ts'
import { replaceFile, syncDirectory } from '../whole-file.ts'

/** Functions that the signing record needs from its file. Calls must not overlap. Failures are `StorageError`s. */
export interface RecordFile {
  /** The whole content; undefined if there is no file. */
  read(): Promise<Uint8Array | undefined>
  /** Appends bytes. Durable when it resolves. After a crash any part from their beginning may be there. */
  append(bytes: Uint8Array): Promise<void>
  /** Replaces the whole content, and makes the file if necessary. Durable when it resolves. After a crash the file has
   *  either the old or the new content completely. */
  replace(bytes: Uint8Array): Promise<void>
  /** Gives back what the system holds for the file. Absent if that is nothing. */
  close?(): Promise<void>
}

export class NodeRecordFile implements RecordFile {
  readonly #path: string
  /** Opened by the first append. */
  #handle: FileHandle | undefined
  /** Tells the open file from another one of its name. */
  #inode: number | undefined
  /** Size that this process read or wrote last; 0 if there was no file, undefined before it looked. */
  #sizeBytes: number | undefined

  /** @param path of the file. The first `replace` makes its folder. */
  constructor(path: string) {
    this.#path = resolve(path)
  }

  async read(): Promise<Uint8Array | undefined> {
    try {
      const bytes = new Uint8Array(await readFile(this.#path))
      this.#sizeBytes = bytes.length
      return bytes
    } catch (error) {
      if (isMissing(error)) {
        this.#sizeBytes = 0
        return undefined
      }
      throw new StorageError('read-failed', `${this.#path} could not be read: ${reasonOf(error)}`, {
        cause: error,
      })
    }
  }

  async append(bytes: Uint8Array): Promise<void> {
    try {
      // Does not create the file: a name that was not synced with its folder could vanish in a loss of power.
      const handle = this.#handle ?? (await this.#open())
      this.#assertUntouched()
      // Only copies a line into the system's memory, which takes less time than asking a thread for it.
      writeFileSync(handle.fd, bytes)
      this.#sizeBytes = (this.#sizeBytes ?? 0) + bytes.length
      await handle.datasync()
      this.#assertUntouched()
    } catch (error) {
      throw this.#writeFailure(error)
    }
  }

  async replace(bytes: Uint8Array): Promise<void> {
    try {
      const madeFirst = await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 })
      if (madeFirst !== undefined) await syncDirectory(dirname(madeFirst))
      this.#assertUntouched()
      await this.close()
      await replaceFile(this.#path, bytes, 0o600)
      this.#sizeBytes = bytes.length
    } catch (error) {
      throw this.#writeFailure(error)
    }
  }

  /** Closes the file. The next write opens it again. */
  async close(): Promise<void> {
    const handle = this.#handle
    this.#handle = undefined
    this.#inode = undefined
    await handle?.close()
  }

  async #open(): Promise<FileHandle> {
    const handle = await open(this.#path, constants.O_WRONLY | constants.O_APPEND)
    this.#handle = handle
    const { ino, size } = await handle.stat()
    this.#inode = ino
    this.#sizeBytes ??= size
    return handle
  }

  /** Synchronous, because it takes microseconds and each vote waits for it.
   *  @throws StorageError `home-locked` if the file is not as this process read or wrote it last. */
  #assertUntouched(): void {
    if (this.#sizeBytes === undefined) return
    const there = statSync(this.#path, { throwIfNoEntry: false })
    const isSameFile = this.#inode === undefined || there?.ino === this.#inode
    if (isSameFile && (there?.size ?? 0) === this.#sizeBytes) return
    const message = `${this.#path} was modified while this process was signing with it; stop every other diseq process that uses this home, then restart`
    throw new StorageError('home-locked', message)
  }

  #writeFailure(error: unknown): StorageError {
    if (error instanceof StorageError) return error
    const message = `${this.#path} could not be written (${reasonOf(error)}); ${likelyCause(error)}`
    return new StorageError('write-failed', message, { cause: error })
  }
}

function isMissing(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ENOENT'
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
