// Reads files and values that people wrote, for commands and homes, with codec/text-encoding.ts.
import { existsSync, lstatSync, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { decodeText, withPlainLineEnds } from '../codec/index.ts'
import { HomeError } from './home-error.ts'

export {
  decodeAs,
  decodeText,
  encodingOf,
  parseTime,
  plainHex,
  type TextEncoding,
  unitBytesOf,
} from '../codec/index.ts'

/** Text of a file without a byte-order mark and with LF as line ends. @throws HomeError 'not-text' with the file and
 *  its real format; the system's error if it cannot be read. */
export function readTextFile(path: string): string {
  return textOf(readFile(path), path)
}

/** Whether somebody wants a file here. A link that leads nowhere counts, because its file is missing and not left out.
 *  @throws the system's error if this user may not look, which `existsSync` takes for absence. */
export function isThere(path: string): boolean {
  try {
    return lstatSync(path, { throwIfNoEntry: false }) !== undefined
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOTDIR') return false
    throw error
  }
}

/** The system's error does not name the file if it is a folder. */
export function readFile(path: string): Uint8Array {
  try {
    return readFileSync(path)
  } catch (error) {
    throw Object.assign(error as NodeJS.ErrnoException, { path })
  }
}

/** As `readTextFile`, for bytes in memory. @param source for the error. */
function textOf(bytes: Uint8Array, source: string): string {
  const decoded = decodeText(bytes)
  if (!decoded.ok) throw new HomeError('not-text', `${source}: ${decoded.reason}`)
  return withPlainLineEnds(decoded.value)
}

/** A path with the user's own folder in place of a leading `~`, which shells leave as it is in `--home=~/node` and in env
 *  files. A folder that really has this name keeps it. */
export function withHomeFolder(path: string): string {
  return /^~(\/|$)/.test(path) && !existsSync(path) ? join(homedir(), path.slice(1)) : path
}

const quotes = /^(?:"(.*)"|'(.*)'|“(.*)”|‘(.*)’)$/s

/** Value of a variable or flag, without surrounding blanks and quotes that an env file or unit left there. */
export function plainValue(text: string): string {
  const trimmed = text.trim()
  const quoted = quotes
    .exec(trimmed)
    ?.slice(1)
    .find((inner) => inner !== undefined)
  return (quoted ?? trimmed).trim()
}
