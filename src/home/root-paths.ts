// Root uses its own rights in a directory only if no other user can change it, or the way to it. Otherwise that user could
// put another directory in its place after any check.
import { lstatSync, readlinkSync, type Stats } from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'
import { behindLinks } from '../storage/whole-file.ts'
import { quietly } from '../util/quietly.ts'
import { HomeError } from './home-error.ts'

/** As in Linux. */
export const linksMax = 40

interface Entry {
  readonly path: string
  /** Undefined if it is missing. */
  readonly stats: Stats | undefined
}

interface Options {
  /** What the operator can do instead. */
  readonly remedy: string
  /** A user to whose rights root limits itself there. Its directories, and those that it shares, are its own concern. */
  readonly limitedTo?: number
  /** Whether the caller reserves a missing directory in one such as /tmp. */
  readonly isReserved?: boolean
}

/** Does nothing unless this process is root. @throws HomeError */
export function requireRootsPath(
  directory: string,
  { remedy, limitedTo = 0, isReserved = false }: Options,
): void {
  if (process.geteuid?.() !== 0) return
  // In a user namespace, the host's root has another number.
  const trusted = [0, lstatSync('/').uid, limitedTo]
  const refusal = (reason: string) => new HomeError('wrong-config', `${directory}: ${reason} ${remedy}`)
  const closed: string[] = []
  let last: Entry | undefined
  for (const entry of entriesOn(directory)) {
    const { path, stats } = entry
    // Nobody else can reach it.
    if (closed.some((each) => path.startsWith(`${each}/`))) continue
    if (stats === undefined && isReserved) return
    if (stats === undefined) break
    if (!trusted.includes(stats.uid))
      throw refusal(`the user ${stats.uid} owns ${path}, and could redirect root;`)
    last = entry
    if (!stats.isDirectory()) continue
    // In a sticky directory such as /tmp, users can replace only their own entries.
    if (limitedTo === 0 && isShared(stats) && !(stats.mode & 0o1000)) break
    if (stats.uid === 0 && !(stats.mode & (stats.gid === 0 ? 0o001 : 0o011))) closed.push(path)
  }
  if (limitedTo === 0 && last?.stats !== undefined && isShared(last.stats))
    throw refusal(`other users can write to ${last.path}; run "chmod go-w" on it, or`)
}

/** For a file that is replaced, and has its lock and its temporary copies beside it. @throws HomeError */
export function requireRootsFile(path: string, option: string): void {
  const remedy = `let ${option} name a file in a directory of root's, or run this as another user`
  for (const each of [path, dirname(behindLinks(path))]) requireRootsPath(each, { remedy })
}

/** An ACL that lets a user write sets the group's bit. */
export function isShared(stats: Stats): boolean {
  return stats.isDirectory() && (stats.mode & 0o022) !== 0
}

/** The entries that the kernel passes on the way to a path, up to the first missing one. Each follows its directory, so
 *  nothing that has passed a check can change afterwards. */
function* entriesOn(given: string): Generator<Entry, void> {
  const names = (isAbsolute(given) ? given : `${process.cwd()}/${given}`).split('/')
  let directory = '/'
  for (let links = 0, name = names.shift(); name !== undefined && links <= linksMax; name = names.shift()) {
    const path = name === '..' ? dirname(directory) : join(directory, name)
    const stats = quietly(() => lstatSync(path))
    yield { path, stats }
    if (stats === undefined) return
    if (!stats.isSymbolicLink()) directory = path
    else {
      const target = readlinkSync(path)
      names.unshift(...target.split('/'))
      if (isAbsolute(target)) directory = '/'
      links += 1
    }
  }
}
