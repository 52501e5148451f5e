// Hash encoding of trie nodes, identical to the original DISEQ's (bincode of the struct without its `hash`), and bit
// access to keys. The layouts are fixed, so they are written by hand rather than with a general encoder. Used by both
// insertion in a node and the verifier in browsers, so all imports must be portable.
//
//   Root    00 · left · right: each 00, or 01 · length 32 (u64 little-endian) · 32 bytes     43 or 83 bytes
//   Branch  length 1 · bit index · 00 · 01 length 32 left · 01 length 32 right             92 bytes
//   Join    length 0 · 00 · left · right, both present (in a forest)                        91 bytes
//   Head    length 16 · first height · last height · 00 · left · right, as in a root        67 or 107 bytes
//   Leaf    00 · length 256 · one byte for each bit of the key · 00 · 01 length data       275 bytes and the data
//
// No two kinds share a length, so one kind of node can never be passed off as another.

import { copyHash, copyHashWords, type ViewedBytes, withView } from '../../util/bytes.ts'
import type { Hasher } from './ports.ts'

export const HASH_BYTES = 32
export const KEY_BITS = 256

const PRESENT = 1
const LENGTH_BYTES = 8
/** 01 · length · 32 bytes. */
const CHILD_BYTES = 1 + LENGTH_BYTES + HASH_BYTES
export const BRANCH_BYTES = LENGTH_BYTES + 1 + 1 + 2 * CHILD_BYTES
const BRANCH_LEFT = LENGTH_BYTES + 1 + 1
const BRANCH_RIGHT = BRANCH_LEFT + CHILD_BYTES
/** The key's bits follow the empty prefix and their length. */
const LEAF_KEY = 1 + LENGTH_BYTES
/** 00 · length of the key · 00 · 01 · length of the data. */
const LEAF_FIELDS_BYTES = LEAF_KEY + 2 + LENGTH_BYTES

/** A message's leaf in the trie: its 32-byte key and its hash. */
export interface TrieLeaf {
  readonly key: Uint8Array
  readonly leafHash: Uint8Array
}

/** Key of a message: the hash of its leaf with an empty key. Timestamp and namespace do not matter. */
export function keyOf(data: Uint8Array, hash: Hasher): Uint8Array {
  return hash(encodeLeaf(undefined, data))
}

/** Key and leaf hash of a message's data. */
export function leafOf(data: Uint8Array, hash: Hasher): TrieLeaf {
  const key = keyOf(data, hash)
  return { key, leafHash: hash(encodeLeaf(key, data)) }
}

/** The bytes hashed for the leaf of `data` at the 32-byte `key`, or with an empty key. */
export function encodeLeaf(key: Uint8Array | undefined, data: Uint8Array): Uint8Array {
  const leaf = withView(new Uint8Array(leafSize(data, key)))
  writeLeaf(leaf, data, key)
  return leaf.bytes
}

/** Size of the leaf of `data`, with a key or with an empty one. */
export function leafSize(data: Uint8Array, key: Uint8Array | undefined): number {
  return LEAF_FIELDS_BYTES + (key === undefined ? 0 : KEY_BITS) + data.length
}

/** Like `encodeLeaf`, into the start of a buffer, for the key at `keyAt` in `keys`. */
export function writeLeaf(
  { bytes, view }: ViewedBytes,
  data: Uint8Array,
  keys: Uint8Array | undefined,
  keyAt = 0,
): void {
  bytes[0] = 0
  writeLength(view, 1, keys === undefined ? 0 : KEY_BITS)
  let at = LEAF_KEY
  for (let byte = 0; keys !== undefined && byte < HASH_BYTES; byte += 1, at += 8) {
    const value = keys[keyAt + byte] ?? 0
    view.setInt32(at, bytePerBit(value >> 4))
    view.setInt32(at + 4, bytePerBit(value & 15))
  }
  bytes[at] = 0
  bytes[at + 1] = PRESENT
  writeLength(view, at + 2, data.length)
  bytes.set(data, at + 2 + LENGTH_BYTES)
}

/** Spreads four bits over the four bytes of a word. The factor shifts bit n by 7n. */
function bytePerBit(nibble: number): number {
  return (nibble * 0x20_4081) & 0x0101_0101
}

/** The bytes hashed for a branch at `bit` (1 to 255) with two children of 32 bytes. */
export function encodeBranch(bit: number, left: Uint8Array, right: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(BRANCH_BYTES)
  bytes[0] = 1
  bytes[LENGTH_BYTES] = bit
  writeChild(bytes, BRANCH_LEFT, left)
  writeChild(bytes, BRANCH_RIGHT, right)
  return bytes
}

