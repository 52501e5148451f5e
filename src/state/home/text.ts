// Tolerant reading of human-edited files and values for commands and homes, based on core/codec/text-encoding.ts.
import { existsSync, lstatSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { decodeText, withPlainLineEnds } from '../../core/codec/index.ts'
import { readAllowed } from '../storage/owner-reads.ts'
import { errorCode, toError } from '../../util/errors.ts'
import { HomeError } from './home-error.ts'

export {
  decodeText,
  encodingOf,
  firstBadLine,
  notTextReason,
  parseDateOrTime,
  parseTime,
  plainHex,
} from '../../core/codec/index.ts'
export { plainValue } from '../../util/plain-value.ts'

/** Reads a text file, stripping any BOM and normalizing line endings to LF.
 *  @throws HomeError 'not-text', naming the file and its actual format; the OS error if it cannot be read. */
export function readTextFile(path: string): string {
  return textOf(readFile(path), path)
}

/** Whether a path exists. A dangling symlink counts, because its file is missing rather than deliberately omitted.
 *  @throws the OS error if permission is denied, which `existsSync` reports as absence. */
export function isThere(path: string): boolean {
  if (heldContents.has(path)) return errorCode(heldContents.get(path)) !== 'ENOENT'
  try {
    return lstatSync(path, { throwIfNoEntry: false }) !== undefined
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOTDIR') return false
    throw error
  }
}

/** Reads a file within the limits that apply to root (storage/owner-reads.ts). Commands must use this for a home's
 *  files and for files named on the command line. It adds the path to errors, because the OS error for a directory
 *  omits it. */
export function readFile(path: string): Buffer {
  try {
    const held = heldContents.get(path)
    if (held instanceof Error) throw held
    return held ?? readOrRecall(path)
  } catch (error) {
    throw Object.assign(error as NodeJS.ErrnoException, { path })
  }
}

const heldContents = new Map<string, Buffer | Error>()

/** Reads a file now, and caches the result for every later `readFile`. Call it before dropping root, after which the
 *  file may be unreadable. */
export function holdFile(path: string): void {
  try {
    heldContents.set(path, readFile(path))
  } catch (error) {
    heldContents.set(path, toError(error))
  }
}

/** The contents of pipes, by inode and path. A pipe, as from `<(command)`, can be read only once, but a command may
 *  read the same file twice. */
const pipeContents = new Map<string, Buffer>()

function readOrRecall(path: string): Buffer {
  const stats = statSync(path, { throwIfNoEntry: false })
  if (stats?.isFIFO() !== true) return readAllowed(path)
  const key = `${stats.ino} ${path}`
  const bytes = pipeContents.get(key) ?? readAllowed(path)
  pipeContents.set(key, bytes)
  return bytes
}

/** Like `readTextFile`, for bytes in memory. @param source for errors. */
function textOf(bytes: Uint8Array, source: string): string {
  const decoded = decodeText(bytes)
  if (!decoded.ok) throw new HomeError('not-text', `${source}: ${decoded.reason}`)
  return withPlainLineEnds(decoded.value)
}

/** Expands a leading `~`, which shells leave unexpanded in `--home=~/node` and in env files. A path that exists with a
 *  literal `~` is left alone. */
export function withHomeFolder(path: string): string {
  return /^~(\/|$)/.test(path) && !existsSync(path) ? join(homedir(), path.slice(1)) : path
}
