// Replaces the backup in a directory. The new backup is built as a draft in a subdirectory, so the old one stays intact
// until a few renames swap them. The directory itself is never renamed, because it may be a mount point.
import { lstatSync, mkdirSync, readdirSync, realpathSync, renameSync, rmdirSync } from 'node:fs'
import { join, resolve, sep } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { lockRecord, removeTree } from '../../storage/index.ts'
import { exists, makeFolderSync, replaceFileSync, syncDirectory } from '../../storage/whole-file.ts'
import { errorCode } from '../../../util/errors.ts'
import { HomeError } from '../home-error.ts'
import { homePaths } from '../home-paths.ts'
import { type Contents, contentsIn, contentsName, contentsText, fileNames } from './contents.ts'

/** The work directory inside the destination. It exists while a backup runs, and remains if one was killed. */
export const workName = '.unfinished'
const entryOf = (name: string) => name.replace(/\/.*/, '')
const entryNames = [...new Set(fileNames.map(entryOf)), 'database']

/** Refuses a destination inside the home's database or keys directory. Call it before creating the destination.
 *  @throws HomeError */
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

/** Builds a new backup and swaps it in. After a failure, the earlier backup remains and the draft is deleted, because
 *  the draft may have filled a disk that the node needs.
 *  @param write fills the draft directory, which is empty except for any database files left by a killed run. */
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
    await swap(directory, contents)
    return contents
  } finally {
    await cleanUp(directory, unlock)
  }
}

/** Completes the swap of the old and new backups, if a crash has interrupted it. Call before reading a backup.
 *  @throws HomeError */
export async function finishSwap(directory: string): Promise<void> {
  const { work, draft } = workPaths(directory)
  if (!isSwapping(directory)) return
  // Root must not finish another user's backup. That user could redirect the lock and the renames with symlinks, and
  // could have written any owner into the manifest.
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
    if (contents !== undefined) await swap(directory, contents)
  } finally {
    await cleanUp(directory, unlock)
  }
}

/** Whether a swap has begun and not finished: the old manifest is gone, and the new one is still in the draft. */
function isSwapping(directory: string): boolean {
  return !exists(join(directory, contentsName)) && exists(join(workPaths(directory).draft, contentsName))
}

/** Releases the lock, and removes the work directory unless `finishSwap` needs it. What cannot be removed is left
 *  to the next run, so that it neither fails a complete backup nor hides the cause of a failed one. */
async function cleanUp(directory: string, unlock: () => Promise<void>): Promise<void> {
  const { work, draft, old } = workPaths(directory)
  const released = join(work, 'released')
  const isCleared = attempt(() => {
    if (isSwapping(directory)) return
    for (const path of [old, draft, released]) removeTree(path)
    // The lock is renamed now, and deleted after its release. A network file system cannot remove a directory with an
    // open file, and deleting it later under its own name could delete a lock that another run has taken by then.
    renameSync(`${draft}.lock`, released)
  })
  await unlock()
  // Retry, because FUSE file systems remove the lock's file only a moment after it is closed.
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

/** Swaps the complete draft into place. If it is interrupted before its last rename, it can safely be run again. */
async function swap(directory: string, { files, database }: Contents): Promise<void> {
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
      // Creating the lock may have failed on a full disk, so remove what was created.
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
