// A file that is read twice, once to check it and once to send it, and gives the same bytes both times.
import { createHash } from 'node:crypto'
import { type FileHandle, open, stat } from 'node:fs/promises'
import { Failure, UsageError } from '../../errors.ts'

const chunkBytes = 1024 * 1024
/** Everything that is parsed from one piece is in memory at once. */
const pieceBytes = 64 * 1024

export class Snapshot {
  readonly path: string
  /** The size when the file was opened. What is appended later is left for the next run. */
  readonly sizeBytes: number
  /** How far the current reading has got. */
  offset = 0
  readonly #file: FileHandle
  /** Of each chunk, from its first reading. */
  readonly #digests: string[] = []

  private constructor(path: string, file: FileHandle, sizeBytes: number) {
    this.path = path
    this.#file = file
    this.sizeBytes = sizeBytes
  }

  /** @throws UsageError for a pipe or a directory; the system's error. */
  static async open(path: string): Promise<Snapshot> {
    if (path === '-' || !(await stat(path)).isFile())
      throw new UsageError(`${path}: expected a regular file, because an import reads it more than once`)
    const file = await open(path, 'r')
    return new Snapshot(path, file, (await file.stat()).size)
  }

  /** @throws Failure instead of yielding bytes that differ from those of an earlier reading. */
  async *read(): AsyncGenerator<Uint8Array, undefined> {
    for (let start = 0; start < this.sizeBytes; start += chunkBytes) {
      const chunk = Buffer.alloc(Math.min(chunkBytes, this.sizeBytes - start))
      const { bytesRead } = await this.#file.read(chunk, 0, chunk.length, start)
      const digest = createHash('sha256').update(chunk).digest('base64')
      this.#digests[start / chunkBytes] ??= digest
      if (bytesRead < chunk.length || this.#digests[start / chunkBytes] !== digest)
        throw new Failure(`${this.path} changed while it was being read`)
      for (let at = 0; at < chunk.length; at += pieceBytes) {
        this.offset = start + at
        yield chunk.subarray(at, at + pieceBytes)
      }
    }
  }

  async hasGrown(): Promise<boolean> {
    return (await this.#file.stat()).size > this.sizeBytes
  }

  close(): Promise<void> {
    return this.#file.close()
  }
}
