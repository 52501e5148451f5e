// A node's secret key files: three 32-byte seeds in hex, readable only by their owner.
import { randomBytes } from 'node:crypto'
import { rmSync, statSync } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import { peerIdOf } from '../../core/codec/index.ts'
import {
  fromHex,
  publicKeyOf,
  toHex,
  vrfPublicKeyOf,
  vrfSeedFromVotingSeed,
} from '../../core/crypto/native/index.ts'
import {
  behindLinks,
  exists,
  makeFolderSync,
  removeDraftsOf,
  replaceFileSync,
} from '../storage/whole-file.ts'
import type { PeerId, PublicKey, VrfPublicKey } from '../../core/types/index.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { recordKeyTexts } from './key-identity.ts'
import { readPassphrases } from './passphrase.ts'
import { isEncrypted, newSalt, decryptKey, encryptKey } from './encrypted-key.ts'
import { isThere, plainHex, readTextFile } from './text.ts'

/** Secrets of 32 bytes each. */
export interface NodeKeys {
  /** Signs votes, pool commitments and proposals. */
  readonly votingSeed: Uint8Array
  /** The VRF key for leader election. Derived from the voting seed unless it has its own file. */
  readonly vrfSeed: Uint8Array
  /** The libp2p identity; signs batches. */
  readonly nodeSeed: Uint8Array
}

interface PublicKeys {
  readonly votingKey: PublicKey
  readonly vrfKey: VrfPublicKey
  readonly nodeKey: PublicKey
  readonly peerId: PeerId
}

/** Generates keys from the system's secure random source. */
export function randomKeys({ hasOwnVrfSecret = false } = {}): NodeKeys {
  const votingSeed = randomSeed()
  const vrfSeed = hasOwnVrfSecret ? randomSeed() : vrfSeedFromVotingSeed(votingSeed)
  return { votingSeed, vrfSeed, nodeSeed: randomSeed() }
}

export function publicKeysOf({ votingSeed, vrfSeed, nodeSeed }: NodeKeys): PublicKeys {
  const nodeKey = publicKeyOf(nodeSeed)
  return {
    votingKey: publicKeyOf(votingSeed),
    vrfKey: vrfPublicKeyOf(vrfSeed),
    nodeKey,
    peerId: peerIdOf(nodeKey),
  }
}

export function publicVotingKeysOf(home: string): Pick<PublicKeys, 'votingKey' | 'vrfKey'> {
  return publicKeysOfSeeds(readVotingKeys(home))
}

export function publicKeysOfSeeds({
  votingSeed,
  vrfSeed,
}: Omit<NodeKeys, 'nodeSeed'>): Pick<PublicKeys, 'votingKey' | 'vrfKey'> {
  return { votingKey: publicKeyOf(votingSeed), vrfKey: vrfPublicKeyOf(vrfSeed) }
}

export function hasKeys(home: string): boolean {
  const paths = homePaths(home)
  return hasContent(paths.votingSeed) || hasContent(paths.nodeSeed)
}

/** Whether the home has a node key but no voting key, so its validator, if any, uses a remote signer. */
export function hasNodeKeyAlone(home: string): boolean {
  const { nodeSeed, votingSeed } = homePaths(home)
  return hasContent(nodeSeed) && !hasContent(votingSeed)
}

/** Whether this is a dedicated signer's home: it has a voting key, but no node key, and no node has run in it. */
export function isSignerHome(home: string): boolean {
  const { nodeSeed, votingSeed, database } = homePaths(home)
  return hasContent(votingSeed) && !isThere(nodeSeed) && !exists(database)
}

/** Writes new keys and fsyncs them before returning, because a lost key is a lost validator.
 *  @throws HomeError 'exists' instead of overwriting keys. */
export function writeKeys(home: string, keys: NodeKeys): void {
  const paths = homePaths(home)
  if (hasKeys(home)) {
    throw new HomeError(
      'exists',
      `${paths.keys}: keys already exist and are never overwritten; use another home`,
    )
  }
  makeFolderSync(paths.keys, 0o700)
  const hasOwnVrfSecret = toHex(keys.vrfSeed) !== toHex(vrfSeedFromVotingSeed(keys.votingSeed))
  const seeds: [path: string, seed: Uint8Array][] = [
    ...(hasOwnVrfSecret ? [[paths.vrfSeed, keys.vrfSeed] satisfies [string, Uint8Array]] : []),
    [paths.nodeSeed, keys.nodeSeed],
    // Written last, so a home with a voting seed is complete.
    [paths.votingSeed, keys.votingSeed],
  ]
  const written: string[] = []
  try {
    for (const [path, seed] of seeds) {
      writeSeed(path, seed)
      written.push(path)
    }
  } catch (error) {
    // These keys were never published, so the next call can generate new ones.
    for (const path of written) rmSync(path, { force: true })
    throw error
  }
}

/** Reads the keys of a home. @throws HomeError 'missing' or 'wrong-keys' with the file. */
export function readKeys(home: string): NodeKeys {
  return { ...readVotingKeys(home), nodeSeed: readNodeSeed(home) }
}

/** Reads the keys that a remote signer needs. @throws HomeError like `readKeys`. */
export function readVotingKeys(home: string): Omit<NodeKeys, 'nodeSeed'> {
  const paths = homePaths(home)
  const remedy = remedyFor(home)
  const votingSeed = readSeed(paths.votingSeed, remedy)
  const vrfSeed = isThere(paths.vrfSeed) ? readSeed(paths.vrfSeed) : vrfSeedFromVotingSeed(votingSeed)
  return { votingSeed, vrfSeed }
}

