// Replaces the backup in a directory. The new one is built in a subdirectory, so the old one stays whole until a few
// renames exchange them. The directory itself may be a mount point, and is never renamed.
import { lstatSync, mkdirSync, readdirSync, realpathSync, renameSync, rmdirSync } from 'node:fs'
import { join, resolve, sep } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { lockRecord, removeTree } from '../../storage/index.ts'
import { exists, makeFolderSync, replaceFileSync, syncDirectory } from '../../storage/whole-file.ts'
import { errorCode } from '../../../util/errors.ts'
import { HomeError } from '../home-error.ts'
import { homePaths } from '../home-paths.ts'
import { type Contents, contentsIn, contentsName, contentsText, fileNames } from './contents.ts'

/** Exists while a backup runs, and after one was killed. */
export const workName = '.unfinished'
const entryOf = (name: string) => name.replace(/\/.*/, '')
const entryNames = [...new Set(fileNames.map(entryOf)), 'database']

/** Call before the directory is created. @throws HomeError */
export function requireOutsideStores(directory: string, home: string): void {
  const { database, keys } = homePaths(home)
  for (const part of [database, join(home, 'database'), keys])
    if ((resolve(directory) + sep).startsWith(resolve(part) + sep))
      throw new HomeError('exists', `${directory}: it is inside ${part}; choose another directory`)
}

/** Refuses a directory in which a backup would replace anything but an earlier one of the same kind. @throws HomeError */
export function requireReplaceable(
  directory: string,
  home: string,
  next: Pick<Contents, 'genesis' | 'source'>,
): void {
  const refusal = (reason: string) =>
    new HomeError('exists', `${directory}: ${reason}; choose another directory`)
  if (!exists(directory)) return
  if (realpathSync(directory) === realpathSync(home)) throw refusal('it is the home itself')
  const names = readdirSync(directory).filter((name) => name !== 'lost+found')
  const last = contentsIn(directory)
  if (last === undefined) {
    if (names.length > 0 && !names.includes(workName)) throw refusal('it is neither empty nor a backup')
    return
  }
  if (last.genesis !== next.genesis) throw refusal('it holds a backup of another chain')
  // The operator may have moved the home to another disk since, and left a symlink.
  const lastHome =
    last.source && (exists(last.source.home) ? realpathSync(last.source.home) : last.source.home)
  if (lastHome === next.source?.home) return
  throw refusal(
    last.source
      ? `it holds the keys of ${last.source.home}`
      : 'it holds a backup without keys, which may be shared',
  )
}

/** A failure leaves the earlier backup, and nothing of the new one: it may have filled a disk that the node needs.
 *  @param write fills a directory, which is empty except for the database of a run that was killed. */
export async function replaceBackup(
  directory: string,
  write: (draft: string) => Promise<Contents>,
): Promise<Contents> {
  const { work, draft, old } = workPaths(directory)
  makeFolderSync(work, 0o700)
  const unlock = await lock(directory)
  try {
    removeTree(old)
    makeFolderSync(draft, 0o700)
    for (const name of readdirSync(draft)) if (name !== 'database') removeTree(join(draft, name))
    const contents = await write(draft)
    if (contents.database === undefined) removeTree(join(draft, 'database'))
    replaceFileSync(join(draft, contentsName), contentsText(contents), { mode: 0o600 })
    await exchange(directory, contents)
    return contents
  } finally {
    await cleanUp(directory, unlock)
  }
}

/** Call before reading a backup. Completes the renames, if a crash has interrupted them. @throws HomeError */
export async function finishExchange(directory: string): Promise<void> {
  const { work, draft } = workPaths(directory)
  if (!isExchanging(directory)) return
  // That user chooses where the lock and the renames lead, and whom the manifest names as the owner.
  const { uid } = lstatSync(work)
  if (process.geteuid?.() === 0 && uid !== 0)
    throw new HomeError(
      'contradiction',
      `${directory}: it holds an interrupted backup of the user ${uid}; run the command as that user, or give the directory to root`,
    )
  // A symlink in somebody else's backup must not move files that are outside it.
  if (realpathSync(draft) !== workPaths(realpathSync(directory)).draft) return
  const unlock = await lock(directory)
  try {
    const contents = contentsIn(draft)
    if (contents !== undefined) await exchange(directory, contents)
  } finally {
    await cleanUp(directory, unlock)
  }
}

/** Whether the draft is complete, and is the only backup. */
function isExchanging(directory: string): boolean {
  return !exists(join(directory, contentsName)) && exists(join(workPaths(directory).draft, contentsName))
}

/** Releases the lock, and removes the work directory unless `finishExchange` needs it. What cannot be removed is left
 *  to the next run, so that it neither fails a complete backup nor hides the cause of a failed one. */
async function cleanUp(directory: string, unlock: () => Promise<void>): Promise<void> {
  const { work, draft, old } = workPaths(directory)
  const released = join(work, 'released')
  const isCleared = attempt(() => {
    if (isExchanging(directory)) return
    for (const path of [old, draft, released]) removeTree(path)
    // A network file system cannot remove the directory of an open file, and once it is closed another run may hold it.
    renameSync(`${draft}.lock`, released)
  })
  await unlock()
  // FUSE deletes such a file a moment after it is closed.
  for (let tries = 0; isCleared && tries < 10 && !attempt(() => removeTree(released)); tries += 1)
    await pause(100)
  attempt(() => rmdirSync(work))
}

function attempt(action: () => void): boolean {
  try {
    action()
    return true
  } catch {
    return false
  }
}

/** Puts the complete draft in place. It can be repeated until its last rename. */
async function exchange(directory: string, { files, database }: Contents): Promise<void> {
  const { draft, old } = workPaths(directory)
  const wanted = [...Object.keys(files).map(entryOf), ...(database ? ['database'] : [])]
  const outdated = entryNames.filter((name) => !wanted.includes(name) || exists(join(draft, name)))
  removeTree(old)
  mkdirSync(old)
  move([contentsName, ...outdated], directory, old)
  move([...entryNames, contentsName], draft, directory)
  await syncDirectory(directory)
}

function workPaths(directory: string): Record<'work' | 'draft' | 'old', string> {
  const work = join(directory, workName)
  return { work, draft: join(work, 'new'), old: join(work, 'old') }
}

function lock(directory: string): Promise<() => Promise<void>> {
  const { work, draft } = workPaths(directory)
  return lockRecord(draft).catch((error: unknown) => {
    if (errorCode(error) !== 'home-locked') {
      // Even the lock may not fit.
      attempt(() => removeTree(`${draft}.lock`))
      attempt(() => rmdirSync(work))
      throw error
    }
    throw new HomeError(
      'exists',
      `${directory}: another "diseq backup" is writing to it; wait until it is done`,
    )
  })
}

function move(names: readonly string[], from: string, to: string): void {
  for (const name of names) if (exists(join(from, name))) renameSync(join(from, name), join(to, name))
}
