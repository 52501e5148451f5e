// Edits files of settings that a running node reloads.
import { chmodSync, lchownSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { homePaths } from '../state/home/home-paths.ts'
import { behindLinks, replaceFileSync } from '../state/storage/whole-file.ts'
import { quietly } from '../util/quietly.ts'
import { Failure } from './errors.ts'

interface Wording {
  /** What the file holds. */
  readonly subject: string
  /** What to do if it cannot be replaced. */
  readonly remedy: string
}

/** Otherwise one command could undo another's simultaneous change. */
export async function whileLocked<T>(
  path: string,
  action: () => T,
  { subject, remedy }: Wording,
): Promise<T> {
  const lock = `${behindLinks(path)}.lock`
  try {
    if (!(await until(() => tryLock(lock))))
      throw new Failure(`${lock}: another command is changing ${subject}; if none is, delete this file`)
    try {
      return action()
    } finally {
      rmSync(lock)
    }
  } catch (error) {
    if (!['EROFS', 'EBUSY'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    throw new Failure(`${path}: it is read-only or mounted as a single file; ${remedy}`)
  }
}

export async function until(
  condition: () => boolean | Promise<boolean>,
  waitMaxMs = 5_000,
): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < waitMaxMs; waitedMs += 50) {
    if (await condition()) return true
    await pause(50)
  }
  return false
}

function tryLock(path: string): boolean {
  try {
    writeFileSync(path, '', { flag: 'wx' })
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false
    throw error
  }
}

export function rewrite(path: string, text: string): void {
  const target = behindLinks(path)
  const before = statSync(target, { throwIfNoEntry: false })
  replaceFileSync(target, text, { mode: before?.mode ?? 0o666 })
  // The umask applies to a new file, and could take the node's right to read it. A share may refuse the change.
  if (before?.isFile()) quietly(() => chmodSync(target, before.mode))
  // The node may be allowed to read the file only as its owner or by its group. A new file in a home that only root can
  // write to goes to the owner of the keys.
  const owner = before ?? quietly(() => statSync(homePaths(dirname(target)).keys))
  if (owner !== undefined && process.geteuid?.() === 0) lchownSync(target, owner.uid, owner.gid)
}
