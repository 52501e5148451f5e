// Protects root against symlink (TOCTOU) attacks. Root uses its own rights on a path only if no other user can change where that
// path leads. Otherwise that user could substitute another file between any check and its use.
import { closeSync, lstatSync, openSync, readlinkSync, type Stats, statSync } from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'
import { type Owner, tryAs } from '../storage/owner-reads.ts'
import { behindLinks } from '../storage/whole-file.ts'
import { quietly } from '../../util/quietly.ts'
import { HomeError } from './home-error.ts'

/** Maximum number of symlinks to follow in one path, as in Linux. */
const linksMax = 40
const stickyBit = 0o1000

/** A placeholder file name. Checking `directory/newEntry` tells whether a user could interfere with a new file in that
 *  directory. */
export const newEntry = '.diseq-new-entry'

/** A placeholder for an arbitrary user who owns nothing on a path. */
const nobody = { uid: 65_534, gid: 65_534 }

interface Entry {
  /** A path whose parent directories contain no symlink. */
  readonly path: string
  readonly stats: Stats
}

/** The users who must not be able to redirect a path. */
interface Users {
  own(entry: Entry): boolean
  canWriteTo(directory: Entry): boolean
}

interface Weakness extends Entry {
  readonly cause: 'owned' | 'writable' | 'loop'
  /** Set if the next component does not exist and this is a sticky directory: the remaining components. Root can
   *  remove this weakness by creating that entry before another user does. */
  readonly missing?: readonly string[]
}

/** The first entry through which the users could redirect a path; undefined if there is none. It resolves the path as
 *  the kernel does, and checks each directory before the entry in it, so the users cannot change a part that has
 *  already passed. */
function weaknessOf(given: string, users: Users): Weakness | undefined {
  // `resolve` is not used, because it would shorten `link/..` without following the symlink.
  const names = namesOf(isAbsolute(given) ? given : `${process.cwd()}/${given}`)
  const top = { path: '/', stats: lstatSync('/') }
  let directory = top
  for (let links = 0, name = names.shift(); name !== undefined; name = names.shift()) {
    const path = join(directory.path, name)
    const stats = quietly(() => lstatSync(path))
    const entry = stats && { path, stats }
    const weakness = weaknessIn(directory, entry, users)
    if (weakness?.cause === 'writable' && isSticky(weakness.stats))
      return { ...weakness, missing: [name, ...names] }
    if (weakness !== undefined || entry === undefined) return weakness
    if (!entry.stats.isSymbolicLink()) directory = entry
    else if (++links > linksMax) return { ...entry, cause: 'loop' }
    else {
      const target = readlinkSync(path)
      names.unshift(...namesOf(target))
      if (isAbsolute(target)) directory = top
    }
  }
  return undefined
}

/** One step of `weaknessOf`. @param entry undefined if it is missing. */
function weaknessIn(directory: Entry, entry: Entry | undefined, users: Users): Weakness | undefined {
  if (users.own(directory)) return { ...directory, cause: 'owned' }
  const isWritable = users.canWriteTo(directory)
  // In a sticky directory such as /tmp, users can create entries, but replace only their own.
  const isProtected = isSticky(directory.stats) && entry !== undefined
  if (isWritable && !isProtected) return { ...directory, cause: 'writable' }
  if (entry !== undefined && (isWritable || entry.stats.isSymbolicLink()) && users.own(entry))
    return { ...entry, cause: 'owned' }
  return undefined
}

function namesOf(path: string): string[] {
  return path.split('/').filter((name) => name !== '' && name !== '.')
}

export function parentsOf(path: string): string[] {
  return dirname(path) === path ? [] : [...parentsOf(dirname(path)), dirname(path)]
}

function isSticky({ mode }: Stats): boolean {
  return (mode & stickyBit) !== 0
}

/** Whether users other than its owner may be able to write to a directory. This covers ACLs too, because an ACL that
 *  lets a user write also sets the group write bit. */
export function isShared(stats: Stats): boolean {
  return stats.isDirectory() && (stats.mode & 0o022) !== 0
}

/** Whether the user can make a path lead to another file, or has made a symlink on the way.
 *  @param user by default one that owns nothing, such as a user that does not exist yet. */
