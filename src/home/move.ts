// Moves a stopped node's home (`diseq move`). The signing record and the keys move together, so the validator can sign
// immediately at the new location and can never double-sign from the old one.
import { closeSync, readdirSync, readlinkSync, realpathSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, resolve, sep } from 'node:path'
import { asOwner, withRightsFor } from '../storage/identity.ts'
import { LevelStore, lockRecord, StorageError } from '../storage/index.ts'
import { exists, makeFolderSync, replaceFileSync } from '../storage/whole-file.ts'
import { give, nextOwnerOf } from './backup/owner.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { canRedirect, pinDirectory } from './root-access.ts'
import { inDirectory } from './root-directories.ts'
import { readTextFile } from './text.ts'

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
  await asOwner(from, requireUnused)
  const owner = nextOwnerOf(from, undefined)
  withRightsFor(source, (own) => anchorLinks(own, source))
  inParentOf(target, (newPath) => {
    // The rename replaces only an empty directory.
    if (exists(newPath)) inParentOf(homePaths(target).movedTo, (note) => rmSync(note, { force: true }))
    inParentOf(source, (oldPath) => rename(oldPath, newPath, to))
  })
  await inDirectory(source, async (path) => {
    makeFolderSync(path, 0o700)
    replaceFileSync(homePaths(path).movedTo, `this home was moved to ${target}\n`)
    for (const each of [homePaths(path).movedTo, `${path}/.`]) give(each, owner)
  })
  return paths.database === join(from, 'database') ? {} : { databaseAt: paths.database }
}

/** Creates a path's directory. @param action gets a form of the path that the home's owner cannot redirect. */
function inParentOf(path: string, action: (path: string) => void): void {
  if (!canRedirect(dirname(path))) {
    makeFolderSync(dirname(path))
    action(path)
    return
  }
  const parent = pinDirectory(dirname(path), 0o777)
  if (parent === undefined)
    throw new HomeError(
      'wrong-config',
      `${path}: the path has a symlink that root has not made; name the real path`,
    )
  try {
    action(join(parent.alias, basename(path)))
  } finally {
    closeSync(parent.descriptor)
  }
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
function anchorLinks(home: string, real: string): void {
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
  // A signer that has signed nothing yet has only the lock.
  if (!exists(signingRecord) && !exists(`${signingRecord}.lock`)) return
  const unlock = await lockRecord(signingRecord)
  await unlock()
}
