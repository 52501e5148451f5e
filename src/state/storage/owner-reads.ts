// Limits what root reads for a home of another user. That user can replace any file in the home by a symlink, and can name
// any path in config.yaml. So root reads only the paths that it has chosen, and the files that the user could read too.
import { spawnSync } from 'node:child_process'
import { closeSync, constants, fstatSync, openSync, readFileSync, statSync } from 'node:fs'

export interface Owner {
  readonly uid: number
  readonly gid: number
  /** A system user has other numbers on another machine. A container's user may have no name. */
  readonly name?: string
}

interface Restriction {
  readonly owner: Owner
  /** Whether root has chosen this path, and the owner cannot redirect it. */
  isRoots(path: string): boolean
}

/** Linux's O_PATH, which Node.js does not name. It finds a file without opening it, which a device would act on. */
const findOnly = 0o10000000

let restriction: Restriction | undefined
/** Applies in addition, to the files of a backup. */
let backupRestriction: Restriction | undefined
let hasDroppedRoot = false

/** @returns the function that restores the previous restriction. */
export function restrictReads(next: Restriction): () => void {
  const outer = restriction
  restriction = next
  return () => {
    restriction = outer
  }
}

/** Like `restrictReads`, for a backup of any user. The restriction for the home stays in force. */
export function restrictBackupReads(next: Restriction): () => void {
  backupRestriction = next
  return () => {
    backupRestriction = undefined
  }
}

/** The users whose rights limit root's at this path. */
function ownersAt(path: string): Owner[] {
  return [restriction, backupRestriction].flatMap((each) => (each?.isRoots(path) === false ? each.owner : []))
}

/** Whether this process is root, and has only the rights of a home's owner to this path. */
export function isRestricted(path: string): boolean {
  return restriction !== undefined && !restriction.isRoots(path)
}

/** Like `isRestricted`, and true once this process has become the owner. */
export function hasOwnersRights(path = ''): boolean {
  return hasDroppedRoot || isRestricted(path)
}

/** @throws the system error. */
export function openToRead(path: string, flags = 0): number {
  const owners = ownersAt(path)
  if (owners.length === 0) return openSync(path, flags)
  const canReopen = process.platform === 'linux' && statSync('/proc/self/fd', { throwIfNoEntry: false })
  const found = openSync(path, flags | (canReopen ? findOnly : constants.O_NONBLOCK))
  let isReturned = false
  try {
    // The descriptor is checked, because the path may lead elsewhere by now.
    const stats = fstatSync(found, { bigint: true })
    const canRead = (owner: Owner) =>
      Number(stats.uid) === owner.uid || tryAs(owner, 'R_OK', path) === `${stats.dev} ${stats.ino}`
    if (!(stats.isFile() || stats.isDirectory()) || !owners.every(canRead))
      throw Object.assign(new Error(`EACCES: permission denied, open '${path}'`), {
        code: 'EACCES',
        syscall: 'open',
        path,
      })
    isReturned = !canReopen
    return canReopen ? openSync(`/proc/self/fd/${found}`, 'r') : found
  } finally {
    if (!isReturned) closeSync(found)
  }
}

/** Like `readFileSync`, within the restriction. */
export function readAllowed(path: string): Buffer {
  if ((restriction ?? backupRestriction) === undefined) return readFileSync(path)
  const descriptor = openToRead(path)
  try {
    return readFileSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
}

/** Drops root for good. @throws if this process may not change its user, as in a container without that capability. */
export function become(user: Owner): void {
  try {
    setIds(user)
  } catch (cause) {
    throw cannotBecome(user, cause)
  }
  restriction = undefined
  hasDroppedRoot = true
}

function cannotBecome({ name, uid }: Owner, cause: unknown): Error {
  const message = `cannot work as the home's owner, the user ${name ?? uid}; run the command as that user`
  return Object.assign(new Error(message, { cause }), { code: 'wrong-user' })
}

/** Sets the real, effective and saved ids. `tryAs` runs this function's source text. */
function setIds({ uid, gid, name }: Owner): void {
  if (name === undefined) process.setgroups?.([gid])
  else (process as { initgroups?(name: string, gid: number): void }).initgroups?.(name, gid)
  process.setgid?.(gid)
  process.setuid?.(uid)
}

/** Asks the kernel whether a user has a right to a file, in a child process that becomes that user. A mode shows neither
 *  an ACL nor what a share allows. @returns the file's device and inode, or undefined if the user lacks the right. */
export function tryAs(user: Owner, right: 'R_OK' | 'W_OK' | 'X_OK', path: string): string | undefined {
  const script = `
    const [user, right, path] = JSON.parse(process.argv[1]);
    (${setIds})(user)
    if (right !== 'R_OK') fs.accessSync(path, fs.constants[right])
    const options = { bigint: true }
    const { dev, ino } = right === 'R_OK'
      ? fs.fstatSync(fs.openSync(path, fs.constants.O_NONBLOCK), options)
      : fs.statSync(path, options)
    process.stdout.write(dev + ' ' + ino)`
  const args = ['--disable-sigusr1', '--eval', script, JSON.stringify([user, right, path])]
  const { status, stdout, stderr, error } = spawnSync(process.execPath, args, { env: {}, encoding: 'utf8' })
  if (status === 0) return stdout
  // The user can kill the child, so only an error of the file system is an answer.
  if (/syscall: '(access|open|stat)'/.test(stderr ?? '')) return undefined
  throw cannotBecome(user, error ?? stderr)
}