/** Reads the node key, the only key needed with a remote signer. @throws HomeError like `readKeys`. */
export function readNodeSeed(home: string): Uint8Array {
  const remedy = remedyFor(home)
  return readSeed(homePaths(home).nodeSeed, remedy)
}

/** Checks the key files without asking for a passphrase. A signer needs no node key, and its nodes no voting key.
 *  @throws HomeError like `readKeys`. */
export function requireIntactKeys(home: string): void {
  const { votingSeed, vrfSeed, nodeSeed, database } = homePaths(home)
  if (exists(database) || !hasKeys(home)) readNodeSeed(home)
  for (const path of [votingSeed, vrfSeed, nodeSeed])
    if (isThere(path) && !(hasContent(path) && isEncrypted(readTextFile(path)))) readSeed(path)
}

/** Peer id of the home's node. @throws HomeError as `readKeys`. */
export function peerIdOfHome(home: string): PeerId {
  return publicNodeKeyOf(home).peerId
}

/** The node's public key and peer id. @throws HomeError like `readKeys`. */
export function publicNodeKeyOf(home: string): Pick<PublicKeys, 'peerId' | 'nodeKey'> {
  const nodeKey = publicKeyOf(readNodeSeed(home))
  return { peerId: peerIdOf(nodeKey), nodeKey }
}

/** Advice for a missing or damaged key. Its second half is for key files that a full disk truncated when they were
 *  created. */
const restore =
  'restore it from your backup, or, if these keys were never used, delete the "keys" directory and generate new ones'

/** The advice to give if one of the home's key files is missing.
 *  @throws HomeError 'not-mounted' if a previously used home has no keys at all. */
function remedyFor(home: string): string {
  const paths = homePaths(home)
  requireDisk(paths.votingSeed)
  if (isSignerHome(home))
    return "if this is a remote signer's home, use its node's home instead; otherwise restore it from your backup"
  if (hasNodeKeyAlone(home) && !isThere(paths.votingSeed))
    return 'if a remote signer holds it, set the option "signer", and run commands that need the key on the signer\'s home; otherwise restore it from your backup'
  if (hasKeys(home)) return restore
  if (!exists(paths.signingRecord) && !exists(paths.database))
    return 'generate keys with "diseq keys --home DIR"'
  throw new HomeError(
    'not-mounted',
    `${paths.keys}: this home's keys are missing; mount their disk if they are on a separate one, or restore them from your backup`,
  )
}

function randomSeed(): Uint8Array {
  return new Uint8Array(randomBytes(32))
}

/** Encrypts a home's voting and VRF keys, or decrypts them if `passphrase` is undefined. The node key stays
 *  unencrypted, so that a node with a remote signer starts without a passphrase. */
export function sealKeys(home: string, passphrase: string | undefined): void {
  const { votingSeed, vrfSeed } = homePaths(home)
  const salt = newSalt()
  const seeds = [vrfSeed, votingSeed].filter(hasContent).map((path) => ({ path, seed: readSeed(path) }))
  for (const { path, seed } of seeds) {
    const text =
      passphrase === undefined ? toHex(seed) : encryptKey(seed, { name: basename(path), passphrase, salt })
    recordKeyTexts(home, seed, [readTextFile(path), text])
    replaceFileSync(path, `${text}\n`, { mode: 0o600 })
    // A killed command may have left an unencrypted copy.
    removeDraftsOf(path)
  }
}

function writeSeed(path: string, seed: Uint8Array): void {
  if (!hasContent(path)) rmSync(path, { force: true })
  replaceFileSync(path, `${toHex(seed)}\n`, { mode: 0o600, isNew: true })
}

/** Empty files, which older releases could leave on a full disk, hold no key. */
function hasContent(path: string): boolean {
  return (statSync(path, { throwIfNoEntry: false })?.size ?? 0) > 0
}

/** @throws HomeError 'not-mounted' if a key or its directory is a dangling symlink. The disk may be mounted later, and
 *  new keys would create a different validator. */
function requireDisk(path: string): void {
  for (const link of [path, dirname(path)]) {
    const target = behindLinks(link)
    if (target === resolve(link) || target === link || exists(target)) continue
    const message = `${link}: the symlink target ${target} does not exist; mount its disk`
    throw new HomeError('not-mounted', message)
  }
}

function readSeed(path: string, remedy = restore): Uint8Array {
  requireDisk(path)
  if (!hasContent(path)) throw new HomeError('missing', `${path}: key file not found; ${remedy}`)
  const content = readTextFile(path)
  if (isEncrypted(content)) return openSeed(path, content)
  const text = plainHex(content)
  if (!/^[0-9a-f]{64}$/.test(text)) {
    throw new HomeError('wrong-keys', `${path}: expected 64 hex digits; ${restore}`)
  }
  return fromHex(text)
}

function openSeed(path: string, text: string): Uint8Array {
  let opened: ReturnType<typeof decryptKey> = 'refused'
  for (const passphrase of readPassphrases(path))
    if (opened === 'refused') opened = decryptKey(text, { name: basename(path), passphrase })
  if (opened === 'damaged')
    throw new HomeError('wrong-keys', `${path}: the encrypted key is corrupted; ${restore}`)
  if (opened === 'refused') throw new HomeError('wrong-keys', `${path}: incorrect passphrase`)
  return opened
}
