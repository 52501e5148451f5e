// Marks a home while a restore writes to it, so that a half-restored home is neither started nor backed up.
//
// A restore requires a home without a database, and ends by renaming the restored database into place. That rename is
// its commit point, so the marker is ignored in a home that has a database.
import { rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isIoError } from '../../storage/errors.ts'
import { exists, replaceFileSync, syncDirectory } from '../../storage/whole-file.ts'
import { HomeError } from '../home-error.ts'
import { homePaths } from '../home-paths.ts'

export function isHalfRestored(home: string): boolean {
  const { restoring, database } = homePaths(home)
  return unlessForbidden(() => exists(restoring) && !exists(join(database, 'CURRENT')))
}

/** Runs a check for a marker file, and returns false if this user may not enter the home. A command that only looks
 *  there for the node's address must not fail for that reason. */
export function unlessForbidden(isMarked: () => boolean): boolean {
  try {
    return isMarked()
  } catch (error) {
    if (isIoError(error)) throw error
    return false
  }
}

/** @throws HomeError */
export function refuseHalfRestored(home: string): void {
  if (isHalfRestored(home))
    throw new HomeError(
      'contradiction',
      `${home}: its restore is unfinished; wait for it, or repeat it if it was interrupted`,
    )
}

/** Writes the marker, which is durable when this returns.
 *  @returns a function to call if the restore fails before it has changed anything. It removes the marker, unless an
 *  earlier restore had left it. */
export function beginRestore(home: string): () => Promise<void> {
  const { restoring } = homePaths(home)
  if (exists(restoring)) return async () => {}
  replaceFileSync(restoring, '')
  return () => endRestore(home)
}

/** Removes the marker, if there is one. */
export async function endRestore(home: string): Promise<void> {
  const { restoring } = homePaths(home)
  if (!exists(restoring)) return
  rmSync(restoring, { force: true })
  await syncDirectory(dirname(restoring))
}
