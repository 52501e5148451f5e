// Moves a stopped node's home (`diseq move`). The signing record and the keys move together, so the validator can sign
// immediately at the new location and can never double-sign from the old one.
import { readdirSync, readlinkSync, realpathSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { dirname, isAbsolute, join, resolve, sep } from 'node:path'
import { LevelStore, lockRecord, StorageError } from '../storage/index.ts'
import { exists, makeFolderSync, replaceFileSync } from '../storage/whole-file.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { claimDirectory, inaccessibleParentOf, give, otherOwnerOf } from './owner.ts'
import { canReplacePath } from './root-paths.ts'
import { withTasks } from './owner-process.ts'
import { readTextFile } from './text.ts'

/** The steps of a move. Root runs each as the home's owner if that user could redirect its paths with a symlink. */
export const tasks = {
  requireUnused,
  makeLinksAbsolute,
  rename,
  makeParent: (path: string) => makeFolderSync(dirname(path)),
  removeNote: (home: string) => rmSync(homePaths(home).movedTo, { force: true }),
  leaveNote(home: string, target: string): void {
    makeFolderSync(home, 0o700)
    replaceFileSync(homePaths(home).movedTo, `this home was moved to ${target}\n`)
  },
}

/** @returns the database's directory if it is symlinked elsewhere and was not moved.
 *  @throws HomeError; StorageError `home-locked` while a node or a signer is using the home. */
export async function moveHome(from: string, to: string): Promise<{ readonly databaseAt?: string }> {
  requireHome(from)
  const paths = homePaths(from)
  // Resolve symlinks: moving just the link would leave the home in place, or lose it.
  const [source, target] = [realpathSync(from), resolve(to)]
  if (target === source || target.startsWith(source + sep))
    throw new HomeError(
      'contradiction',
      `${to}: the destination is inside ${from}; choose a directory outside it`,
    )
  if (exists(target) && readdirSync(target).some((name) => join(target, name) !== homePaths(target).movedTo))
    throw new HomeError('exists', `${to}: the directory is not empty; choose another one`)
  const owner = otherOwnerOf(from)
  if (owner !== undefined) claimDirectory(target, owner)
  const canRedirect = (path: string) => owner !== undefined && canReplacePath(path, owner)
  const isUnreachable = owner !== undefined && inaccessibleParentOf(source, owner) !== undefined
  await withTasks({ owner, tasks, url: import.meta.url, cwd: source }, async (runTask) => {
    // The child process starts with the home as its working directory, and uses a relative path if its user cannot
    // enter a directory above the home.
    const inside = isUnreachable ? '.' : source
    await runTask('requireUnused', inside)
    await runTask('makeLinksAbsolute', inside, source)
    if (canRedirect(dirname(target))) await runTask('makeParent', target)
    else tasks.makeParent(target)
    // Remove a MOVED note left by an earlier move, because a rename can replace only an empty directory.
    if (canRedirect(target)) await runTask('removeNote', target)
    else tasks.removeNote(target)
    // A rename follows symlinks in the parent directories of its paths, but not in their last components. So root may
    // do it unless the owner can redirect one of the parents, or a symlink that led to the source.
    const mayBeRedirected = canRedirect(from) && source !== resolve(from)
    if (mayBeRedirected || canRedirect(dirname(target)) || (!isUnreachable && canRedirect(dirname(source))))
      await runTask('rename', source, target, to)
    else rename(source, target, to)
    if (!isUnreachable && canRedirect(source)) return runTask('leaveNote', source, target)
    tasks.leaveNote(source, target)
    for (const path of [homePaths(source).movedTo, source]) give(path, owner)
  })
  return paths.database === join(from, 'database') ? {} : { databaseAt: paths.database }
}

/** @param name of the destination, for errors. @throws HomeError */
function rename(source: string, target: string, name: string): void {
  try {
    renameSync(source, target)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const reason =
      code === 'EXDEV'
        ? 'the destination is on another file system; move the home to a sibling directory, then copy that'
        : message
    throw new HomeError('wrong-config', `${name}: ${reason}`, { cause: error })
  }
}

/** Makes relative symlinks that leave the home absolute. Otherwise the moved node would start without its database or
 *  signing record. @param real the home's real path. */
function makeLinksAbsolute(home: string, real: string): void {
  for (const entry of readdirSync(home, { withFileTypes: true })) {
    const path = join(home, entry.name)
    const target = entry.isSymbolicLink() ? readlinkSync(path) : path
    const resolved = resolve(real, target)
    if (isAbsolute(target) || resolved.startsWith(real + sep)) continue
    const draft = `${path}.moving`
    rmSync(draft, { force: true })
    symlinkSync(resolved, draft)
    renameSync(draft, path)
  }
}

function requireHome(home: string): void {
  const { genesis, keys, movedTo } = homePaths(home)
  if (exists(genesis) || exists(keys)) return
  const reason = exists(movedTo) ? readTextFile(movedTo).trim() : "not a node's home"
  throw new HomeError('missing', `${home}: ${reason}`)
}

async function requireUnused(home: string): Promise<void> {
  const { database, signingRecord } = homePaths(home)
  if (exists(database)) {
    const level = await LevelStore.open(database).catch((error: unknown) => {
      if (error instanceof StorageError && error.code !== 'home-locked') return undefined
      throw error
    })
    await level?.close()
  }
  // Check the lock even without a signing record, because a running signer that has signed nothing yet has only the
  // lock.
  if (!exists(signingRecord) && !exists(`${signingRecord}.lock`)) return
  const unlock = await lockRecord(signingRecord)
  await unlock()
}
