// Keeps a home and its keys private to their user. The database holds every message, whatever the accounts allow.
import { chmodSync, statSync } from 'node:fs'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { quietly } from '../../util/quietly.ts'

const stickyBit = 0o1000

/** Takes away the rights of the group and of others from the home, and from the database, which may be on another disk.
 *  A directory that this user does not own, such as the top of a volume, or that is shared like /tmp, stays as it is. */
export function closeHome(home: string): void {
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

/** The key may have been copied already, so its owner must learn of it. @throws HomeError */
export function requirePrivateKey(path: string): void {
  if (isExposed(path))
    throw new HomeError(
      'wrong-file',
      `${path}: other users can access this secret key; run "chmod 600" on it`,
    )
}

/** A file of another user may be readable by its group, because that is how a container gets a mounted secret. */
function isExposed(path: string): boolean {
  const stats = quietly(() => statSync(path))
  if (process.platform === 'win32' || stats === undefined || !stats.isFile()) return false
  return (stats.mode & (stats.uid === process.geteuid?.() ? 0o066 : 0o006)) !== 0
}
