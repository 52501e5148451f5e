// Reads files and directories that may be missing.
import { lstatSync, readdirSync, readFileSync, type Stats, statSync } from 'node:fs'
import { errorCode } from '../../util/errors.ts'

export function namesIn(directory: string): string[] {
  return ifThere(() => readdirSync(directory).sort()) ?? []
}

export function textOf(path: string): string | undefined {
  return ifThere(() => readFileSync(path, 'utf8'))
}

export function statsOf(path: string): Stats | undefined {
  return ifThere(() => statSync(path))
}

export function isSymlink(path: string): boolean {
  return ifThere(() => lstatSync(path).isSymbolicLink()) ?? false
}

/** Undefined if the file is missing. A forbidden file counts as missing, so that a dry run works without root. */
export function ifThere<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes(errorCode(error) ?? '')) return undefined
    throw error
  }
}
