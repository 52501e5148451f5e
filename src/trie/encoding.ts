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

import { copyHash, writeU32 } from '../util/bytes.ts'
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
  const bytes = new Uint8Array(leafSize(data, key))
  writeLeaf(bytes, data, key)
  return bytes
}

/** Size of the leaf of `data`, with a key or with an empty one. */
export function leafSize(data: Uint8Array, key: Uint8Array | undefined): number {
  return LEAF_FIELDS_BYTES + (key === undefined ? 0 : KEY_BITS) + data.length
}

/** Like `encodeLeaf`, into the start of `bytes`, for the key at `keyAt` in `keys`. */
export function writeLeaf(
  bytes: Uint8Array,
  data: Uint8Array,
  keys: Uint8Array | undefined,
  keyAt = 0,
): void {
  bytes[0] = 0
  writeLength(bytes, 1, keys === undefined ? 0 : KEY_BITS)
  let at = LEAF_KEY
  for (let byte = 0; keys !== undefined && byte < HASH_BYTES; byte += 1, at += 8) {
    const value = keys[keyAt + byte] ?? 0
    // Unrolled, because an inner loop over the bits would take as long as hashing the leaf.
    bytes[at] = value >> 7
    bytes[at + 1] = (value >> 6) & 1
    bytes[at + 2] = (value >> 5) & 1
    bytes[at + 3] = (value >> 4) & 1
    bytes[at + 4] = (value >> 3) & 1
    bytes[at + 5] = (value >> 2) & 1
    bytes[at + 6] = (value >> 1) & 1
    bytes[at + 7] = value & 1
  }
  bytes[at] = 0
  bytes[at + 1] = PRESENT
  writeLength(bytes, at + 2, data.length)
  bytes.set(data, at + 2 + LENGTH_BYTES)
}

/** The bytes hashed for a branch at `bit` (1 to 255) with two children of 32 bytes. */
export function encodeBranch(bit: number, left: Uint8Array, right: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(BRANCH_BYTES)
  writeBranch(bytes, bit, left, 0, right, 0)
  return bytes
}

/** Like `encodeBranch`, into the start of `bytes`, for children at offsets in larger buffers. */
export function writeBranch(
  bytes: Uint8Array,
  bit: number,
  leftIn: Uint8Array,
  leftAt: number,
  rightIn: Uint8Array,
  rightAt: number,
): void {
  writeLength(bytes, 0, 1)
  bytes[LENGTH_BYTES] = bit
  bytes[LENGTH_BYTES + 1] = 0
  writeChild(bytes, BRANCH_LEFT, leftIn, leftAt)
  writeChild(bytes, BRANCH_RIGHT, rightIn, rightAt)
}

function writeChild(bytes: Uint8Array, at: number, hashIn: Uint8Array, hashAt: number): void {
  bytes[at] = PRESENT
  writeLength(bytes, at + 1, HASH_BYTES)
  copyHash(hashIn, hashAt, bytes, at + 1 + LENGTH_BYTES)
}

/** The bytes hashed for the root. The empty trie has no root hash, so its root is never encoded. */
export function encodeRoot(left: Uint8Array | null, right: Uint8Array | null): Uint8Array {
  const bytes = new Uint8Array(1 + (left === null ? 1 : CHILD_BYTES) + (right === null ? 1 : CHILD_BYTES))
  let at = 1
  for (const child of [left, right]) {
    if (child !== null) writeChild(bytes, at, child, 0)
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
  writeLength(bytes, 0, key.length)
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
function writeLength(bytes: Uint8Array, at: number, length: number): void {
  bytes[at] = length & 0xff
  bytes[at + 1] = (length >>> 8) & 0xff
  bytes[at + 2] = (length >>> 16) & 0xff
  bytes[at + 3] = length >>> 24
  writeU32(bytes, at + 4, 0)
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
