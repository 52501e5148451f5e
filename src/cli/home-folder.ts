// Checks that a directory is a node's home, and otherwise suggests the home that was probably meant.
import { existsSync, readdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isBackup } from '../home/backup/contents.ts'
import { homePaths } from '../home/home.ts'
import { isThere, readTextFile } from '../home/text.ts'
import { UsageError } from './errors.ts'
import { shellWord } from './format.ts'

/** A signer would sign there without its record, and opening the database makes a backup unfit to restore.
 *  @throws UsageError */
export function refuseBackup(home: string): void {
  if (isBackup(home))
    throw new UsageError(
      `${home}: a backup, not a node's home; run "diseq restore ${shellWord(home)} --home DIR"`,
    )
}

/** @param remedy appended to the error if there is no home to suggest. @throws UsageError */
export function requireHome(home: string, remedy = ''): void {
  if (isHome(home, isThere)) return
  const meant = intendedHome(home)
  const { movedTo } = homePaths(home)
  if (isThere(movedTo)) throw new UsageError(`${home}: not a node's home; ${readTextFile(movedTo).trim()}`)
  const hint = meant === undefined ? remedy : `; did you mean --home ${shellWord(meant)}?`
  throw new UsageError(`${home}: not a node's home${hint}`)
}

/** The home that contains this file, or the first home inside this directory. */
function intendedHome(path: string): string | undefined {
  const there = statSync(path, { throwIfNoEntry: false })
  if (there === undefined) return undefined
  if (!there.isDirectory()) return [dirname(path)].find((folder) => isHome(folder))
  return readdirSync(path)
    .sort()
    .map((name) => join(path, name))
    .find((folder) => isHome(folder))
}

/** A genesis file is not enough: many directories have one, such as the one where a home is about to be created. */
export function isHome(path: string, has: (path: string) => boolean = existsSync): boolean {
  const { genesis, keys, config, database } = homePaths(path)
  return has(genesis) && [keys, config, database].some((each) => has(each))
}
