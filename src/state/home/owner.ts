// Who owns a home, and which paths that user can reach or redirect.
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
  // Mounted secrets may belong to root, and so may a volume's top directory. A symlink's target comes last, because
  // its own user or the home's has chosen it. Errors are ignored, because the owner can cause them.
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

/** A missing home counts as that of the user who owns the directory above, and who can put a home there at any moment. */
function nearestEntryOf(path: string): Stats | undefined {
  const entry = quietly(() => lstatSync(path))
  if (entry !== undefined) return entry
  const above = parentsOf(path)
    .map((each) => quietly(() => lstatSync(each)))
    .findLast((each) => each !== undefined)
  return above && closedAbove(path, above) === undefined ? above : undefined
}

/** The home's owner, if this process is root and the owner is not. Nobody else can run a node in a directory that only root
 *  can write to, even if its keys are mounted from another user's. @throws HomeError if others can change a home of root's. */
export function otherOwnerOf(home: string): Owner | undefined {
  if (process.geteuid?.() !== 0) return undefined
  const owner = ownerOf(home)
  if (owner.uid !== 0 && canReplacePath(`${home}/${newEntry}`, owner)) return owner
  // Even below a closed directory, because a container may have mounted it.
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

/** To whom root gives a restored home: its present owner, or if that is root, its former one, who must be able to reach it.
 *  Undefined if the files stay with the user who runs the command. */
export function nextOwnerOf(home: string, former: Owner | undefined): Owner | undefined {
  if (process.geteuid?.() !== 0) return undefined
  const here =
    former && (users().find(({ name }) => name === former.name) ?? { uid: former.uid, gid: former.gid })
  return [ownerOf(home), here].find(
    (owner) => owner !== undefined && owner.uid !== 0 && closedAbove(home, owner) === undefined,
  )
}

/** Does nothing while root works as the owner, whose files are its own already. */
export function give(path: string, owner: Owner | undefined): void {
  if (owner !== undefined && process.geteuid?.() === 0) lchownSync(path, owner.uid, owner.gid)
}

/** The topmost directory on the way to a path that the user cannot enter. */
export function closedAbove(path: string, user: Owner): string | undefined {
  const forms = [resolve(path), quietly(() => realpathSync(path)) ?? []].flat()
  return forms.flatMap(parentsOf).find((directory) => {
    const stats = quietly(() => statSync(directory))
    if (stats === undefined || stats.mode & (stats.uid === user.uid ? 0o100 : 0o001)) return false
    return !(stats.mode & 0o010) || tryAs(user, 'X_OK', directory) === undefined
  })
}

/** @throws HomeError */
export function requireReachable(home: string, owner: Owner): void {
  const closed = closedAbove(home, owner)
  if (closed === undefined) return
  const quoted = /^[\w/.-]+$/.test(home) ? home : `'${home.replaceAll("'", "'\\''")}'`
  throw new HomeError(
    'wrong-config',
    `${home}: its owner, the user ${owner.name ?? owner.uid}, cannot enter ${closed}; stop the node, run "diseq move ${quoted} /var/lib/diseq", and use that home`,
  )
}

/** Whether the user can redirect a directory, or the paths in it. Root then must not work there. */
export function canInterfere(directory: string, user: Owner): boolean {
  if (canReplacePath(`${directory}/${newEntry}`, user)) return true
  const entries = quietly(() => readdirSync(directory, { withFileTypes: true })) ?? []
  return entries.some((entry) => !entry.isFile() && lstatSync(`${directory}/${entry.name}`).uid === user.uid)
}

/** The only files that root writes because a home's settings name them. The name must be that of an accounts file, because
 *  root's backup job loads the environment files in this directory. */
export function isSharedAccountsName(path: string): boolean {
  return path === resolve(path) && /^\/etc\/diseq\/.*\.(ya?ml|json)$/.test(path)
}

export function isSharedAccountsFile(path: string, user: Owner): boolean {
  return isSharedAccountsName(path) && !canReplacePath(path, user)
}

/** Creates the top of a missing directory in one such as /tmp, so that no other user can take its name. */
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

/** Lets root read from a backup only what the user who owns its manifest could. That user can replace its files, and
 *  chooses whom the manifest names. @returns the function that ends this.
 *  @throws HomeError if yet another user could replace the backup. */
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

/** Lets root read only what the owner could, and the paths that root has chosen, with everything below them.
 *  @returns the function that ends this. */
export function restrictRoot(owner: Owner, chosen: readonly string[]): () => void {
  const isChosen = (path: string) => chosen.some((each) => isWithin(path, each))
  return restrictReads({ owner, isRoots: (path) => isChosen(path) && !canReplacePath(path, owner) })
}
