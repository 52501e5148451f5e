// Puts one of a database's files into another directory, by a hard link or as a durable copy.
import {
  closeSync,
  fstatSync,
  fsyncSync,
  futimesSync,
  linkSync,
  lstatSync,
  openSync,
  readSync,
  rmSync,
  type Stats,
  writeFileSync,
} from 'node:fs'
import { isRestricted } from '../owner-reads.ts'
import type { Room } from './room.ts'

let buffer: Buffer | undefined

/** For a file that will never change. Keeps `target` if it is that file or a finished copy of it. Otherwise links the
 *  first of `candidates` that is, or else copies. */
export function shareFile(
  descriptor: number,
  target: string,
  candidates: readonly string[],
  room?: Room,
): void {
  const source = fstatSync(descriptor)
  const existing = lstatSync(target, { throwIfNoEntry: false })
  if (isSame(existing, source)) return
  if (existing !== undefined) rmSync(target)
  for (const path of candidates)
    try {
      if (!isSame(lstatSync(path, { throwIfNoEntry: false }), source)) continue
      linkSync(path, target)
      // The home's owner may have redirected the path to another user's file since it was opened.
      const linked = lstatSync(target)
      if (!isRestricted(path) || (linked.isFile() && linked.uid === source.uid)) return
      rmSync(target)
    } catch {
      // Another file system, or one without hard links. The copy reports any other cause.
    }
  room?.require(source.size)
  copyFile(descriptor, target, source.size)
}

/** The name is not enough, because file numbers repeat after a rebuild. Node.js sets times in whole microseconds,
 *  SFTP keeps whole seconds, and FAT even ones. */
export function isSame(other: Stats | undefined, { size, mtimeMs }: Stats): boolean {
  if (other?.isFile() !== true) return false
  const precisionMs = other.mtimeMs % 1_000 === 0 && mtimeMs % 1_000 !== 0 ? 2_000 : 0.01
  return other.size === size && Math.abs(other.mtimeMs - mtimeMs) < precisionMs
}

/** Copies the start of a file. The copy gets the original's time only once it is on disk. Syncing each file also keeps a
 *  long copy from filling the page cache with writes for which the node's next fsync might wait. */
export function copyFile(descriptor: number, target: string, sizeBytes = fstatSync(descriptor).size): void {
  const { atimeMs, mtimeMs } = fstatSync(descriptor)
  buffer ??= Buffer.allocUnsafeSlow(1024 * 1024)
  // It may be a hard link.
  rmSync(target, { force: true })
  const copy = openSync(target, 'wx', 0o600)
  try {
    for (let at = 0, read = 1; at < sizeBytes && read > 0; at += read) {
      read = readSync(descriptor, buffer, 0, Math.min(buffer.length, sizeBytes - at), at)
      writeFileSync(copy, buffer.subarray(0, read))
    }
    fsyncSync(copy)
    futimesSync(copy, atimeMs / 1_000, mtimeMs / 1_000)
  } catch (error) {
    const failure = error as NodeJS.ErrnoException
    if (failure.syscall !== 'read') failure.path = target
    throw failure
  } finally {
    closeSync(copy)
  }
}
