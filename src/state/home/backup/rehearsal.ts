// Marks a home that was restored as a rehearsal, beside a running service. It has a live node's keys, so it must never sign.
// Commands that only read it, such as `diseq check`, are what the rehearsal is for.
import { replaceFileSync } from '../../storage/whole-file.ts'
import { HomeError } from '../home-error.ts'
import { homePaths } from '../home-paths.ts'
import { isThere } from '../text.ts'
import { unlessForbidden } from './unfinished-restore.ts'

/** Durable when it returns. Call it before the home gets its keys. */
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
