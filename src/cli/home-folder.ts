// Checks that a directory is a node's home, and otherwise suggests the home that was probably meant.
import { existsSync, readdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { ClientError } from '../client/index.ts'
import { isBackup } from '../state/home/backup/contents.ts'
import { homePaths } from '../state/home/home.ts'
import { quietly } from '../util/quietly.ts'
import { isThere, readTextFile } from '../state/home/text.ts'
import { folder } from './command.ts'
import { UsageError } from './errors.ts'
import { shellWord } from './format.ts'
import type { Terminal } from './terminal.ts'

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

/** If DISEQ_HOME is mistyped, a command finds neither its node nor that node's token. @returns a clause for its error. */
export function homeVariableHint(error: unknown, { DISEQ_HOME }: Terminal['env']): string {
  const isLost = error instanceof ClientError && (error.status === 401 || error.code === 'unreachable')
  // Every login shell of a server has the variable, but only root and the node's user can look inside the home.
  const isWrong = isLost && DISEQ_HOME && quietly(() => isHome(folder(DISEQ_HOME), isThere)) === false
  return isWrong ? `; note that DISEQ_HOME names ${DISEQ_HOME}, which is not a node's home` : ''
}

/** The home that contains this file, or the first home inside this directory. */
function intendedHome(path: string): string | undefined {
  const there = statSync(path, { throwIfNoEntry: false })
  if (there === undefined) return undefined
  if (!there.isDirectory()) return [dirname(path)].find((each) => isHome(each))
  return readdirSync(path)
    .sort()
    .map((name) => join(path, name))
    .find((each) => isHome(each))
}

/** A genesis file is not enough: many directories have one, such as the one where a home is about to be created. */
export function isHome(path: string, has: (path: string) => boolean = existsSync): boolean {
  const { genesis, keys, config, database } = homePaths(path)
  return has(genesis) && [keys, config, database].some((each) => has(each))
}
