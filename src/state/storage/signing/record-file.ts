// The file of the signing record, which logs a validator's signatures, one per line. It is slower and simpler than the
// database: a line counts once it is fsynced.
//
// The lock that keeps a second node out is in the database directory (home-lock.ts). If an operator moves that
// directory while a node is running, a second node can start with the same keys. So `NodeRecordFile` detects other
// writers itself: a signature counts only if the file grew by exactly the appended bytes. If two processes append
// concurrently, at most one passes that check.
import { constants, statSync } from 'node:fs'
import { type FileHandle, mkdir, open, readFile } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { errorCode, errorMessage } from '../../../util/errors.ts'
import { likelyCause, ReadFailure, StorageError } from '../errors.ts'
import { behindLinks, replaceFile, syncDirectory } from '../whole-file.ts'

/** File operations that the signing record needs. Calls must not overlap. Failures are `StorageError`s. */
export interface RecordFile {
  /** The whole content; undefined if there is no file. */
  read(): Promise<Uint8Array | undefined>
  /** Appends bytes. Durable when it resolves. A crash may leave any prefix of the bytes. */
  append(bytes: Uint8Array): Promise<void>
  /** Atomically replaces the content, creating the file if necessary. Durable when it resolves. A crash leaves either
   *  the old or the new content. */
  replace(bytes: Uint8Array): Promise<void>
  /** Makes the existing file and its name durable. Absent if whatever `read` returns already is. */
  sync?(): Promise<void>
  /** Releases the file's system resources. Absent if there are none. */
  close?(): Promise<void>
}

export class NodeRecordFile implements RecordFile {
  readonly #path: string
  readonly #writesThrough: boolean
  /** Opened by the first append. */
  #handle: FileHandle | undefined
  /** Distinguishes the open file from a replacement with the same name. */
  #inode: number | undefined
  /** Size that this process last read or wrote; 0 if there was no file, undefined before the first access. */
  #sizeBytes: number | undefined

  /** @param path the file's path. The first `replace` creates its directory.
   *  @param writesThrough append with O_DSYNC, which saves a trip to the thread pool. On Linux that equals a write and
   *  an fdatasync. On macOS and Windows it may leave the data in the drive's cache, which `datasync` flushes. */
  constructor(path: string, { writesThrough = process.platform === 'linux' } = {}) {
    this.#writesThrough = writesThrough
    this.#path = resolve(path)
  }

  async read(): Promise<Uint8Array | undefined> {
    try {
      const bytes = new Uint8Array(await readFile(this.#path))
      this.#sizeBytes = bytes.length
      return bytes
    } catch (error) {
      if (errorCode(error) === 'ENOENT') {
        this.#sizeBytes = 0
        return undefined
      }
      throw new ReadFailure(this.#path, error)
    }
  }

  async append(bytes: Uint8Array): Promise<void> {
    try {
      // Does not create the file: a directory entry that has not been fsynced could vanish in a power loss.
      const handle = this.#handle ?? (await this.#open())
      this.#assertUntouched()
      for (let at = 0; at < bytes.length;) at += (await handle.write(bytes, at)).bytesWritten
      this.#sizeBytes = (this.#sizeBytes ?? 0) + bytes.length
      if (!this.#writesThrough) await handle.datasync()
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

  async sync(): Promise<void> {
    try {
      const handle = await open(this.#path, constants.O_WRONLY)
      await handle.datasync().finally(() => handle.close())
      await syncDirectory(dirname(behindLinks(this.#path)))
    } catch (error) {
      throw this.#writeFailure(error)
    }
  }

  /** Closes the file. The next write reopens it. */
  async close(): Promise<void> {
    const handle = this.#handle
    this.#handle = undefined
    this.#inode = undefined
    await handle?.close()
  }

  async #open(): Promise<FileHandle> {
    const syncFlag = this.#writesThrough ? constants.O_DSYNC : 0
    const handle = await open(this.#path, constants.O_WRONLY | constants.O_APPEND | syncFlag)
    this.#handle = handle
    const { ino, size } = await handle.stat()
    this.#inode = ino
    this.#sizeBytes ??= size
    return handle
  }

  /** Synchronous, because every vote waits for it. The inode of an open file is cached, so it takes microseconds
   *  even while the file system is frozen.
   *  @throws StorageError `home-locked` if the file changed since this process last read or wrote it. */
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
    const message = `${this.#path} could not be written (${errorMessage(error)}); ${likelyCause(error)}`
    return new StorageError('write-failed', message, { cause: error })
  }
}
