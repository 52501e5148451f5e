// Decides with whose rights root accesses a home that belongs to another user. That user can replace any file in the
// home by a symlink at any moment, and can name any path in config.yaml. So root accesses every path as that user,
// except the paths that root itself has chosen, such as a command's arguments. The kernel then enforces the rule.
//
// The user may be unable to reach the home by its path, as below /root, where only the service's sandbox shows it. Root
// then accesses the home itself, after it has checked that none of the user's symlinks leads to another user's file.
import { closeSync, lstatSync, openSync, readdirSync, realpathSync, type Stats, statSync } from 'node:fs'
import { dirname, join, normalize, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { behindLinks } from '../storage/whole-file.ts'
import { type Owner, ownerOf } from './backup/owner.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'

/** How a command that root runs on another user's home uses that user's identity.
 *  - `owner`: for all that it does, except at the paths that root has chosen.
 *  - `reads`: only for reads through `readFile`, because the command writes only root's files.
 *  - `root`: not at all, because it needs root's rights. No node can run in the home meanwhile, so a check of the
 *    symlinks at the start is enough. */
export type IdentityUse = 'owner' | 'reads' | 'root'

interface Identity {
  readonly uid: number
  readonly gid: number
  readonly groups: readonly number[]
}

interface Restriction {
  readonly root: Identity
  readonly owner: Identity
  /** The files and directories that root accesses as itself. */
  readonly rootPaths: readonly string[]
}

const settingsDirectory = '/etc/diseq'
/** A process has one identity, so it has at most one restriction. */
let restriction: Restriction | undefined

/** Applies the rule until the returned function is called. Does nothing unless this process is root's, and the home is
 *  another user's.
 *  @param chosenPaths the paths that root has named. Those that the owner can redirect do not count.
 *  @param output a directory that the command fills as root, and must be able to read wherever it is.
 *  @throws HomeError */
export function restrictRoot(
  home: string,
  use: IdentityUse,
  chosenPaths: readonly string[],
  output?: string,
): () => void {
  const user = process.geteuid?.() === 0 ? quietly(() => ownerOf(home)) : undefined
  if (user === undefined || user.uid === 0) return () => undefined
  const root = currentIdentity()
  const keys = quietly(() => lstatSync(homePaths(home).keys))
  // If the keys are root's, root runs this node itself, in a directory that another user has created.
  const owner = use === 'root' || (keys?.isDirectory() && keys.uid === 0) ? undefined : identityOf(user, root)
  if (owner === undefined) {
    requireOwnLinks(home)
    return () => undefined
  }
  const isReachable = as(owner, root, reachTest(home, owner, use))
  // A database may have a million files, which a command such as `status` neither reads nor has time to list.
  if (!isReachable) requireOwnLinks(home, { skipsDatabase: use === 'reads' })
  const { database, signingRecord } = homePaths(home)
  const rootPaths = [
    ...chosenPaths.filter((path) => path !== '' && !canRedirect(owner.uid, path)),
    ...(output === undefined ? [] : [output]),
    ...(isReachable ? [] : [home, database, signingRecord]),
  ]
  const outer = restriction
  restriction = { root, owner, rootPaths: rootPaths.map((path) => resolve(path)) }
  if (use === 'owner' && isReachable) become(owner)
  return () => {
    become(root)
    restriction = outer
  }
}

/** Runs a synchronous access to a path: as root if root has chosen the path, and otherwise as the home's owner. */
export function withRightsFor<T>(path: string, access: () => T): T {
  if (restriction === undefined) return access()
  return as(isRootPath(path) ? restriction.root : restriction.owner, currentIdentity(), access)
}

/** Like `withRightsFor`, for a path that does not come from the home, such as the default of an output directory. */
export function withRightsForOutput<T>(path: string, access: () => T): T {
  if (restriction === undefined || canRedirect(restriction.owner.uid, path))
    return withRightsFor(path, access)
  return as(restriction.root, currentIdentity(), access)
}

/** Like `withRightsFor`, to replace a file of settings that the command has read and found valid. Root may keep such a
 *  file outside the home, where the owner can only read it. @param edit gets the path behind any symlinks. */
export function withRightsToEdit<T>(path: string, edit: (target: string) => T): T {
  const target = behindLinks(path)
  const isRootsLink = () => quietly(() => lstatSync(path).uid) === 0
  const isShared = () => quietly(() => withRightsFor(target, () => closeSync(openSync(target, 'r')) ?? true))
  const isRoots = (target === path || isRootsLink()) && (isInSettingsDirectory(target) || isShared())
  return (isRoots ? withRightsForOutput : withRightsFor)(target, () => edit(target))
}

/** Outside the home, this is the only directory in which root creates a file that the home's settings name. */
export function isInSettingsDirectory(path: string): boolean {
  return resolve(path).startsWith(`${settingsDirectory}/`)
}

/** Whether root accesses this path as the owner of a home. */
export function isRestricted(path: string): boolean {
  return restriction !== undefined && !isRootPath(path)
}

/** Whether a user owns a part of this path, and can therefore make it lead to another file. */
function canRedirect(uid: number, path: string): boolean {
  return ancestorsOf(resolve(path)).some((part) =>
    [lstatSync, statSync].some((stat) => quietly(() => stat(part).uid) === uid),
  )
}

/** Refuses a symlink that a user other than root has made, unless its target is that user's too. The directory of a
 *  missing target counts in its place, because a write would create the file there. @throws HomeError */
function requireOwnTarget(link: string): void {
  const own = lstatSync(link, { throwIfNoEntry: false })
  if (own?.isSymbolicLink() !== true || own.uid === 0) return
  const target = behindLinks(link)
  const stats = quietly(() => statSync(target)) ?? quietly(() => statSync(dirname(target)))
  if (stats === undefined || stats.uid === own.uid) return
  throw new HomeError(
    'wrong-file',
    `${link}: user ${own.uid} owns this symlink, but not its target, ${target}; mount its disk if that is missing. If the target is right, run "chown -h root" on the symlink, and repeat this command`,
  )
}

/** Checks every symlink in a home, in the directories that those lead to, and beside its database and signing record. */
function requireOwnLinks(home: string, { skipsDatabase = false } = {}): void {
  const { database, signingRecord } = homePaths(home)
  const visited = new Set(skipsDatabase ? [quietly(() => realpathSync(database))] : [])
  const visit = (path: string) => {
    requireOwnTarget(path)
    const real = quietly(() => realpathSync(path))
    if (real === undefined || visited.has(real) || !statSync(real).isDirectory()) return
    visited.add(real)
    for (const entry of quietly(() => readdirSync(real, { withFileTypes: true })) ?? [])
      if (!entry.isFile()) visit(join(real, entry.name))
  }
  visit(`${home}/.`)
  for (const store of [database, signingRecord])
    for (const name of quietly(() => readdirSync(dirname(store))) ?? [])
      if (join(dirname(store), name).startsWith(`${store}.`)) visit(join(dirname(store), name))
}

/** Returns a test, to be run as the owner, of whether the owner can do the command's work. It looks only at facts that
 *  the owner cannot change, because the owner must not be able to make root fall back on its own identity. */
function reachTest(home: string, { uid }: Identity, use: IdentityUse): () => boolean {
  const linkedByRoot = ['database', 'signing-record', 'keys']
    .map((name) => join(home, name))
    .filter((path) => quietly(() => lstatSync(path).uid) === 0)
  const isOthers = (stats: Stats | undefined) => stats?.isDirectory() === true && stats.uid !== uid
  // A command loads some of its modules late, so the owner must be able to read the program too.
  const program = use === 'owner' ? [fileURLToPath(import.meta.url)] : []
  const directories = [home, ...linkedByRoot, ...program]
    .flatMap((path) => [resolve(path), quietly(() => realpathSync(path)) ?? '/'])
    .flatMap(ancestorsOf)
    .filter((path) => isOthers(quietly(() => statSync(path))))
  const isHomeOwned = statSync(home).uid === uid
  return () => isHomeOwned && directories.every((path) => quietly(() => statSync(`${path}/.`)) !== undefined)
}

function isRootPath(path: string): boolean {
  // After a symlink, `..` leads elsewhere than the path's text suggests.
  if (normalize(path).split('..').length !== path.split('..').length) return false
  return restriction?.rootPaths.some((each) => `${resolve(path)}/`.startsWith(`${each}/`)) === true
}

/** The path and the directories above it, from the top down. @param path must be absolute. */
function ancestorsOf(path: string): string[] {
  return dirname(path) === path ? [path] : [...ancestorsOf(dirname(path)), path]
}

/** Undefined if this process may not change its user, as in a container without that capability. */
function identityOf({ uid, gid, name }: Owner, root: Identity): Identity | undefined {
  const identity = quietly(() => {
    if (name === undefined) process.setgroups?.([gid])
    else (process as { initgroups?(name: string, gid: number): void }).initgroups?.(name, gid)
    process.setegid?.(gid)
    process.seteuid?.(uid)
    return currentIdentity()
  })
  quietly(() => become(root))
  return identity
}

function currentIdentity(): Identity {
  return { uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0, groups: process.getgroups?.() ?? [] }
}

function as<T>(identity: Identity, current: Identity, action: () => T): T {
  if (identity.uid === current.uid) return action()
  become(identity)
  try {
    return action()
  } finally {
    become(current)
  }
}

/** Only root may change its groups, so the user changes last. */
function become({ uid, gid, groups }: Identity): void {
  process.seteuid?.(0)
  process.setgroups?.(groups)
  process.setegid?.(gid)
  process.seteuid?.(uid)
}

/** Undefined if the action fails. The command itself reports a path that it cannot use. */
export function quietly<T>(action: () => T): T | undefined {
  try {
    return action()
  } catch {
    return undefined
  }
}
