// Switches between root's identity and that of a home's owner, so that the kernel checks each access. The rule that
// decides when is in home/root-access.ts. Without a restriction, every function here leaves the access as it is.
import { closeSync, constants, fstatSync, openSync, statSync } from 'node:fs'
import { normalize, resolve } from 'node:path'

export interface Identity {
  readonly uid: number
  readonly gid: number
  readonly groups: readonly number[]
}

/** An open directory. Its alias leads to it even after a rename, and needs no rights to the directories above it. */
export interface Pin {
  readonly descriptor: number
  readonly alias: string
}

/** Whether the service's sandbox mounts this directory for the node, so that it needs no rights to those above it. */
export type IsMounted = (directory: string) => boolean

interface Restriction {
  readonly isMounted?: IsMounted | undefined
  readonly root: Identity
  readonly owner: Identity
  /** The home's absolute path. */
  readonly home: string
  /** The absolute paths that root has named, even those that the owner can redirect. */
  readonly chosenPaths: readonly string[]
  /** The files and directories that root accesses as itself. */
  readonly rootPaths: readonly string[]
  /** The owner's directories that it cannot reach by their paths, as below /root. */
  readonly aliases: readonly (readonly [path: string, alias: string])[]
}

/** A process has one identity, so it has at most one restriction. */
let restriction: Restriction | undefined
let hasDroppedRoot = false
const pathsByAlias = new Map<string, string>()

export function currentRestriction(): Restriction | undefined {
  return restriction
}

/** @returns the function that restores the previous restriction. */
export function restrict(next: Restriction): () => void {
  const outer = restriction
  restriction = next
  return () => {
    restriction = outer
  }
}

/** Runs a synchronous access to a path: as root if root has chosen the path, and otherwise as the home's owner.
 *  @param access gets the path by which that user reaches the file. */
export function withRightsFor<T>(path: string, access: (path: string) => T): T {
  if (restriction === undefined) return access(path)
  return as(isRestricted(path) ? restriction.owner : restriction.root, () => access(reachable(path)))
}

/** Runs asynchronous work as the home's owner. @param work gets the path by which the owner reaches the file. */
export function asOwner<T>(path: string, work: (path: string) => Promise<T>): Promise<T> {
  return restriction === undefined ? work(path) : asIdentity(restriction.owner, () => work(reachable(path)))
}

/** Like `as`, for asynchronous work. Nothing else may run meanwhile, because all threads share the identity. */
export async function asIdentity<T>(identity: Identity, work: () => Promise<T>): Promise<T> {
  const before = currentIdentity()
  become(identity)
  try {
    return await work()
  } finally {
    become(before)
  }
}

/** Opens a file as the home's owner could. A change of identity interrupts every thread, which is too slow for the
 *  million files of a database, so a file that proves to be the owner's stays open. */
export function openWithRights(path: string, flags: number): number {
  const descriptor = openSync(path, flags)
  if (!isRestricted(path) || fstatSync(descriptor).uid === restriction?.owner.uid) return descriptor
  closeSync(descriptor)
  return withRightsFor(path, (own) => openSync(own, flags))
}

/** Whether root accesses this path as the owner of a home. */
export function isRestricted(path: string): boolean {
  if (restriction === undefined) return false
  const { rootPaths, home } = restriction
  if (stepsBack(path)) return !rootPaths.includes(path)
  // Naming a directory above the home does not make the home root's.
  return !rootPaths.some((each) => isWithin(each, path) && !(isWithin(each, home) && isWithin(home, path)))
}

function isWithin(directory: string, path: string): boolean {
  return `${resolve(path)}/`.startsWith(`${directory}/`)
}

/** Whether a path has `..` after a name. If that name is a symlink, the path leads elsewhere than its text suggests. */
function stepsBack(path: string): boolean {
  return normalize(path).split('..').length !== path.split('..').length
}

/** The path by which the current identity reaches a file. */
export function reachable(path: string): string {
  if (restriction === undefined || process.geteuid?.() === 0) return path
  const whole = resolve(path)
  const [directory, alias] = restriction.aliases.find(([each]) => `${whole}/`.startsWith(`${each}/`)) ?? []
  return directory === undefined ? path : alias + whole.slice(directory.length)
}

/** Opens a directory. Only Linux has aliases; elsewhere the path stands in, and can still be redirected.
 *  @param name the path that messages show for it. */
export function pin(path: string, name: string, flags = 0): Pin {
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY | flags)
  const alias = `/proc/self/fd/${descriptor}`
  if (statSync(alias, { throwIfNoEntry: false }) === undefined) return { descriptor, alias: path }
  pathsByAlias.set(alias, name)
  return { descriptor, alias }
}

export function isAlias(path: string): boolean {
  return restriction?.aliases.some(([, alias]) => alias === path) === true
}

/** A path as another process of root's must name it, to which `/proc/self` means itself. */
export function forChildProcess(path: string): string {
  return path.replace(/^\/proc\/self\//, `/proc/${process.pid}/`)
}

/** Replaces each alias in a path or a message by its directory's name. */
export function withoutAliases(text: string): string {
  if (pathsByAlias.size === 0) return text
  return text.replace(/\/proc\/self\/fd\/\d+/g, (alias) => pathsByAlias.get(alias) ?? alias)
}

export function currentIdentity(): Identity {
  return { uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0, groups: process.getgroups?.() ?? [] }
}

export function as<T>(identity: Identity, action: () => T): T {
  const current = currentIdentity()
  if (identity.uid === current.uid) return action()
  become(identity)
  try {
    return action()
  } finally {
    become(current)
  }
}

/** Becomes the home's owner for good, with its real, effective and saved ids. The aliases stay valid. */
export function dropRoot(): void {
  if (restriction === undefined) return
  const { owner } = restriction
  become(restriction.root)
  process.setgroups?.(owner.groups)
  process.setgid?.(owner.gid)
  process.setuid?.(owner.uid)
  restriction = { ...restriction, root: owner, rootPaths: [], chosenPaths: [], isMounted: undefined }
  hasDroppedRoot = true
}

/** Only root may change its groups, so the user changes last. */
export function become({ uid, gid, groups }: Identity): void {
  if (hasDroppedRoot) return
  process.seteuid?.(0)
  process.setgroups?.(groups)
  process.setegid?.(gid)
  process.seteuid?.(uid)
}
