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
  mkdtempSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmdirSync,
  rmSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import {
  as,
  asIdentity,
  asOwner,
  currentIdentity,
  currentRestriction,
  type Identity,
  type Pin,
  pin,
  restrict,
  withoutAliases,
  withRightsFor,
} from '../storage/identity.ts'
import { removeTree } from '../storage/index.ts'
import { errorCode } from '../util/errors.ts'
import { contentsName } from './backup/contents.ts'
import { workName } from './backup/destination.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { canRedirect, isRootsLink, isRootsStore, pinDirectory, quietly } from './root-access.ts'

/** Runs work in a directory that root has named. If the directory holds files of the home's owner, or one of the owner's
 *  symlinks leads to it, the work runs as the owner. Otherwise it runs as root, and the owner cannot interfere.
 *  @param work gets the path to use. The directory may be missing. */
export async function inDirectory<T>(path: string, work: (path: string) => Promise<T>): Promise<T> {
  const restriction = currentRestriction()
  if (restriction === undefined) return work(path)
  const workAsRoot = (own: string) => {
    const release = restrict({ ...restriction, rootPaths: [...restriction.rootPaths, own, resolve(own)] })
    return work(own).finally(release)
  }
  if (!canRedirect(path)) return workAsRoot(path)
  const opened = pinDirectory(path, 0o700)
  if (opened === undefined) return asOwner(path, work)
  const { descriptor, alias } = opened
  const { uid, gid, mode } = fstatSync(descriptor)
  const isOwners = (name: string) => lstatSync(join(alias, name)).uid === restriction.owner.uid
  const holdsOwnersFiles = () => readdirSync(alias).some(isOwners)
  // The owner's directory is root's until the work is done, so that no symlink can appear in it.
  const isBorrowed = uid === restriction.owner.uid && !holdsOwnersFiles()
  // Any other directory in which the owner can write is closed for that time, unless it has another use, as /tmp has.
  const isShared = uid !== restriction.owner.uid && canRedirect(alias)
  const isClosed = isShared && isForBackups(alias) && !holdsOwnersFiles()
  try {
    // A mounted share may refuse or ignore the change.
    if (isClosed) quietly(() => fchmodSync(descriptor, mode & 0o7755))
    if (isBorrowed) quietly(() => setOwner(descriptor, 0, gid, 0o700))
    const isOpen = isShared || uid === restriction.owner.uid
    if (!isOpen || (!canRedirect(alias) && !holdsOwnersFiles())) return await workAsRoot(alias)
  } catch (error) {
    // Once the descriptor is closed, its alias may name another directory.
    const failure = error as NodeJS.ErrnoException
    failure.message = withoutAliases(failure.message)
    if (failure.path !== undefined) failure.path = withoutAliases(failure.path)
    throw failure
  } finally {
    if (isBorrowed) quietly(() => setOwner(descriptor, uid, gid, mode))
    if (isClosed) quietly(() => fchmodSync(descriptor, mode & 0o7777))
    closeSync(descriptor)
  }
  return asOwner(path, work)
}

/** Whether a directory is empty, or holds a backup or an unfinished one. */
function isForBackups(directory: string): boolean {
  const names = readdirSync(directory).filter((name) => name !== 'lost+found')
  return names.length === 0 || names.includes(contentsName) || names.includes(workName)
}

function setOwner(descriptor: number, uid: number, gid: number, mode: number): void {
  fchownSync(descriptor, uid, gid)
  fchmodSync(descriptor, mode & 0o7777)
}

/** A temporary directory beside a home's database. It is on the same disk, so a rename can make it the database. */
export class StagingDirectory {
  readonly path: string
  readonly #link: string
  readonly #database: string
  /** Whether root itself creates, renames and removes the directory, because the owner cannot write beside the database. */
  readonly #isRoots: boolean

  constructor(home: string, suffix: string) {
    const { database } = homePaths(home)
    this.#link = join(home, 'database')
    this.#database = join(
      quietly(() => realpathSync(dirname(database))) ?? dirname(database),
      basename(database),
    )
    this.path = this.#database + suffix
    const owner = currentRestriction()?.owner
    const isChosen = isRootsLink(this.#link, database) || (owner && isRootsStore(this.#link, database, owner))
    this.#isRoots = isChosen === true && !canRedirect(dirname(database))
  }