export function canReplacePath(path: string, user: Owner = nobody): boolean {
  const users: Users = {
    own: ({ stats }) => stats.uid === user.uid,
    canWriteTo: (directory) => isWritableFor(user, directory),
  }
  return weaknessOf(path, users) !== undefined
}

/** Caches whether a user can write to a group-writable directory. Each check starts a child process, and a restore may
 *  ask once for each of a million files. */
const groupWritable = new Map<string, boolean>()

function isWritableFor(user: Owner, { path, stats }: Entry): boolean {
  if (!isShared(stats)) return false
  if (stats.mode & 0o002) return true
  // Only root can test access as another user. A process that is not root is only previewing what root would do, as
  // with --dry-run, so comparing the group is enough.
  if (process.geteuid?.() !== 0) return stats.gid === user.gid
  const key = `${user.uid} ${stats.mode} ${path}`
  const answer = groupWritable.get(key) ?? tryAs(user, 'W_OK', path) !== undefined
  groupWritable.set(key, answer)
  return answer
}

interface Options {
  /** What the operator can do instead. */
  readonly remedy: string
  /** The uid of a user whose rights root is limited to in this directory. That user gains nothing by redirecting root,
   *  so directories that they own, and those that others can write to, are accepted. */
  readonly limitedTo?: number
  /** Whether the caller will create the directory itself if it is missing from a sticky directory such as /tmp. */
  readonly isReserved?: boolean
}

/** Requires that no other user can redirect a directory, or the paths in it. Does nothing unless this process is root.
 *  @throws HomeError */
export function requireRootsPath(directory: string, { remedy, limitedTo = 0, isReserved }: Options): void {
  const weakness = weaknessForRoot(directory, limitedTo)
  // If only `newEntry` is missing, the directory itself is the sticky one, and there is nothing to reserve. More names
  // mean that the directory does not exist yet.
  if (weakness === undefined || (isReserved && (weakness.missing?.length ?? 0) > 1)) return
  throw new HomeError('wrong-config', `${directory}: ${reasonOf(weakness)} ${remedy}`)
}

function weaknessForRoot(directory: string, limitedTo = 0): Weakness | undefined {
  if (process.geteuid?.() !== 0) return undefined
  // The owner of `/` is trusted too, because in a user namespace the host's root has a uid other than 0.
  const trusted = [0, lstatSync('/').uid, limitedTo]
  const others: Users = {
    own: ({ path, stats }) => !trusted.includes(stats.uid) && isReachable(path),
    canWriteTo: ({ path, stats }) => limitedTo === 0 && isShared(stats) && isReachable(path),
  }
  return weaknessOf(`${directory}/${newEntry}`, others)
}

/** Whether users other than root can reach a path. They cannot if it is below a directory that only root can enter. */
function isReachable(path: string): boolean {
  return parentsOf(path)
    .map((each) => lstatSync(each))
    .every(({ uid, gid, mode }) => uid !== 0 || mode & (gid === 0 ? 0o001 : 0o011))
}

function reasonOf({ cause, path, stats }: Weakness): string {
  if (cause === 'loop') return `${path} is a loop of symlinks; remove it, or`
  if (cause === 'owned') return `the user ${stats.uid} owns ${path}, and could redirect root;`
  const advice = isSticky(stats) ? 'create a directory in it and use that' : 'run "chmod go-w" on it'
  return `other users can write to ${path}; ${advice}, or`
}

/** Like `requireRootsPath`, for a file that root replaces atomically. If the file is missing from a directory such as
 *  /tmp, this creates it empty, so that no other user can create it first. Readers treat the empty file as missing
 *  (`isReservedFile`). @throws HomeError */
export function requireRootsFile(path: string, option: string): void {
  const remedy = `let ${option} name a file in a directory of root's, or run this as another user`
  const { path: directory = '', missing: [name = '', next] = [] } = weaknessForRoot(path) ?? {}
  // If another user is faster, the check below refuses that user's file.
  if (next === newEntry) quietly(() => closeSync(openSync(join(directory, name), 'wx')))
  requireRootsPath(path, { remedy })
}

/** Whether `requireRootsFile` has created a file, and nothing has been written to it yet. */
export function isReservedFile(path: string): boolean {
  if (process.geteuid?.() !== 0 || quietly(() => statSync(path).size) !== 0) return false
  const directory = statSync(dirname(behindLinks(path)))
  return isShared(directory) && isSticky(directory)
}
