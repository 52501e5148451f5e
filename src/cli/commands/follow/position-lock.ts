// Restricts a position file to one reader. The lock is LevelDB's, on the file LOCK of an empty database beside it. The
// system releases it when the process exits, so it never goes stale. python/diseq_verify.py takes the same lock.
import { mkdirSync, readdirSync, rmSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { Level } from 'level'
import { requireRootsPath } from '../../../state/home/root-paths.ts'
import { behindLinks } from '../../../state/storage/whole-file.ts'
import { quietly } from '../../../util/quietly.ts'
import { Failure } from '../../errors.ts'

type Unlock = () => Promise<void>

/** Undefined if the file cannot be locked, as on a read-only disk. @throws Failure if another process has the lock.
 *  @throws HomeError if this process is root, and another user has created the lock. */
export async function lockPosition(name: string): Promise<Unlock | undefined> {
  const path = behindLinks(name)
  if (statSync(dirname(path), { throwIfNoEntry: false })?.isDirectory() !== true) return undefined
  const directory = join(dirname(path), `.${basename(path)}.lock`)
  // Root creates it first, so that no other user can take the name in /tmp, and no umask opens it to others.
  if (process.geteuid?.() === 0) quietly(() => mkdirSync(directory, 0o755))
  requireRootsPath(directory, { remedy: 'remove it' })
  for (const isRetry of [false, true]) {
    const lock = new Level(directory)
    try {
      await lock.open()
      return () => lock.close()
    } catch (error) {
      if (isHeld(error))
        throw new Failure(
          `${name} is in use by another reader; stop that one, or give each a file of its own`,
        )
      if (!isRetry) clear(directory)
    }
  }
  return undefined
}

/** LevelDB has the same code for a file system without locks. */
function isHeld(error: unknown): boolean {
  const { code, message = '' } = ((error as Error).cause ?? {}) as { code?: string; message?: string }
  return code === 'LEVEL_LOCKED' && !/No locks available|not (supported|implemented)/i.test(message)
}

/** A full disk or a power loss can damage the database. It has no content, so all but its lock file can go. */
function clear(directory: string): void {
  try {
    for (const file of readdirSync(directory)) if (file !== 'LOCK') rmSync(join(directory, file))
  } catch {
    // The second attempt fails too.
  }
}
