// One of LevelDB's files in memory, where it is repaired, and the only code that overwrites such a file.
import { open, stat } from 'node:fs/promises'
import { crc32 } from 'node:zlib'
import { ioError, ReadFailure } from '../errors.ts'
import { readIfThere, replaceFile, writeAll } from '../whole-file.ts'

/** Ends the name of a file's content from before a lossy repair. Nothing deletes these. */
export const damagedSuffix = '.damaged'
const sectorBytes = 4_096

export class FileImage {
  readonly path: string
  readonly bytes: Buffer
  /** Of the bytes as they were read. */
  readonly #checksum: number

  private constructor(path: string, bytes: Buffer) {
    this.path = path
    this.bytes = bytes
    this.#checksum = crc32(bytes)
  }

  /** Undefined if there is no such file. @throws ReadFailure */
  static async read(path: string): Promise<FileImage | undefined> {
    const bytes = await readIfThere(path)
    return bytes && new FileImage(path, bytes)
  }

  /** Overwrites the sectors that the repair has changed. The file is not replaced, because LevelDB may have it open.
   *  The exception is a lossy repair of a table that has a hard link: it would hide the damage in the backup too.
   *  @param isLossy unless checksums confirm the repair, the file's content is first saved beside it.
   *  @returns whether the file was replaced, which an open database does not notice.
   *  @throws ReadFailure if a second read does not find the same damage. */
  async writeBack({ isLossy }: { readonly isLossy: boolean }): Promise<boolean> {
    // A running database may have deleted the file, or appended to it.
    const found = (await readIfThere(this.path))?.subarray(0, this.bytes.length)
    if (found === undefined) return false
    if (crc32(found) !== this.#checksum)
      throw new ReadFailure(this.path, ioError('two reads returned different bytes'))
    if (isLossy)
      await replaceFile(`${this.path}.${this.#checksum.toString(16)}${damagedSuffix}`, found, 0o600)
    if (isLossy && this.path.endsWith('.ldb') && (await stat(this.path)).nlink > 1) {
      await replaceFile(this.path, this.bytes, 0o600)
      return true
    }
    const file = await open(this.path, 'r+')
    try {
      for (let at = 0; at < found.length; at += sectorBytes) {
        const due = this.bytes.subarray(at, at + sectorBytes)
        if (!found.subarray(at, at + sectorBytes).equals(due)) await writeAll(file, due, at)
      }
      await file.datasync()
    } finally {
      await file.close()
    }
    return false
  }
}
