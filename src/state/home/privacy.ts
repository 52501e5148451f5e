// Keeps a home and its keys private to their owner. The database holds every message, so a local user who could read it
// would bypass the accounts' read restrictions.
import { chmodSync, statSync } from 'node:fs'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { quietly } from '../../util/quietly.ts'

const stickyBit = 0o1000

/** Removes all group and other permissions from the home, and from the database directory, which may be on another
 *  disk. A directory is left unchanged if it is shared like /tmp, or if this user does not own it, as with the top of
 *  a volume. */
export function makeHomePrivate(home: string): void {
  for (const path of [home, homePaths(home).database])
    quietly(() => {
      const { mode } = statSync(path)
      if ((mode & 0o077) !== 0 && (mode & stickyBit) === 0) chmodSync(path, mode & 0o7700)
    })
}

/** The key files of a home that other local users can read or replace. */
export function exposedKeyFiles(home: string): string[] {
  const { votingSeed, vrfSeed, nodeSeed } = homePaths(home)
  return [votingSeed, vrfSeed, nodeSeed].filter(isExposed)
}

/** @throws HomeError if other local users can read or replace a key of the home. */
export function requirePrivateKeys(home: string): void {
  for (const path of exposedKeyFiles(home)) requirePrivateKey(path)
}

/** Refuses a key file that other users can access, instead of silently fixing its mode: the key may already have been
 *  copied, so the operator must be told. @throws HomeError */
export function requirePrivateKey(path: string): void {
  if (isExposed(path))
    throw new HomeError(
      'wrong-file',
      `${path}: other users can access this secret key; run "chmod 600" on it`,
    )
}

/** Whether other users can read or write the file. Group access is allowed if the file belongs to another user,
 *  because that is how a container gets a mounted secret. */
function isExposed(path: string): boolean {
  const stats = quietly(() => statSync(path))
  if (process.platform === 'win32' || stats === undefined || !stats.isFile()) return false
  return (stats.mode & (stats.uid === process.geteuid?.() ? 0o066 : 0o006)) !== 0
}
