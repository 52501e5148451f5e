// Moves a stopped node's home (`diseq move`). The signing record and the keys move together, so the validator can sign
// immediately at the new location and can never double-sign from the old one.
import { mkdirSync, readdirSync, readlinkSync, realpathSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { dirname, isAbsolute, join, resolve, sep } from 'node:path'
import { LevelStore, lockRecord, StorageError } from '../storage/index.ts'
import { exists, makeFolderSync, replaceFileSync } from '../storage/whole-file.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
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
  await requireUnused(from)
  makeFolderSync(dirname(target))
  // The rename replaces only an empty directory.
  rmSync(homePaths(target).movedTo, { force: true })
  anchorLinks(source)
  try {
    renameSync(source, target)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const reason =
      code === 'EXDEV'
        ? 'the destination is on another file system; move the home to a sibling directory, then copy that'
        : message
    throw new HomeError('wrong-config', `${to}: ${reason}`, { cause: error })
  }
  mkdirSync(source, { mode: 0o700 })
  replaceFileSync(homePaths(source).movedTo, `this home was moved to ${target}\n`)
  return paths.database === join(from, 'database') ? {} : { databaseAt: paths.database }
}

/** Makes relative symlinks that leave the home absolute. Otherwise the moved node would start without its database or
 *  signing record. */
function anchorLinks(home: string): void {
  for (const entry of readdirSync(home, { withFileTypes: true })) {
    const path = join(home, entry.name)
    const target = entry.isSymbolicLink() ? readlinkSync(path) : path
    const resolved = resolve(home, target)
    if (isAbsolute(target) || resolved.startsWith(home + sep)) continue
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
