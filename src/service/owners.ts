// What root gives to the node's user. That user can replace anything in the home at any moment, so a check of a path
// holds only while the node is stopped, or if the user owns no part of the path.
import { lstatSync, readlinkSync, realpathSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { lastBackupPath } from '../home/backup/last-backup.ts'
import { homePaths } from '../home/home-paths.ts'
import { canRedirect } from '../home/root-access.ts'
import { isMountPoint } from '../storage/whole-file.ts'
import { ifThere, namesIn, statsOf } from './optional-files.ts'
import { ServiceError, type System } from './system.ts'

export interface Account {
  readonly name: string
  /** Undefined if the user does not exist. */
  readonly ids: { readonly uid: number; readonly gid: number } | undefined
  readonly hasGroup: boolean
}

/** The database or the signing record, where a symlink takes it out of the home. */
export interface Store {
  readonly path: string
  /** What its directory holds under its name, such as `database` and `database.damaged`, except symlinks. */
  readonly own: readonly string[]
  /** Whether that directory holds nothing else. */
  readonly isAlone: boolean
  readonly isMounted: boolean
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

/** Whether the user owns this file, or can make its path lead to another one. */
export function isInReachOf({ ids }: Account, path: string): boolean {
  return ids !== undefined && (canRedirect(path, { ...ids, groups: [] }) || statsOf(path)?.uid === ids.uid)
}

/** Returns the stores that are outside the home.
 *  @throws ServiceError if the user owns a symlink on the way to a store, but not its target. */
export function storesOf(home: string, user: Account): Store[] {
  const { database, signingRecord } = homePaths(home)
  requireOwnTarget(join(home, 'database'), database, user)
  requireOwnTarget(join(home, 'signing-record'), signingRecord, user)
  return [database, signingRecord].filter((path) => !path.startsWith(`${home}/`)).map(storeAt)
}

export function pathsOfStores(stores: readonly Store[]): string[] {
  return stores.flatMap(({ path, own, isAlone }) => (isAlone ? [dirname(path)] : own))
}

/** Returns the command that gives these paths to the user. It skips files that the user owns already, because a change
 *  of a file's attributes starts a backup. The backup's copy stays root's, and so does the download of a killed
 *  restore, which holds the repository's password. Below the given paths, it follows no symlink.
 *  @param only further tests of `find`. */
export function chownCommand(
  paths: readonly string[],
  database: string,
  userName: string,
  only: readonly string[] = [],
): string[] {
  const escaped = database.replace(/[*?[]/g, '\\$&')
  const skipped = ['backup', 'download'].flatMap((suffix) => [
    '-path',
    `${escaped}.${suffix}`,
    '-prune',
    '-o',
  ])
  const notOwned = [...skipped, '!', '-user', userName, ...only]
  return ['find', '-H', ...paths, ...notOwned, '-execdir', 'chown', '-h', `${userName}:`, '{}', '+']
}

/** The installation gives a symlink's target to the node's user, so that user must not choose it. @throws ServiceError */
function requireOwnTarget(link: string, target: string, { name, ids }: Account): void {
  if (ids === undefined || link === target) return
  const chosen = firstLinkOf(ids.uid, link)
  if (chosen === undefined) return
  // A missing database is not refused here, because `planOwners` reports it with the advice to mount its disk.
  const stats = statsOf(target) ?? (basename(link) === 'database' ? undefined : statsOf(dirname(target)))
  if (stats === undefined || stats.uid === ids.uid) return
  throw new ServiceError(
    `${chosen}: the user ${name} owns this symlink, but not its target, ${target}; if that target is right, run "chown -h root" on the symlink, and repeat this command`,
  )
}

/** The first of a user's symlinks that the lookup of a path follows. @param linksLeft ends a loop, as in Linux. */
function firstLinkOf(uid: number, path: string, linksLeft = 40): string | undefined {
  const parent = dirname(path)
  if (parent === path || linksLeft === 0) return undefined
  const above = firstLinkOf(uid, parent, linksLeft)
  const stats = ifThere(() => lstatSync(path))
  if (above !== undefined || stats?.isSymbolicLink() !== true) return above
  if (stats.uid === uid) return path
  return firstLinkOf(uid, resolve(realpathSync(parent), readlinkSync(path)), linksLeft - 1)
}

function storeAt(path: string): Store {
  const names = namesIn(dirname(path)).filter((name) => name !== 'lost+found')
  const own = names.filter((name) => `${name}.`.replace(/^\./, '').startsWith(`${basename(path)}.`))
  return {
    path,
    own: own
      .map((name) => join(dirname(path), name))
      .filter((each) => ifThere(() => lstatSync(each))?.isSymbolicLink() === false),
    isAlone: own.length === names.length && !isMountPoint(path),
    isMounted: statsOf(path) !== undefined,
  }
}
