// Verifies that data is present in or absent from the trie after a block. `core/trie/verify.ts` checks the paths; this file
// binds their root to a final header.
import { bytesToHex, requireBytes, hexToBytes } from '../core/codec/index.ts'
import { eraStart } from '../core/sequencing/eras.ts'
import {
  checkAbsence,
  checkInclusion,
  keyOfData,
  type MerkleProof,
  type ProvenTries,
  readAbsenceProofValue,
  readProofValue,
} from '../core/trie/verify.ts'
import type { Hash, Height } from '../core/types/index.ts'
import { verdictOn } from './carried-sets.ts'
import { type FinalBlockHeader, finalised, readHeader } from './final-header.ts'
import { proofTypes } from './formats.ts'
import { fieldsOf, hasField, hexOf } from './json.ts'
import { ensure, type Verdict } from './refusals.ts'
import { setAt, type Trust } from './trust.ts'

export interface ProvenKey {
  readonly kind: 'trie'
  readonly key: Hash
  /** Data under the key; undefined if the key is absent from the whole chain or, with eras, from the header's era. */
  readonly data: Uint8Array<ArrayBuffer> | undefined
  /** The header's `stateRoot` is the trie's root after block `stateHeight`, which may be an earlier block. Absence then
   *  says nothing about the blocks in between. */
  readonly block: FinalBlockHeader
}

/** A separate kind, so that callers cannot mistake absence from some blocks for absence from all. */
export interface ProvenKeyInRange {
  readonly kind: 'trieRange'
  readonly key: Hash
  /** The key's data if it occurs in blocks `from` to `to`; otherwise undefined. */
  readonly data: Uint8Array<ArrayBuffer> | undefined
  readonly from: Height
  readonly to: Height
  readonly block: FinalBlockHeader
}

/** The trie key of `data`, in hex. @throws TypeError for anything but bytes. */
export function dataKey(data: Uint8Array): Hash {
  return bytesToHex(keyOfData(requireBytes(data))) as Hash
}

/** Verifies that a key is absent from the trie of a final header, or present with the returned data. `proof` may be
 *  text or parsed. If `key` (hex) or `height` is given, it must be for that key and header. */
export function verifyTrie({
  trust,
  proof,
  key,
  height,
}: {
  readonly trust: Trust
  readonly proof: unknown
  readonly key?: string
  readonly height?: Height | undefined
}): Verdict<ProvenKey> {
  return verdictOn(trust, proof, (known, value) => {
    const proven = readTrieProof(known, value)
    ensure(key === undefined || key === proven.key, 'other-key', proven.key)
    ensure(height === undefined || height === proven.block.header.height, 'other-range')
    return proven
  })
}

/** Verifies that a key's data is present in or absent from a range of blocks. `proof` may be text or parsed. If `key`
 *  (hex) is given, the proof must be for that key. The range of an absence proof must include `from` and `to`; the
 *  range of an inclusion proof only has to overlap `from` to `to`. */
export function verifyTrieRange({
  trust,
  proof,
  key,
  from,
  to,
}: {
  readonly trust: Trust
  readonly proof: unknown
  readonly key?: string
  readonly from?: Height | undefined
  readonly to?: Height | undefined
}): Verdict<ProvenKeyInRange> {
  return verdictOn(trust, proof, (known, value) => {
    const proven = readTrieRangeProof(known, value)
    ensure(key === undefined || key === proven.key, 'other-key', proven.key)
    const covers = (height: Height | undefined) =>
      height === undefined || (proven.from <= height && height <= proven.to)
    const overlaps = proven.from <= (to ?? proven.from) && (from ?? proven.to) <= proven.to
    const fits = proven.data === undefined ? covers(from) && covers(to) : overlaps
    ensure(fits, 'other-range', `blocks ${proven.from} to ${proven.to}`)
    return proven
  })
}

export function readTrieProof(trust: Trust, value: unknown): ProvenKey {
  const { key, data, block } = readKeyProof(trust, value, 'trie')
  return { kind: 'trie', key, data, block }
}

export function readTrieRangeProof(trust: Trust, value: unknown): ProvenKeyInRange {
  const { tries, ...proven } = readKeyProof(trust, value, 'trieRange')
  const { height, stateHeight } = proven.block.header
  const set = setAt(trust, height)?.set
  const from = tries?.first ?? (set && eraStart(set, stateHeight)) ?? 1
  return { kind: 'trieRange', ...proven, from, to: tries?.last || stateHeight }
}

function readKeyProof(
  trust: Trust,
  value: unknown,
  kind: 'trie' | 'trieRange',
): Omit<ProvenKey, 'kind'> & { readonly tries: ProvenTries | undefined } {
  const fields = fieldsOf(value, ['type', 'header', 'finalization', 'key', 'proof'], 'the trie proof')
  ensure(fields.type === proofTypes[kind], 'other-type')
  const key = hexOf<Hash>(fields.key, 32, 'key')
  const proven = readHeader(trust, fields.header)
  const final = () => finalised(trust, proven, fields.finalization)
  const walk = { rootHash: hexToBytes(proven.header.stateRoot), key: hexToBytes(key) }
  if (hasField(fields.proof, 'absent')) {
    const reading = readAbsenceProofValue(fields.proof)
    ensure(reading.ok, 'malformed', reading.ok ? undefined : reading.reason)
    const verdict = checkAbsence({ ...walk, proof: reading.proof, isPartial: kind === 'trieRange' })
    ensure(verdict.ok, 'not-absent', verdict.ok ? undefined : verdict.reason)
    return { key, data: undefined, block: final(), tries: verdict.tries }
  }
  const reading = readProofValue(fields.proof)
  ensure(reading.ok, 'malformed', reading.ok ? undefined : reading.reason)
  const data = dataOfLeaf(reading.proof)
  ensure(data !== undefined, 'not-in-trie', 'its last node is not a leaf with data')
  const verdict = checkInclusion({ ...walk, data, proof: reading.proof })
  ensure(verdict.ok, 'not-in-trie', verdict.ok ? undefined : verdict.reason)
  return { key, data, block: final(), tries: verdict.tries }
}

/** The data that the proof claims for the key. Unverified until the path is checked. */
function dataOfLeaf({ nodes }: MerkleProof): Uint8Array<ArrayBuffer> | undefined {
  const node = nodes.at(-1)?.[1]
  const data = node !== undefined && 'Leaf' in node ? node.Leaf.data : null
  return data === null ? undefined : Uint8Array.from(data)
}
