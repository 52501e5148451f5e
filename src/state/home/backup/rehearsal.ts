// Marks a home that was restored only to test a backup (a rehearsal), while the original node keeps running. It has
// that node's keys, so it must never start, or the validator would double-sign. Read-only commands such as
// `diseq check` still work on it.
import { replaceFileSync } from '../../storage/whole-file.ts'
import { HomeError } from '../home-error.ts'
import { homePaths } from '../home-paths.ts'
import { isThere } from '../text.ts'
import { unlessForbidden } from './unfinished-restore.ts'

/** Writes the marker, which is durable when this returns. Call it before the home gets its keys, so that a crash
 *  cannot leave an unmarked home that could sign. */
export function markRehearsal(home: string): void {
  replaceFileSync(homePaths(home).rehearsal, '')
}

export function isRehearsal(home: string): boolean {
  return unlessForbidden(() => isThere(homePaths(home).rehearsal))
}

/** @throws HomeError */
export function refuseRehearsal(home: string): void {
  if (isRehearsal(home))
    throw new HomeError(
      'contradiction',
      `${home}: this home was restored as a rehearsal, and would double-sign beside the original; to replace the original, first stop it for good, and then delete ${homePaths(home).rehearsal}`,
    )
}
