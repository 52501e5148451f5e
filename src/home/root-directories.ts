// Lets root work in a directory of its own that lies in one of the home's owner, such as a backup beside the database.
// The owner can rename that directory at any moment, so root opens it once, and then uses only the descriptor.
import {
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmdirSync,
} from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import {
  asOwner,
  currentRestriction,
  type Pin,
  pin,
  restrict,
  withoutAliases,
  withRightsFor,
} from '../storage/identity.ts'
import { removeTree } from '../storage/index.ts'
import { behindLinks, exists, makeFolderSync } from '../storage/whole-file.ts'
import { homePaths } from './home-paths.ts'
import { canRedirect, isRootsLink, quietly, withRightsForOutput } from './root-access.ts'

/** Runs work in a directory that root has named. If the directory holds files of the home's owner, or one of the owner's
 *  symlinks leads to it, the work runs as the owner. Otherwise it runs as root, and the owner cannot interfere.
 *  @param work gets the path to use. The directory may be missing. */
export async function inDirectory<T>(path: string, work: (path: string) => Promise<T>): Promise<T> {
  const restriction = currentRestriction()
  if (restriction === undefined) return work(path)
  const asRoot = (own: string) => {
    const release = restrict({ ...restriction, rootPaths: [...restriction.rootPaths, own, resolve(own)] })
    return work(own).finally(release)
  }
  if (!canRedirect(path)) return asRoot(path)
  const opened = pinDirectory(path, 0o700)
  if (opened === undefined) return asOwner(path, work)
  const { descriptor, alias } = opened
  const { uid, gid, mode } = fstatSync(descriptor)
  const isOwners = (name: string) => lstatSync(join(alias, name)).uid === restriction.owner.uid
  const holdsOwnersFiles = () => readdirSync(alias).some(isOwners)
  // The owner's directory is root's until the work is done, so that no symlink can appear in it.
  const isBorrowed = uid === restriction.owner.uid && !holdsOwnersFiles()
  try {
    // A mounted share may refuse or ignore the change.
    if (isBorrowed) quietly(() => setOwner(descriptor, 0, gid, 0o700))
    const isRoots = fstatSync(descriptor).uid === 0
    if (uid !== restriction.owner.uid || (isRoots && !holdsOwnersFiles())) return await asRoot(alias)
  } catch (error) {
    // Once the descriptor is closed, its alias may name another directory.
    const failure = error as NodeJS.ErrnoException
    failure.message = withoutAliases(failure.message)
    if (failure.path !== undefined) failure.path = withoutAliases(failure.path)
    throw failure
  } finally {
    if (isBorrowed) quietly(() => setOwner(descriptor, uid, gid, mode))
    closeSync(descriptor)
  }
  return asOwner(path, work)
}

function setOwner(descriptor: number, uid: number, gid: number, mode: number): void {
  fchownSync(descriptor, uid, gid)
  fchmodSync(descriptor, mode & 0o7777)
}

/** Opens a directory step by step, and creates what is missing. Undefined if the path has a symlink that root has not
 *  made. The caller closes the descriptor. @throws the system error. */
export function pinDirectory(given: string, mode: number): Pin | undefined {
  const path = resolve(given)
  if (!canRedirect(path)) {
    makeFolderSync(path, mode)
    return pin(path, path)
  }
  const parent = pinDirectory(dirname(path), mode)
  if (parent === undefined) return undefined
  try {
    const entry = join(parent.alias, basename(path))
    const stats = lstatSync(entry, { throwIfNoEntry: false })
    if (stats === undefined) mkdirSync(entry, { mode })
    if (stats?.isSymbolicLink() !== true) return pin(entry, path, constants.O_NOFOLLOW)
    const target = behindLinks(entry)
    return isRootsLink(entry, target) && exists(entry) ? pinDirectory(target, mode) : undefined
  } finally {
    closeSync(parent.descriptor)
  }
}

/** A directory beside a home's database, on its disk, that root fills. */
export class Draft {
  readonly #path: string
  readonly #database: string
  /** Root itself creates and renames the draft only where a symlink of its own has put the database. */
  readonly #withRights: typeof withRightsFor

  constructor(home: string, suffix: string) {
    const { database } = homePaths(home)
    this.#database = join(
      quietly(() => realpathSync(dirname(database))) ?? dirname(database),
      basename(database),
    )
    this.#path = this.#database + suffix
    const isRoots = isRootsLink(join(home, 'database'), database)
    this.#withRights = isRoots ? withRightsForOutput : withRightsFor
  }

  /** Replaces what a killed command has left. @param work gets the path of the empty directory. */
  async fill<T>(work: (path: string) => Promise<T>): Promise<T> {
    await this.remove()
    this.#withRights(this.#path, (path) => mkdirSync(path, { mode: 0o700 }))
    return inDirectory(this.#path, (path) =>
      work(path).catch((error: unknown) => {
        clear(path)
        throw error
      }),
    )
  }

  /** Makes it the database. @returns the database's parent directory. */
  renameToDatabase(): string {
    this.#withRights(this.#path, (path) => renameSync(path, join(dirname(path), basename(this.#database))))
    return dirname(this.#database)
  }

  async remove(): Promise<void> {
    if (lstatSync(this.#path, { throwIfNoEntry: false })?.isDirectory() && canRedirect(dirname(this.#path))) {
      await inDirectory(this.#path, async (path) => clear(path))
      // The owner can remove an empty directory of root's, but cannot list it.
      quietly(() => this.#withRights(this.#path, rmdirSync))
    }
    this.#withRights(this.#path, removeTree)
  }
}

function clear(directory: string): void {
  for (const name of readdirSync(directory)) removeTree(join(directory, name))
}
