// Keeps a new backup from replacing the only remaining copy of a key, config.yaml or a fork record. The checks compare
// the new backup's draft with the earlier backup and the validator set. They use the draft rather than the home,
// because the home may change while they run.
import { statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type Fork, ForkFile } from '../../storage/index.ts'
import type { Validator } from '../../../core/types/index.ts'
import type { Settings } from '../config.ts'
import { isEncrypted } from '../encrypted-key.ts'
import { HomeError } from '../home-error.ts'
import { homePaths } from '../home-paths.ts'
import { publicKeyOfText } from '../key-identity.ts'
import { peerIdOfHome, publicVotingKeysOf } from '../keys.ts'
import { quietly } from '../../../util/quietly.ts'
import type { SignerAddress } from '../signer-address.ts'
import { isThere, readTextFile } from '../text.ts'
import { contentsIn, hashFiles, retiredKeyNames } from './contents.ts'

interface Replacement {
  readonly home: string
  /** Holds the earlier backup, if there is one. */
  readonly directory: string
  readonly settings: Settings
}

export const keptRemedy = 'choose another directory, or delete this one if it is obsolete'
const signerRemedy = ', or set the option "signer" to the remote signer that holds it now'
const [nodeKey, votingKey, vrfKey] = ['keys/node.seed', 'keys/voting.seed', 'keys/vrf.seed']

/** The draft must have the earlier backup's `config.yaml`, and each of its intact keys that was neither rotated nor moved to
 *  a signer. @throws HomeError */
export async function requireNoLostFiles(
  draft: string,
  { home, directory, settings }: Replacement,
): Promise<void> {
  const listed = contentsIn(directory)?.files
  if (listed === undefined) return
  const hashes = await hashFiles(directory)
  const isSaved = (name: string) => name in listed && listed[name] === hashes[name]
  const isDrafted = (name: string) => isThere(join(draft, name))
  const requireDrafted = (name: string, problem: string, remedy = '') => {
    if (isSaved(name) && !isDrafted(name))
      throw new HomeError(
        'missing',
        `${join(home, name)}: ${problem}, but the backup in ${directory} has it; copy it back${remedy}`,
      )
  }
  const otherKeys = (which: string) =>
    new HomeError('exists', `${directory}: it holds other keys than the home's, ${which}; ${keptRemedy}`)
  const { denylist, signer } = settings.config

  for (const name of retiredKeyNames(draft).filter((each) => isSaved(each) && isDrafted(each)))
    requireSameRetiredKey(name, draft, { home, directory })
  requireDrafted('config.yaml', 'missing', ', or write "{}" to it to use the defaults')
  requireDrafted(nodeKey, 'key file not found')
  const peerId = isSaved(nodeKey) ? peerIdOfHome(directory) : undefined
  const hasNewNodeKey = peerId !== undefined && peerId !== peerIdOfHome(draft)
  // A different node key means that the home was either recreated, which must not overwrite the old keys' backup, or
  // rotated. A rotation is recognized by the old peer id, which it puts on the denylist.
  if (hasNewNodeKey && !denylist.includes(peerId)) throw otherKeys(`those of ${peerId}`)
  if (!isDrafted(votingKey) && signer !== undefined && !isSocketIn(home, signer)) return
  requireDrafted(votingKey, 'key file not found', signerRemedy)

  const oldText = (name: string) => readTextFile(join(directory, name))
  const newText = (name: string) => readTextFile(join(draft, name))
  // A remote signer's home has no node key by which to recognize a rotation, so any change of its voting key file
  // counts as one.
  const isSigners = !(nodeKey in listed) && !isDrafted(nodeKey)
  const hasNewVotingKey = !isSaved(votingKey) || oldText(votingKey) !== newText(votingKey)
  if (hasNewNodeKey || (isSigners && hasNewVotingKey)) return
  const keyOf = (text: string) => publicKeyOfText(home, text) ?? text.trim()
  const changed = [votingKey, vrfKey].find(
    (name) => isSaved(name) && isDrafted(name) && keyOf(oldText(name)) !== keyOf(newText(name)),
  )
  if (changed !== undefined) throw otherKeys(`another ${changed}`)
  requireDrafted(vrfKey, 'key file not found')
}

