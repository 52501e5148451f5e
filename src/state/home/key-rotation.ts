// Replaces a node's keys within its home, which keeps the chain, the pending messages, the settings and the accounts. To
// the network, the new keys are another validator (protocol S10).
import { readdirSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { rulesOf } from '../../core/codec/index.ts'
import { publicKeyOf } from '../../core/crypto/native/index.ts'
import {
  LevelStore,
  lockRecord,
  newRecordOf,
  readRecord,
  readServedSets,
  readSigningNumber,
} from '../storage/index.ts'
import { exists, makeFolderSync, replaceFileSync } from '../storage/whole-file.ts'
import type { Genesis, PeerId, PublicKey } from '../../core/types/index.ts'
import { loadConfig } from './config.ts'
import { readGenesisFile } from './genesis.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import {
  hasNodeKeyAlone,
  isSignerHome,
  peerIdOfHome,
  publicKeysOf,
  readKeys,
  readVotingKeys,
} from './keys.ts'
import { quietly } from '../../util/quietly.ts'
import { isThere, readFile } from './text.ts'

interface Rotation {
  readonly peerId: PeerId
  /** The directory of the old keys and their signing record. */
  readonly retired: string
}

/** The key files, in the order in which they are replaced. The voting key is last, so a rotation is complete once it
 *  is in place. */
const seeds = ['nodeSeed', 'vrfSeed', 'votingSeed'] as const
const nextFolder = 'next'
const retiredFolder = 'retired'
/** A marker file beside the new keys. It means that they may already have signed in another copy of this home. */
const distrustName = 'may-have-signed'

/** The directory in which new keys wait until the rotation finishes, laid out like a home. It is inside `keys/`, so
 *  that they are on the same disk as the current keys, which may be a specially protected one. */
export function waitingHome(home: string): string {
  return join(homePaths(home).keys, nextFolder)
}

/** Like `waitingHome`. @throws HomeError if this home's keys cannot be rotated. */
export function nextKeysHome(home: string): string {
  const { genesis } = homePaths(home)
  if (readGenesisFile(genesis).faultModel === 'synchronous')
    throw new HomeError('contradiction', 'the synchronous fault model does not allow changes of keys')
  if (hasNodeKeyAlone(home) || isSignerHome(home) || loadConfig({ home, env: {} }).signer !== undefined)
    throw new HomeError(
      'contradiction',
      `${home}: its validator uses a remote signer; generate new keys in a new home, as in "Rotate the keys" in docs/run/signer.md`,
    )
  return waitingHome(home)
}

/** The peer id of the new keys, while they wait for `finishRotation`. */
export function waitingPeerId(home: string): PeerId | undefined {
  const next = waitingHome(home)
  return exists(homePaths(next).nodeSeed) ? peerIdOfHome(next) : undefined
}

/** The directories of the keys that rotations have replaced, each in the layout of a home. */
export function retiredHomes(home: string): string[] {
  const folder = join(homePaths(home).keys, retiredFolder)
  return (exists(folder) ? readdirSync(folder) : [])
    .filter((name) => /^before-[0-9a-f]{16}$/.test(name))
    .sort()
    .map((name) => join(folder, name))
    .filter((each) => isThere(homePaths(each).votingSeed))
}

/** Marks the new keys of an unfinished rotation, if any, so that they start with a signing recovery. They need their
 *  own marker, because the current key's recovery may have ended by the time they are put in place. */
export function distrustWaitingKeys(home: string): void {
  const next = waitingHome(home)
  if (exists(next)) replaceFileSync(join(next, distrustName), '')
}

/** Checks that a copy of the key files is not a mix of old and new keys, which can happen because a rotation replaces
 *  them one at a time. Call it after copying them. @throws HomeError */
export function requireWholeKeySet(copy: string, home: string): void {
  const next = waitingHome(home)
  const textOf = (each: string, name: (typeof seeds)[number]) =>
    quietly(() => readFile(homePaths(each)[name]).toString('hex'))
  const isSame = (one: string, name: (typeof seeds)[number]) => textOf(one, name) === textOf(copy, name)
  // The order of the two checks matters: a rotation that finishes between them escapes the first, but fails the second.
  const isHalfRotated =
    exists(homePaths(next).votingSeed) && isSame(next, 'nodeSeed') && !isSame(next, 'votingSeed')
  if (isHalfRotated || !seeds.every((name) => isSame(home, name)))
    throw new HomeError(
      'contradiction',
      `${home}: its keys are being replaced; repeat the backup once that is complete, as after "diseq keys --rotate --finish"`,
    )
}

