// Atomic file replacement: write a temporary file in the same directory, fsync it, then rename it. A full disk or a
// power loss leaves the old content, or no file. Every file that is written in one piece goes through here:
// `replaceFile` in a running node, `replaceFileSync` in commands. Also has the reads that never mistake an error for a
// missing file.
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { type FileHandle, open, rename, rm } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { errorCode } from '../../util/errors.ts'
import { isIoError, ReadFailure } from './errors.ts'
import { isRestricted, readAllowed } from './owner-reads.ts'

/** A longer chain of symlinks is treated as a loop, as the operating system does. */
const linksMax = 40

/** Whether a path leads to a file or directory. @throws the system error if that is unknown, where `existsSync` would
 *  say no. */
export function exists(path: string): boolean {
  try {
    statSync(path)
    return true
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ENOTDIR') return false
    throw error
  }
}

/** The path itself, or with a number appended if it exists. */
export function freeName(path: string): string {
  let free = path
  for (let count = 2; exists(free); count += 1) free = `${path}-${count}`
  return free
}

/** A file's content from an offset on; undefined if there is no such file. @throws ReadFailure */
export async function readIfThere(path: string, offset = 0): Promise<Buffer | undefined> {
  try {
    if (isRestricted(path)) return readAllowed(path).subarray(offset)
    const file = await open(path, 'r')
    return await readAll(file, offset).finally(() => file.close())
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return undefined
    throw new ReadFailure(path, error)
  }
}

async function readAll(file: FileHandle, offset: number): Promise<Buffer> {
  const bytes = Buffer.alloc(Math.max(0, (await file.stat()).size - offset))
  let at = 0
  for (let read = 1; at < bytes.length && read > 0; at += read)
    read = (await file.read(bytes, at, bytes.length - at, offset + at)).bytesRead
  return bytes.subarray(0, at)
}

/** Resolves a symlink to its target, whether or not the target exists; other paths are returned unchanged. Operators
 *  use symlinks to put data on another disk, so only the target may be renamed or replaced. */
export function behindLinks(path: string): string {
  let current = path
  for (let links = 0; links < linksMax; links++) {
    const target = linkAt(current)
    if (target === undefined) return current
    current = resolve(realFolderOf(current), target)
  }
  return path
}

/** A relative symlink resolves against the real directory, which may itself be reached through a symlink. */
function realFolderOf(path: string): string {
  try {
    return realpathSync(dirname(path))
  } catch (error) {
    if (isIoError(error)) throw error
    return dirname(path)
  }
}

function linkAt(path: string): string | undefined {
  try {
    return readlinkSync(path)
  } catch (error) {
    if (isIoError(error)) throw error
    // Not a symlink, or not accessible. Whoever uses the path gets the real error.
    return undefined
  }
}

/** The latest pending write of each file. */
const underWay = new Map<string, Promise<void>>()
let draftCount = 0

/** Atomically replaces or creates a file; durable when it resolves. Writes to one file are serialized, so the last one
 *  wins.
 *  @param mode permissions, as for `open`. @throws the system error, leaving the old content in place. */
export async function replaceFile(name: string, content: Uint8Array, mode = 0o666): Promise<void> {
  const path = behindLinks(name)
  const before = underWay.get(path)?.catch(() => undefined)
  const writing = (before ?? Promise.resolve()).then(() => replaceNow(path, content, mode))
  underWay.set(path, writing)
  try {
    await writing
  } finally {
    if (underWay.get(path) === writing) underWay.delete(path)
  }
}

async function replaceNow(path: string, content: Uint8Array, mode: number): Promise<void> {
  const draft = draftOf(path)
  try {
    const handle = await open(draft, 'w', mode)
    try {
      await writeAll(handle, content, 0)
      await handle.sync()
    } finally {
      await handle.close()
    }
    await rename(draft, path)
  } catch (error) {
    await rm(draft, { force: true })
    throw ofFile(error, path)
  }
  await syncDirectory(dirname(draft))
}

/** Synchronous `replaceFile`, for commands. A device or pipe is written to directly.
 *  @param options.isNew throws `EEXIST` if the file already exists. */
