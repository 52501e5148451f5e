// Lists and deletes directories without holding their entries in memory. An old database has a million files.
import { lstatSync, opendirSync, rmSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'

export function* eachName(directory: string): Generator<string, void> {
  const entries = opendirSync(directory, { bufferSize: 1_024 })
  try {
    for (let entry = entries.readSync(); entry !== null; entry = entries.readSync()) yield entry.name
  } finally {
    entries.closeSync()
  }
}

/** Follows no symlink. Does nothing if the path does not exist. */
export function removeTree(path: string): void {
  const stats = lstatSync(path, { throwIfNoEntry: false })
  if (stats?.isDirectory() === true) {
    for (const name of eachName(path)) removeTree(join(path, name))
    // Some file systems skip entries of a directory that shrinks while it is listed.
    rmSync(path, { recursive: true })
  } else if (stats !== undefined) unlinkSync(path)
}