/** Puts the waiting keys in place. After an interruption, the next call completes the work.
 *  @param onRetired called with the old peer id, before any key is replaced.
 *  @throws HomeError; StorageError `home-locked` while the node is running. */
export async function finishRotation(
  home: string,
  onRetired: (peerId: PeerId) => Promise<void>,
): Promise<Rotation> {
  const [paths, next] = [homePaths(home), nextKeysHome(home)]
  if (!exists(homePaths(next).votingSeed))
    throw new HomeError('missing', `${home}: no new keys are waiting; "diseq keys --rotate" generates them`)
  const genesis = readGenesisFile(paths.genesis)
  const { votingKey, peerId } = publicKeysOf(readKeys(next))
  const oldKey = publicKeyOf(readVotingKeys(home).votingSeed)
  const retired = join(paths.keys, retiredFolder, `before-${votingKey.slice(0, 16)}`)
  const database = exists(paths.database) ? await LevelStore.open(paths.database) : undefined
  let unlock = async () => {}
  try {
    unlock = await lockRecord(paths.signingRecord)
    if (oldKey !== votingKey) {
      const sets = database === undefined ? [] : await readServedSets(database)
      requireDispensable(oldKey, { ...genesis, ...sets.at(-1)?.set })
      const number = database === undefined ? 0 : readSigningNumber(database)
      // Copy the old keys and signing record even if an interrupted call has done so, because the node may have signed
      // more since. Once the record is the new key's, the retired copy must not be overwritten.
      const hasOldRecord = !isRecordOf(votingKey, paths.signingRecord)
      if (hasOldRecord) copyFiles(home, retired, ['signingRecord', ...seeds])
      await onRetired(peerIdOfHome(retired))
      // Forget the incoming validators that were approved with the old key. If that key was stolen, the thief may have
      // signed a change request, which would otherwise keep admitting the thief's nodes here.
      rmSync(paths.incoming, { force: true })
      // A crash between the next two writes is safe: the signing record then belongs to another key than the voting
      // key, so a node refuses to start.
      const chain = { genesisHash: genesis.hash, faultModel: genesis.faultModel }
      const mayHaveSigned =
        exists(join(next, distrustName)) || isRecovering(retired, { ...chain, votingKey: oldKey })
      const record = newRecordOf({ ...chain, votingKey }, number, mayHaveSigned ? Date.now() : undefined)
      if (hasOldRecord || mayHaveSigned) replaceFileSync(paths.signingRecord, record, { mode: 0o600 })
      copyFiles(next, home, seeds)
    }
    rmSync(next, { recursive: true })
    return { peerId, retired }
  } finally {
    await unlock()
    await database?.close()
  }
}

/** Refuses the rotation unless the other validators are a quorum, because they must finalize the change request
 *  without this one. @throws HomeError */
function requireDispensable(
  key: PublicKey,
  set: Pick<Genesis, 'validators' | 'limits' | 'faultModel'>,
): void {
  const { powerTotal, quorum } = rulesOf(set).thresholds
  const power = set.validators.find(({ votingKey }) => votingKey === key)?.power ?? 0
  if (powerTotal - power >= quorum) return
  throw new HomeError(
    'contradiction',
    'the other validators are not a quorum, so the chain would halt without the old keys; start the node again, and see "With three validators" in docs/run/consortium.md',
  )
}

/** Whether the home's signing record is in recovery. One that cannot be decoded is assumed to be. */
function isRecovering(home: string, owner: Parameters<typeof readRecord>[0]): boolean {
  const path = homePaths(home).signingRecord
  if (!exists(path)) return false
  const bytes = readFile(path)
  return quietly(() => readRecord(owner, bytes).gap === undefined) !== true
}

function isRecordOf(votingKey: PublicKey, path: string): boolean {
  return exists(path) && Buffer.from(readFile(path)).includes(votingKey)
}

/** Copies the named files. If one is missing in `from`, it is deleted in `to`. */
function copyFiles(
  from: string,
  to: string,
  names: readonly ('signingRecord' | (typeof seeds)[number])[],
): void {
  for (const name of names) {
    const [source, target] = [homePaths(from)[name], homePaths(to)[name]]
    makeFolderSync(dirname(target), 0o700)
    if (exists(source)) replaceFileSync(target, readFile(source), { mode: 0o600 })
    else rmSync(target, { force: true })
  }
}
