// Keeps the signing number between two synced writes of the database, in a file beside LevelDB's. The number must outlive
// the process as soon as a signature is sent, but needs no fsync. Overwriting twelve bytes in the page cache costs less
// than a write to LevelDB, and does not wait for another write's fsync. It runs in the thread pool, because a frozen file
// system blocks even such a write.
//
// The database's next write repeats the number, so a file that is missing, outdated or fails its checksum is ignored.
import { type FileHandle, open } from 'node:fs/promises'
import { join } from 'node:path'
import { SerialQueue } from '../../../util/serial-queue.ts'
import { checksumFault } from '../checksummed.ts'
import type { WriteOperation } from '../key-value.ts'
import { metaKeys } from '../keys.ts'
import { readIfThere, writeAll } from '../whole-file.ts'

const key = metaKeys.signingNumber

export class NumberFile {
  readonly #path: string
  #value: Uint8Array | undefined
  #handle: FileHandle | undefined
  /** The thread pool could let a lower number overwrite a higher one. */
  readonly #writes = new SerialQueue()

  private constructor(path: string, value: Uint8Array | undefined) {
    this.#path = path
    this.#value = value
  }

  /** Creates nothing before the first write. */
  static async open(directory: string): Promise<NumberFile> {
    const path = join(directory, 'signing-number')
    const value = await readIfThere(path)
    return new NumberFile(path, value && checksumFault(key, value) === undefined ? value : undefined)
  }

  /** The number with its checksum; undefined if the file is missing or damaged. */
  get value(): Uint8Array | undefined {
    return this.#value
  }

  /** The value of a key, given the one in LevelDB. Damage there is not hidden, so that it gets repaired. */
  newest(wanted: Uint8Array, stored: Uint8Array | undefined): Uint8Array | undefined {
    if (this.#value === undefined || !isNumberKey(wanted)) return stored
    if (stored === undefined) return this.#value
    // Numbers are big-endian.
    return checksumFault(key, stored) === undefined && Buffer.compare(this.#value, stored) > 0
      ? this.#value
      : stored
  }

  /** Performs an unsynced write if it has nothing but the signing number. Returns undefined for any other write. */
  tryWrite([operation, ...others]: readonly WriteOperation[]): Promise<void> | undefined {
    if (operation?.type !== 'put' || others.length > 0 || !isNumberKey(operation.key)) return undefined
    return this.#writes.run(async () => {
      // A damaged file may be too long.
      this.#handle ??= await open(this.#path, this.#value === undefined ? 'w' : 'r+', 0o600)
      await writeAll(this.#handle, operation.value, 0)
      this.#value = operation.value
    })
  }

  close(): Promise<void> {
    return this.#writes.run(async () => {
      await this.#handle?.close()
      this.#handle = undefined
    })
  }
}

function isNumberKey(other: Uint8Array): boolean {
  return other.length === key.length && Buffer.compare(other, key) === 0
}
