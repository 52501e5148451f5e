// Determines which user owns a home, and limits what root does there. That user could plant symlinks to make root read
// or overwrite other files (README.md, "Root and a home's owner").
import {
  lchownSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmdirSync,
  type Stats,
  statSync,
} from 'node:fs'
import { dirname, resolve } from 'node:path'
import { type Owner, restrictBackupReads, restrictReads, tryAs } from '../storage/owner-reads.ts'
import { exists } from '../storage/whole-file.ts'
import { quietly } from '../../util/quietly.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { canReplacePath, isShared, newEntry, parentsOf, requireRootsPath } from './root-paths.ts'

export type { Owner }

function users(): Owner[] {
  const lines = exists('/etc/passwd') ? readFileSync('/etc/passwd', 'utf8').split('\n') : []
  return lines
    .map((line) => line.split(':'))
    .map(([name = '', , uid, gid]) => ({ name, uid: Number(uid), gid: Number(gid) }))
}

export function ownerOf(home: string): Owner {
  const { keys } = homePaths(home)
  // The owner is the first of these that is not root, since mounted secrets and a volume's top directory often belong
  // to root. If `keys` is a symlink, its target counts only after the link and the home, because their owner chose that
  // target. Errors are ignored, because the owner could cause them on purpose.
  const owners = [
    quietly(() => lstatSync(keys)),
    ...[home, keys].map((path) => quietly(() => statSync(path))),
    nearestEntryOf(resolve(home)),
  ]
  return userOf(owners.find((each) => each !== undefined && each.uid !== 0))
}

function userOf({ uid, gid }: Owner = { uid: 0, gid: 0 }): Owner {
  return users().find((user) => user.uid === uid) ?? { uid, gid }
}

/** The stats of a path or, if it is missing, of its nearest existing parent, provided that the parent's owner can
 *  reach it. That user counts as the owner of a missing home, because they could create it at any moment. */
function nearestEntryOf(path: string): Stats | undefined {
  const entry = quietly(() => lstatSync(path))
  if (entry !== undefined) return entry
  const above = parentsOf(path)
    .map((each) => quietly(() => lstatSync(each)))
    .findLast((each) => each !== undefined)
  return above && inaccessibleParentOf(path, above) === undefined ? above : undefined
}

/** The user whose rights a command must use: the home's owner, if this process is root and that user can write to the
 *  home or redirect it. Otherwise undefined. A home that only root can write to is root's, even if its keys are
 *  mounted from another user's directory.
 *  @throws HomeError if the home is root's, but other users can change it. */
export function otherOwnerOf(home: string): Owner | undefined {
  if (process.geteuid?.() !== 0) return undefined
  const owner = ownerOf(home)
  if (owner.uid !== 0 && canReplacePath(`${home}/${newEntry}`, owner)) return owner
  // Refuse a home that others can write to even if they cannot enter a directory above it, because a container may have
  // mounted the home directly.
  const stats = quietly(() => statSync(home))
  if (owner.uid === 0 && stats !== undefined && isShared(stats))
    throw new HomeError(
      'wrong-config',
      `${home}: it belongs to root, but other users can write to it; give it to the node's user with "chown", or if root runs the node, run "chmod go-w" on it`,
    )
  const remedy = `give the home to the node's user with "chown -R", or move it to a directory of root's`
  requireRootsPath(home, { remedy, isReserved: true })
  return undefined
}

/** The user to whom root gives a restored home: its current owner or, if that is root, the owner of the backed-up
 *  home. That user must be able to reach the home. Undefined if the files stay with the user who runs the command. */
export function nextOwnerOf(home: string, former: Owner | undefined): Owner | undefined {
  if (process.geteuid?.() !== 0) return undefined
  const here =
    former && (users().find(({ name }) => name === former.name) ?? { uid: former.uid, gid: former.gid })
  return [ownerOf(home), here].find(
    (owner) => owner !== undefined && owner.uid !== 0 && inaccessibleParentOf(home, owner) === undefined,
  )
}

/** Changes a path's owner, without following a symlink. Does nothing unless this process is root: one that has dropped
 *  its privileges creates files with the right owner anyway. */
export function give(path: string, owner: Owner | undefined): void {
  if (owner !== undefined && process.geteuid?.() === 0) lchownSync(path, owner.uid, owner.gid)
}

/** The topmost parent directory of a path that the user cannot enter; undefined if the user can reach the path. */
export function inaccessibleParentOf(path: string, user: Owner): string | undefined {
  const forms = [resolve(path), quietly(() => realpathSync(path)) ?? []].flat()
  return forms.flatMap(parentsOf).find((directory) => {
    const stats = quietly(() => statSync(directory))
    if (stats === undefined || stats.mode & (stats.uid === user.uid ? 0o100 : 0o001)) return false
    return !(stats.mode & 0o010) || tryAs(user, 'X_OK', directory) === undefined
  })
}