  /** Replaces what a killed command has left. @param work gets the path of the empty directory. */
  async fill<T>(work: (path: string) => Promise<T>): Promise<T> {
    await this.remove()
    this.#create()
    return inDirectory(this.path, (path) =>
      work(path).catch((error: unknown) => {
        clear(path)
        throw error
      }),
    )
  }

  /** Runs work as the owner, who keeps what an interrupted command has left here.
   *  @param work gets the directory if root has to create it for the owner. Root removes it if the work leaves it empty. */
  static async lend<T>(home: string, suffix: string, work: (lent?: string) => Promise<T>): Promise<T> {
    const restriction = currentRestriction()
    if (restriction === undefined) return work()
    const staging = asRoot(() => new StagingDirectory(home, suffix))
    const lent = await asIdentity(restriction.root, async () => {
      if (quietly(() => lstatSync(staging.path).uid) !== restriction.owner.uid) {
        await staging.remove()
        staging.#create()
      }
      return staging.#isRoots ? giveDirectory(staging.path, restriction.owner) : undefined
    })
    if (lent === undefined) return work()
    return work(lent.alias).finally(() => {
      closeSync(lent.descriptor)
      quietly(() => staging.#inParent(rmdirSync))
    })
  }

  /** Makes it the database. @returns the database's parent directory. */
  renameToDatabase(): string {
    this.#inParent((path) => renameSync(path, join(dirname(path), basename(this.#database))))
    return dirname(this.#database)
  }

  async remove(): Promise<void> {
    const isDirectory = lstatSync(this.path, { throwIfNoEntry: false })?.isDirectory()
    if (isDirectory && (this.#isRoots || canRedirect(dirname(this.path)))) {
      await inDirectory(this.path, async (path) => clear(path))
      // Root must not descend into a directory that the owner may have filled again.
      if (this.#isRoots) return this.#inParent(rmdirSync)
      // The owner can remove an empty directory of root's, but cannot list it.
      quietly(() => this.#inParent(rmdirSync))
    }
    this.#inParent(removeTree)
  }

  #create(): void {
    try {
      this.#inParent((path) => mkdirSync(path, { mode: 0o700 }))
    } catch (cause) {
      if (
        errorCode(cause) !== 'EACCES' ||
        currentRestriction() === undefined ||
        canRedirect(dirname(this.path))
      )
        throw cause
      throw new HomeError(
        'wrong-config',
        `${this.path}: root creates nothing where a symlink of the home's owner leads; if that is the right place, run "chown -h root" on ${this.#link}, or let the owner write in ${dirname(this.path)}`,
        { cause },
      )
    }
  }

  #inParent(access: (path: string) => void): void {
    if (this.#isRoots) asRoot(() => access(this.path))
    else withRightsFor(this.path, access)
  }
}

/** Creates a directory in TMPDIR for the current identity, even where only root may enter TMPDIR. */
export function makeTemporaryDirectory(prefix: string): { path: string; parent: string; remove(): void } {
  // Node.js ignores TMPDIR while the real and the effective user differ.
  const parent = asRoot(tmpdir)
  const owner = currentRestriction()?.owner
  if (owner === undefined || canRedirect(parent)) {
    const path = mkdtempSync(join(parent, prefix))
    return { path, parent, remove: () => rmSync(path, { recursive: true, force: true, maxRetries: 3 }) }
  }
  const path = asRoot(() => mkdtempSync(join(parent, prefix)))
  const { alias, descriptor } = asRoot(() => giveDirectory(path, owner))
  const remove = () => {
    as(owner, () => clear(alias))
    closeSync(descriptor)
    asRoot(() => rmdirSync(path))
  }
  return { path: alias, parent, remove }
}

/** @returns a pin, by which the owner reaches the directory without rights to its parent. */
function giveDirectory(path: string, { uid, gid }: Identity): Pin {
  const opened = pin(path, path, constants.O_NOFOLLOW)
  fchownSync(opened.descriptor, uid, gid)
  return opened
}

function asRoot<T>(action: () => T): T {
  return as(currentRestriction()?.root ?? currentIdentity(), action)
}

function clear(directory: string): void {
  for (const name of readdirSync(directory)) removeTree(join(directory, name))
}
