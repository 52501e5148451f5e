// Keeps a new backup from replacing the only copy of a key that the home has lost.
import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Settings } from '../config.ts'
import { HomeError } from '../home-error.ts'
import { homePaths } from '../home-paths.ts'
import { peerIdOfHome } from '../keys.ts'
import { quietly } from '../root-access.ts'
import type { SignerAddress } from '../signer-address.ts'
import { isThere, readFile } from '../text.ts'
import { contentsIn, hashFiles } from './contents.ts'

interface Replacement {
  readonly home: string
  /** Holds the earlier backup, if there is one. */
  readonly directory: string
  readonly settings: Settings
}

export const keptRemedy = 'choose another directory, or delete this one if it is obsolete'

/** Each intact key of the earlier backup must still be in the home, unless it was rotated or has moved to a signer.
 *  @throws HomeError */
export async function requireNoLostKeys({ home, directory, settings }: Replacement): Promise<void> {
  const listed = contentsIn(directory)?.files
  if (listed === undefined) return
  const hashes = await hashFiles(directory)
  const isSaved = (name: string) => name in listed && listed[name] === hashes[name]
  const { nodeSeed, votingSeed, vrfSeed } = homePaths(home)
  const { denylist, signer } = settings.config
  const otherKeys = (owner: string) =>
    new HomeError(
      'exists',
      `${directory}: it holds other keys than the home's, those of ${owner}; ${keptRemedy}`,
    )
  const lost = (path: string, remedy = '') =>
    new HomeError(
      'missing',
      `${path}: key file not found, but the backup in ${directory} has it; copy it back${remedy}`,
    )

  // A home that was set up anew has another node key. So has one after a rotation, which denies the old peer id.
  const peerId = isSaved('keys/node.seed') ? peerIdOfHome(directory) : undefined
  if (peerId !== undefined && peerId !== peerIdOfHome(home) && !denylist.includes(peerId))
    throw otherKeys(peerId)

  if (!isSaved('keys/voting.seed')) return
  if (!isThere(votingSeed)) {
    if (signer !== undefined && !isSocketIn(home, signer)) return
    throw lost(votingSeed, ', or set the option "signer" to the remote signer that holds it now')
  }
  // The files are compared, because they may be encrypted. A VRF key belongs to its voting key, and is rotated with it.
  const isUnchanged = readFile(votingSeed).equals(readFile(homePaths(directory).votingSeed))
  if (isUnchanged && isSaved('keys/vrf.seed') && !isThere(vrfSeed)) throw lost(vrfSeed)
  // A signer's home has no node key, unless it was set up anew.
  if (!isUnchanged && !('keys/node.seed' in listed) && isThere(nodeSeed)) throw otherKeys('a signer')
}

/** Compares inodes, because either path may lead through a symlink. */
function isSocketIn(home: string, signer: SignerAddress): boolean {
  const own = statSync(home)
  const other = 'path' in signer ? quietly(() => statSync(dirname(signer.path))) : undefined
  return other?.dev === own.dev && other.ino === own.ino
}