export function replaceFileSync(
  name: string,
  content: string | Uint8Array,
  { mode = 0o666, isNew = false } = {},
): void {
  const path = isNew ? name : behindLinks(name)
  const there = lstatSync(path, { throwIfNoEntry: false })
  if (there !== undefined && !there.isFile() && !isNew) {
    writeFileSync(path, content)
    return
  }
  const draft = draftOf(path)
  let placeholder: string | undefined
  try {
    writeDraft(draft, typeof content === 'string' ? Buffer.from(content) : content, mode)
    if (isNew) {
      // If two processes create the same file, only one succeeds.
      closeSync(openSync(path, 'wx', mode))
      placeholder = path
    }
    renameSync(draft, path)
  } catch (error) {
    for (const left of [draft, placeholder]) if (left !== undefined) rmSync(left, { force: true })
    throw ofFile(error, path)
  }
  syncDirectorySync(dirname(draft))
}

/** Whether a directory is the top of a mount, which cannot be renamed. */
export function isMountPoint(path: string): boolean {
  if (!exists(path)) return false
  const real = realpathSync(path)
  // Device numbers would miss a bind mount of the same disk.
  const table = '/proc/self/mountinfo'
  if (!exists(table)) return statSync(real).dev !== statSync(dirname(real)).dev
  const escaped = real.replace(/[ \t\n\\]/g, (char) => `\\${char.charCodeAt(0).toString(8).padStart(3, '0')}`)
  return readFileSync(table, 'utf8')
    .split('\n')
    .some((line) => line.split(' ')[4] === escaped)
}

/** Creates a directory and its parents. Node.js reports a read-only disk as a missing directory, so this function finds
 *  and throws the real error. */
export function makeFolderSync(path: string, mode = 0o777): void {
  try {
    mkdirSync(path, { recursive: true, mode })
  } catch (error) {
    let above = resolve(path)
    while (!existsSync(above) && above !== dirname(above)) above = dirname(above)
    accessSync(above, constants.W_OK)
    throw error
  }
}

/** Writes all bytes at a position, continuing after short writes. */
export async function writeAll(handle: FileHandle, bytes: Uint8Array, position: number): Promise<void> {
  let written = 0
  while (written < bytes.length) {
    const { bytesWritten } = await handle.write(bytes, written, bytes.length - written, position + written)
    written += bytesWritten
  }
}

/** Fsyncs a directory, so that new or renamed entries are durable. */
export async function syncDirectory(directory: string): Promise<void> {
  // Windows cannot open directories, and journals their entries.
  if (process.platform === 'win32') return
  const handle = await open(directory, 'r')
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}

function syncDirectorySync(directory: string): void {
  if (process.platform === 'win32') return
  const folder = openSync(directory, 'r')
  try {
    fsyncSync(folder)
  } finally {
    closeSync(folder)
  }
}

/** Sets the error's path to the target file. A full-disk error has no path, and other errors name the temporary
 *  file. */
function ofFile(error: unknown, path: string): unknown {
  return error instanceof Error && 'syscall' in error ? Object.assign(error, { path }) : error
}

/** A temporary path that is unique to each write, even across processes. */
function draftOf(path: string): string {
  draftCount += 1
  return join(dirname(resolve(path)), `.${basename(path)}.${process.pid}.${draftCount}.new`)
}

/** Removes the temporary files that killed processes have left for this file. No other process may be writing it. */
export function removeDraftsOf(name: string): void {
  const path = resolve(behindLinks(name))
  const [folder, prefix] = [dirname(path), `.${basename(path)}.`]
  for (const entry of exists(folder) ? readdirSync(folder) : [])
    if (entry.startsWith(prefix) && /^\d+\.\d+\.new$/.test(entry.slice(prefix.length)))
      rmSync(join(folder, entry), { force: true })
}

function writeDraft(draft: string, bytes: Uint8Array, mode: number): void {
  // In a directory such as /tmp, another user may have put a symlink there.
  rmSync(draft, { force: true })
  const file = openSync(draft, 'wx', mode)
  try {
    for (let written = 0; written < bytes.length;) written += writeSync(file, bytes, written)
    fsyncSync(file)
  } finally {
    closeSync(file)
  }
}
