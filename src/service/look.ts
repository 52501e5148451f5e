// Looks at files that may be missing.
import { readdirSync, type Stats, statSync } from 'node:fs'
import { errorCode } from '../util/errors.ts'

export function namesIn(directory: string): string[] {
  return ifThere(() => readdirSync(directory).sort()) ?? []
}

export function statsOf(path: string): Stats | undefined {
  return ifThere(() => statSync(path))
}

/** A dry run needs no root, and takes what it may not read for missing. */
export function ifThere<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes(errorCode(error) ?? '')) return undefined
    throw error
  }
}