/** Refuses a retired key that differs from its copy in the earlier backup. Retired keys never change, so this one must
 *  be damaged. If the backup's copy is unreadable, it may be replaced.
 *  @throws HomeError */
function requireSameRetiredKey(
  name: string,
  draft: string,
  { home, directory }: Omit<Replacement, 'settings'>,
): void {
  const retired = dirname(dirname(join(home, name)))
  const [saved, drafted] = [directory, draft].map((each) =>
    quietly(() => {
      const text = readTextFile(join(each, name))
      return publicKeyOfText(retired, text) ?? text.trim()
    }),
  )
  if (saved === undefined || saved === drafted) return
  throw new HomeError(
    'wrong-keys',
    `${join(home, name)}: it differs from the key in ${directory}; copy it back, or delete ${retired} if it is no longer needed`,
  )
}

/** Checks the draft's keys against the validator set, which detects a lost or replaced key even without an earlier
 *  backup.
 *  @throws HomeError */
export function requireValidatorKeys(
  draft: string,
  { home, settings }: Omit<Replacement, 'directory'>,
  validators: readonly Validator[],
): void {
  const { signer } = settings.config
  if (!isThere(join(draft, nodeKey)) || (signer !== undefined && !isSocketIn(home, signer))) return
  const [voting, vrf] = [votingKey, vrfKey].map((name) =>
    isThere(join(draft, name)) ? readTextFile(join(draft, name)) : undefined,
  )
  if (voting === undefined)
    throw new HomeError(
      'missing',
      `${join(home, votingKey)}: key file not found; copy it back${signerRemedy}`,
    )
  const peerId = peerIdOfHome(draft)
  const own = validators.find((each) => each.peerId === peerId && each.power > 0)
  if (own === undefined) return
  const refusal = (name: string) =>
    new HomeError(
      'wrong-keys',
      `${join(home, name)}: missing, or not the key of this node's validator; copy it back from a backup`,
    )
  if ((publicKeyOfText(home, voting) ?? own.votingKey) !== own.votingKey) throw refusal(votingKey)
  if (!isEncrypted(voting) && !isEncrypted(vrf ?? '') && publicVotingKeysOf(draft).vrfKey !== own.vrfKey)
    throw refusal(vrfKey)
}

/** Whether the signer's socket is in this home, so that the home holds the signer's keys too. Compares inodes, because
 *  either path may lead through a symlink. */
function isSocketIn(home: string, signer: SignerAddress): boolean {
  const own = statSync(home)
  const other = 'path' in signer ? quietly(() => statSync(dirname(signer.path))) : undefined
  return other?.dev === own.dev && other.ino === own.ino
}

/** Refuses a draft that lacks a fork, or the operator's resolution of one, that the earlier backup has. A node never
 *  discards these records, and without them a restored node could follow the wrong branch. @throws HomeError */
export async function requireNoLostForks(draft: string, { home, directory }: Replacement): Promise<void> {
  const forksIn = (each: string) => new ForkFile(homePaths(each).forks).load()
  const drafted = await forksIn(draft)
  // If the earlier backup's file is damaged, there is nothing to lose by replacing it.
  const saved = await forksIn(directory).catch(() => [])
  const isDrafted = ({ height, followed }: Fork) =>
    drafted.some((each) => each.height === height && (followed === undefined || each.followed !== undefined))
  if (saved.every(isDrafted)) return
  throw new HomeError(
    'missing',
    `${homePaths(home).forks}: it lacks forks or their resolutions that the backup in ${directory} has; stop the node and copy that file back`,
  )
}
