// Stores every validator set after the genesis set, keyed by the height at which it takes effect. Also stores each
// set's link, which proves the set to other nodes: the header and finalization of the preceding block (protocol §3.8).
import {
  ByteWriter,
  decodeAll,
  decodeAnySet,
  maxConfigurableBytes,
  maxSetLinks,
  maxSetLinksBytes,
} from '../../core/codec/index.ts'
import { sha256 } from '../../core/crypto/native/index.ts'
import type { Height, SetLink, ValidatorSet } from '../../core/types/index.ts'
import { headPiecesOf } from './block-records.ts'
import { type CheckedStore, checked } from './checked-store.ts'
import { corrupted } from './errors.ts'
import type { KeyValueStore, WriteOperation } from './key-value.ts'
import { allOf, heightKey, heightOfKey, metaKeys } from './keys.ts'

/** A validator set, in effect from the height `from` until the next set. */
export interface StoredSet {
  readonly from: Height
  readonly set: ValidatorSet
}

/** A link up to a pruned chain's first whole block. Below the oldest header nothing ties it to the chain, and former
 *  validators may have forged it, so it is only served. */
export interface OlderLink extends Omit<SetLink, 'set'> {
  readonly from: Height
  readonly set: ValidatorSet
}

export function putSet({ from, set }: StoredSet): WriteOperation[] {
  return [{ type: 'put', key: heightKey('validatorSet', from), value: set.bytes }]
}

/** The validator sets that this node has verified, except the genesis set, oldest first. Unless it has had the whole
 *  chain, none starts below the oldest header. @throws StorageError `corrupted`. */
export async function readTiedSets(store: CheckedStore, firstHeight: Height): Promise<StoredSet[]> {
  const sets = await readServedSets(store)
  if (areOwn(store, sets, firstHeight)) return sets
  for await (const key of store.keys(allOf('header'))) {
    const oldest = heightOfKey(key)
    const first = sets.findLast(({ from }) => from <= oldest)
    return [...(first ? [{ ...first, from: oldest }] : []), ...sets.filter(({ from }) => from > oldest)]
  }
  return sets.slice(-1)
}

/** The operations by which a node that prunes up to a height keeps trusting the sets that it has verified. */
export async function keepOwnSets(
  store: KeyValueStore,
  { firstHeight, whole }: { readonly firstHeight: Height; readonly whole: Height },
): Promise<WriteOperation[]> {
  const sets = await readServedSets(store)
  const isNeeded = sets.some(({ from }) => from <= whole) && areOwn(store, sets, firstHeight)
  return isNeeded ? [{ type: 'put', key: metaKeys.ownSets, value: digestOf(sets, whole) }] : []
}

function areOwn(store: Pick<KeyValueStore, 'get'>, sets: readonly StoredSet[], firstHeight: Height): boolean {
  if (sets.every(({ from }) => from > firstHeight)) return true
  const digest = store.get(metaKeys.ownSets)
  return digest !== undefined && Buffer.compare(digest, digestOf(sets, firstHeight)) === 0
}

function digestOf(sets: readonly StoredSet[], upTo: Height): Uint8Array {
  const lines = sets.filter(({ from }) => from <= upTo).map(({ from, set }) => `${from} ${set.hash}\n`)
  return sha256(Buffer.from(lines.join('')))
}

/** All stored sets, including those that rest on older links alone. @throws StorageError `corrupted`. */
export async function readServedSets(store: KeyValueStore): Promise<StoredSet[]> {
  const sets: StoredSet[] = []
  for await (const [key, bytes] of checked(store).iterate(allOf('validatorSet'))) {
    const from = heightOfKey(key)
    const decoded = decodeAnySet(bytes, sha256)
    if (!decoded.ok) throw corrupted(`validator set of height ${from}`, decoded.reason)
    sets.push({ from, set: decoded.value })
  }
  return sets
}

/** Links of the sets whose preceding block is final and above `after`, oldest first. Returns only as many as fit in one
 *  response. */
export async function readSetLinks(store: KeyValueStore, after: Height): Promise<SetLink[]> {
  const links: SetLink[] = []
  let sizeBytes = 0
  const range = { ...allOf('validatorSet'), gte: heightKey('validatorSet', after) }
  for await (const [key, set] of store.iterate(range)) {
    const last = heightOfKey(key) - 1
    if (last <= after) continue
    const proof = readLinkProof(store, last + 1)
    // The previous set's last block is not final yet.
    if (proof === undefined) break
    const { header, finalization } = proof
    links.push({ header, finalization, set })
    sizeBytes += header.length + finalization.length + set.length
    if (sizeBytes >= maxSetLinksBytes || links.length === maxSetLinks) break
  }
  return links
}

/** Saves the header and finalization that prove the set taking effect at `from`, so that they survive pruning. */
export function putLinkProof(from: Height, { header, finalization }: Omit<SetLink, 'set'>): WriteOperation {
  const value = new ByteWriter(8 + header.length + finalization.length)
    .bytes(header)
    .bytes(finalization)
    .finish()
  return { type: 'put', key: heightKey('setLink', from), value }
}

/** Header and finalization of the last block before a set takes effect; undefined if that block is not final yet. */
export function readLinkProof(
  store: Pick<KeyValueStore, 'get'>,
  from: Height,
): Omit<SetLink, 'set'> | undefined {
  const kept = store.get(heightKey('setLink', from))
  if (kept !== undefined) {
    const read = decodeAll(kept, (reader) => ({
      header: reader.bytes(maxConfigurableBytes),
      finalization: reader.bytes(maxConfigurableBytes),
    }))
    if (!read.ok) throw corrupted(`link to the validator set of height ${from}`, read.reason)
    return read.value
  }
  const head = store.get(heightKey('blockHead', from - 1))
  const header = store.get(heightKey('header', from - 1))
  if (head === undefined || header === undefined) return undefined
  return { header, finalization: headPiecesOf(from - 1, head).finalization }
}
