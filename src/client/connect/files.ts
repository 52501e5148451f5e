// Reads the files that options name. Nothing is imported from Node, so browsers can use every other option.
import { decodeText } from '../../core/codec/index.ts'

export type Path = string | URL

/** @param option for errors. @throws TypeError on a platform without files, or the system's error with the option's name. */
export function readFile(option: string, path: Path): Uint8Array {
  const files = fileSystem(option)
  try {
    return files.readFileSync(path)
  } catch (error) {
    const { message } = error as Error
    const name = message.includes(String(path)) ? option : `${option} ${path}`
    throw Object.assign(error as Error, { message: `${name}: ${message}` })
  }
}

/** Without a byte order mark, whatever the encoding. @throws RangeError, or as `readFile` */
export function readText(option: string, path: Path): string {
  const text = decodeText(readFile(option, path))
  if (text.ok) return text.value
  throw new RangeError(`${option} ${path}: ${text.reason}`)
}

/** False for a pipe, which can be read only once. */
export function isRegularFile(option: string, path: Path): boolean {
  return fileSystem(option).statSync(path).isFile()
}

/** Parses a file now, and returns a function that gives its current value. That function throws if an edit has made the
 *  file invalid, because the previous value may have a key that the edit revokes. */
export function reloading<T>(path: Path, read: () => string, parse: (text: string) => T): () => T {
  let text = read()
  let value = parse(text)
  const isRereadable = isRegularFile(String(path), path)
  return () => {
    const current = isRereadable ? read() : text
    if (current !== text) [text, value] = [current, parse(current)]
    return value
  }
}

interface FileSystem {
  readFileSync(path: Path): Uint8Array
  statSync(path: Path): { isFile(): boolean }
}

function fileSystem(option: string): FileSystem {
  const { process } = globalThis as { process?: { getBuiltinModule?(name: string): unknown } }
  const found = process?.getBuiltinModule?.('node:fs')
  if (found !== undefined) return found as FileSystem
  throw new TypeError(`${option}: this platform has no files; pass the content instead`)
}