/** @throws HomeError */
export function requireReachable(home: string, owner: Owner): void {
  const closed = inaccessibleParentOf(home, owner)
  if (closed === undefined) return
  const quoted = /^[\w/.-]+$/.test(home) ? home : `'${home.replaceAll("'", "'\\''")}'`
  throw new HomeError(
    'wrong-config',
    `${home}: its owner, the user ${owner.name ?? owner.uid}, cannot enter ${closed}; stop the node, run "diseq move ${quoted} /var/lib/diseq", and use that home`,
  )
}

/** Whether the user can redirect a directory or the paths in it, for example with a symlink. If so, root must not use
 *  its own rights there. */
export function canInterfere(directory: string, user: Owner): boolean {
  if (canReplacePath(`${directory}/${newEntry}`, user)) return true
  const entries = quietly(() => readdirSync(directory, { withFileTypes: true })) ?? []
  return entries.some((entry) => !entry.isFile() && lstatSync(`${directory}/${entry.name}`).uid === user.uid)
}

/** Whether root may write to this path just because a home's settings name it: only a YAML or JSON file in /etc/diseq
 *  qualifies. Other names there are excluded, because root's backup job loads environment files from that directory. */
export function isSharedAccountsName(path: string): boolean {
  return path === resolve(path) && /^\/etc\/diseq\/.*\.(ya?ml|json)$/.test(path)
}

export function isSharedAccountsFile(path: string, user: Owner): boolean {
  return isSharedAccountsName(path) && !canReplacePath(path, user)
}

/** As root, creates the first missing directory of a path if its parent is a sticky directory such as /tmp, so that no
 *  other user can create it first. */
export function claimDirectory(path: string, user?: Owner): void {
  if (process.geteuid?.() !== 0) return
  const top = [...parentsOf(resolve(path)), resolve(path)].find((each) => !quietly(() => lstatSync(each)))
  if (top === undefined || canReplacePath(dirname(top), user)) return
  const { uid, mode } = statSync(dirname(top))
  if (mode & 0o1000 && uid !== user?.uid) quietly(() => mkdirSync(top, top === resolve(path) ? 0o700 : 0o755))
}

/** Reserves a missing home of root's in a directory such as /tmp, where any user could create it while the command runs.
 *  @returns the function that removes it again if it has stayed empty. @throws HomeError */
export function reserveHome(home: string): () => void {
  const path = resolve(home)
  const uidOf = (each: string) => quietly(() => lstatSync(each).uid)
  const isInShared = (each: string) => quietly(() => statSync(dirname(each)).mode & 0o1002) === 0o1002
  const top = [...parentsOf(path), path].find((each) => uidOf(each) !== 0 && isInShared(each))
  if (process.geteuid?.() !== 0 || top === undefined || uidOf(path) === 0) return () => undefined
  quietly(() => mkdirSync(top, top === path ? 0o700 : 0o755))
  if (uidOf(top) !== 0)
    throw new HomeError('exists', `${top}: root cannot create it for itself; choose another home`)
  return () => void quietly(() => rmdirSync(top))
}

/** Limits root's reads in a backup to what the owner of its manifest file could read. That user could replace the
 *  backup's files with symlinks, and could write any owner into the manifest.
 *  @returns a function that lifts the limit. @throws HomeError if a third user could replace the backup. */
export function restrictRootIn(backup: string, manifest: string): () => void {
  if (process.geteuid?.() !== 0) return () => undefined
  const owner = userOf(quietly(() => lstatSync(`${backup}/${manifest}`)) ?? statSync(backup))
  const remedy = `move the backup to a directory of root's, or give it to its directory's owner with "chown -R"`
  requireRootsPath(backup, { remedy, limitedTo: owner.uid })
  if (owner.uid === 0) return () => undefined
  return restrictBackupReads({ owner, isRoots: (path) => !isWithin(path, backup) })
}

function isWithin(path: string, directory: string): boolean {
  return `${resolve(path)}/`.startsWith(`${resolve(directory)}/`)
}

/** Limits root's reads to what the owner could read, plus the `chosen` paths and everything below them, unless the
 *  owner can redirect those.
 *  @returns a function that lifts the limit. */
export function restrictRoot(owner: Owner, chosen: readonly string[]): () => void {
  const isChosen = (path: string) => chosen.some((each) => isWithin(path, each))
  return restrictReads({ owner, isRoots: (path) => isChosen(path) && !canReplacePath(path, owner) })
}