/** Like `encodeBranch`, into the start of `view`, for children at offsets in larger buffers. */
export function writeBranch(
  view: DataView,
  bit: number,
  leftIn: DataView,
  leftAt: number,
  rightIn: DataView,
  rightAt: number,
): void {
  writeLength(view, 0, 1)
  view.setUint16(LENGTH_BYTES, bit, true)
  writeChildWords(view, BRANCH_LEFT, leftIn, leftAt)
  writeChildWords(view, BRANCH_RIGHT, rightIn, rightAt)
}

function writeChildWords(view: DataView, at: number, hashIn: DataView, hashAt: number): void {
  view.setUint8(at, PRESENT)
  writeLength(view, at + 1, HASH_BYTES)
  copyHashWords(hashIn, hashAt, view, at + 1 + LENGTH_BYTES)
}

/** Writes a child into zeroed bytes. */
function writeChild(bytes: Uint8Array, at: number, hash: Uint8Array): void {
  bytes[at] = PRESENT
  bytes[at + 1] = HASH_BYTES
  copyHash(hash, 0, bytes, at + 1 + LENGTH_BYTES)
}

/** The bytes hashed for the root. The empty trie has no root hash, so its root is never encoded. */
export function encodeRoot(left: Uint8Array | null, right: Uint8Array | null): Uint8Array {
  const bytes = new Uint8Array(1 + (left === null ? 1 : CHILD_BYTES) + (right === null ? 1 : CHILD_BYTES))
  let at = 1
  for (const child of [left, right]) {
    if (child !== null) writeChild(bytes, at, child)
    at += child === null ? 1 : CHILD_BYTES
  }
  return bytes
}

/** The bytes hashed for a head or a join. */
export function encodeForestBranch(
  key: Uint8Array,
  left: Uint8Array | null,
  right: Uint8Array | null,
): Uint8Array {
  const children = encodeRoot(left, right)
  const bytes = new Uint8Array(LENGTH_BYTES + key.length + children.length)
  writeLength(withView(bytes).view, 0, key.length)
  bytes.set(key, LENGTH_BYTES)
  bytes.set(children, LENGTH_BYTES + key.length)
  return bytes
}

export const HEAD_KEY_BYTES = 16

/** The key of a head: two heights, as big-endian u64. */
export function headKey(first: number, last: number): Uint8Array {
  const view = new DataView(new ArrayBuffer(HEAD_KEY_BYTES))
  view.setBigUint64(0, BigInt(first))
  view.setBigUint64(8, BigInt(last))
  return new Uint8Array(view.buffer)
}

/** Writes a u64, little-endian. Lengths in memory stay far below 2^32. */
function writeLength(view: DataView, at: number, length: number): void {
  view.setUint32(at, length, true)
  view.setUint32(at + 4, 0)
}

/** Bit `index` of a key (0 to 255), or of concatenated keys. Bit 0 is the most significant bit of byte 0. */
export function bitOf(key: Uint8Array, index: number): 0 | 1 {
  return (((key[index >> 3] ?? 0) >> (7 - (index & 7))) & 1) as 0 | 1
}

/** First bit at which the keys at the given offsets differ; 256 if they are equal. */
export function firstDifferenceAt(a: Uint8Array, aAt: number, b: Uint8Array, bAt: number): number {
  for (let byte = 0; byte < HASH_BYTES; byte += 1) {
    const difference = (a[aAt + byte] ?? 0) ^ (b[bAt + byte] ?? 0)
    if (difference !== 0) return byte * 8 + Math.clz32(difference) - 24
  }
  return KEY_BITS
}

/** A key in its JSON form: 256 entries of 0 or 1. */
export function keyToBits(key: Uint8Array): number[] {
  return Array.from({ length: KEY_BITS }, (_, bit) => bitOf(key, bit))
}

/** Reads a key from its 256 entries of 0 or 1; undefined for anything else. */
export function keyFromBits(bits: readonly number[]): Uint8Array | undefined {
  if (bits.length !== KEY_BITS) return undefined
  const key = new Uint8Array(HASH_BYTES)
  for (let bit = 0; bit < KEY_BITS; bit += 1) {
    const entry = bits[bit]
    if (entry !== 0 && entry !== 1) return undefined
    key[bit >> 3] = (key[bit >> 3] ?? 0) | (entry << (7 - (bit & 7)))
  }
  return key
}
