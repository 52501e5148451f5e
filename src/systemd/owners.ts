// What an installation gives to the node's user: the home, and outside it only what that user cannot have chosen and
// cannot exchange. So no decision is checked twice, and the node may run meanwhile. The rest must be the user's already.
import { lstatSync, realpathSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { lastBackupPath } from '../home/backup/last-backup.ts'
import { homePaths } from '../home/home-paths.ts'
import { canRedirect, isRootsStore, restrictRoot } from '../home/root-access.ts'
import type { Identity, IsMounted } from '../storage/identity.ts'
import { isMountPoint } from '../storage/whole-file.ts'
import { ifThere, namesIn, statsOf } from './optional-files.ts'
import type { System } from './system.ts'

export interface Account {
  readonly name: string
  /** Undefined if the user does not exist. */
  readonly ids: { readonly uid: number; readonly gid: number } | undefined
  readonly hasGroup: boolean
}

/** The database or the signing record, where a symlink takes it out of the home. */
export interface Store {
  readonly path: string
  /** What the installation gives to the node's user. */
  readonly given: readonly string[]
  readonly isDirectoryGiven: boolean
  /** Undefined if it is missing. */
  readonly uid: number | undefined
  readonly directoryUid: number | undefined
}

/** The signs that the home's directory also serves another purpose, as root's own home directory does. */
export interface OtherUse {
  /** The entries that are none of a node's files. */
  readonly entries: readonly { readonly name: string; readonly isGiven: boolean }[]
  /** Another user whose home directory it is. A shell or sshd would trust the files that the node creates there. */
  readonly userName: string | undefined
}

/** @param inputs the files that the node's settings name, which may be in the home. */
export async function otherUseOf(
  system: System,
  home: string,
  user: Account,
  inputs: readonly string[],
): Promise<OtherUse> {
  const known = [...Object.values(homePaths(home)), lastBackupPath(home), ...inputs]
    .filter((path) => path.startsWith(`${home}/`))
    .map((path) => relative(home, path).replace(/\/.*/s, ''))
  const stems = [...known, 'database', 'signing-record', 'lost+found']
  // A draft, a lock or a damaged file has the name of its original and a suffix, and a draft also has a leading dot.
  const isOfNode = (name: string) =>
    name.startsWith('database-left-at-') ||
    stems.some((stem) => `${name}.`.replace(/^\./, '').startsWith(`${stem}.`))
  const entries = namesIn(home)
    .filter((name) => !isOfNode(name))
    .map((name) => ({
      name,
      isGiven: ifThere(() => lstatSync(join(home, name)).uid === user.ids?.uid) ?? true,
    }))
  const users = (await system.run(['getent', 'passwd'])).out.split('\n').map((line) => line.split(':'))
  const [userName] =
    users.find(
      ([name, , , , , directory]) =>
        name !== user.name && directory && ifThere(() => realpathSync(directory)) === home,
    ) ?? []
  return { entries, userName }
}

export async function accountOf(system: System, name: string): Promise<Account> {
  const [user, group] = await Promise.all(
    ['passwd', 'group'].map((table) => system.run(['getent', table, name])),
  )
  const [, , uid, gid] = user?.out.split(':') ?? []
  return {
    name,
    ids: uid === undefined ? undefined : { uid: Number(uid), gid: Number(gid) },
    hasGroup: group?.code === 0,
  }
}

/** Reads a home as its owner. A private file of root's among its settings is read too, because the installation is
 *  about to give it to that user. @param named further files that root has named. */
export async function asHomeOwner<T>(
  home: string,
  named: readonly string[],
  read: () => T | Promise<T>,
  isMounted?: IsMounted,
): Promise<T> {
  const { config, guards, accounts } = homePaths(home)
  const release = restrictRoot(home, 'root', [config, guards, accounts, ...named], isMounted)
  try {
    return await read()
  } finally {
    release()
  }
}

/** Returns the stores that are outside the home. @param user who may have changed the home. */
export function storesOf(home: string, user: Identity): Store[] {
  const { database, signingRecord } = homePaths(home)
  return Object.entries({ database, 'signing-record': signingRecord })
    .filter(([, path]) => !path.startsWith(`${home}/`))
    .map(([name, path]) => {
      const [uid, directoryUid] = [statsOf(path)?.uid, statsOf(dirname(path))?.uid]
      const isRoots = directoryUid !== undefined && isRootsStore(join(home, name), path, user)
      const given = isRoots ? filesOfStore(path, user) : []
      const isDirectoryGiven = given.includes(dirname(path))
      return {
        path,
        given: isDirectoryGiven ? [realpathSync(dirname(path))] : given,
        isDirectoryGiven,
        uid,
        directoryUid,
      }
    })
}

/** The store's directory, if that holds only the store and siblings such as `database.damaged`, and otherwise those. */
function filesOfStore(path: string, user: Identity): string[] {
  const directory = dirname(path)
  // In a directory such as /tmp, anyone can add a sibling.
  if (canRedirect(directory, user)) return canRedirect(path, user) ? [] : [path]
  const names = namesIn(directory).filter((name) => name !== 'lost+found')
  const own = names.filter((name) => `${name}.`.replace(/^\./, '').startsWith(`${basename(path)}.`))
  return own.length === names.length && !isMountPoint(path)
    ? [directory]
    : own.map((name) => join(directory, name))
}

/** Returns the command that gives these paths to the user, and follows no symlink. It skips files that the user owns
 *  already, because a change of a file's attributes starts a backup. The backup's copy stays root's, and so does the
 *  download of a killed restore, in which earlier releases put the repository's password. */
export function chownCommand(paths: readonly string[], database: string, userName: string): string[] {
  const name = basename(database).replace(/[*?[]/g, '\\$&')
  const skipped = ['backup', 'download'].flatMap((suffix) => ['-name', `${name}.${suffix}`, '-prune', '-o'])
  const chown = ['-execdir', 'chown', '-h', `${userName}:`, '{}', '+']
  // A running node deletes files during the walk. Such a file passes the negated test, so `-links` excludes it. The
  // option that hides its error comes last, because `-execdir` turns it off.
  const isOthers = ['!', '-user', userName, '-links', '+0']
  return ['find', ...paths, ...skipped, ...isOthers, ...chown, '-ignore_readdir_race']
}
