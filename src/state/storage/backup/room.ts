// Keeps a copy of the database from filling a disk. A node stops at its first failed write, so even a moment is too long.
import { statfsSync, statSync } from 'node:fs'
import { StorageError } from '../errors.ts'

const reserveBytesMax = 1024 ** 3

export class Room {
  readonly #directory: string
  readonly #reserveBytes: number
  /** Whether the node writes to this disk. */
  readonly isShared: boolean

  /** On a disk of the node, 1 GiB stays free, or half of what is free now if that is less. A fixed reserve would refuse
   *  the backup of hard links that releases the pruned blocks of a nearly full disk.
   *  @param directory of the copy. @param used the directories that the node writes to. */
  constructor(directory: string, used: readonly string[]) {
    this.#directory = directory
    const { dev } = statSync(directory)
    this.isShared = used.some((path) => statSync(path, { throwIfNoEntry: false })?.dev === dev)
    this.#reserveBytes = this.isShared ? Math.min(reserveBytesMax, this.#freeBytes / 2) : 0
  }

  /** Call before writing. @throws StorageError `write-failed` */
  require(sizeBytes: number, alternative = "a directory on the database's disk"): void {
    const freeBytes = this.#freeBytes
    if (sizeBytes + this.#reserveBytes <= freeBytes) return
    const reserve =
      this.#reserveBytes > 0 ? `, and ${sizeOf(this.#reserveBytes)} must stay free for the node` : ''
    throw new StorageError(
      'write-failed',
      `${this.#directory}: not enough space: the backup needs ${sizeOf(sizeBytes)} more, the disk has ${sizeOf(freeBytes)} free${reserve}; free up space, or choose ${alternative}`,
    )
  }

  /** Some network file systems report no size at all. */
  get #freeBytes(): number {
    const { blocks, bavail, bsize } = statfsSync(this.#directory)
    return blocks === 0 ? Number.POSITIVE_INFINITY : bavail * bsize
  }
}

function sizeOf(bytes: number): string {
  return `${(bytes / 1024 ** 2).toFixed(1)} MiB`
}
