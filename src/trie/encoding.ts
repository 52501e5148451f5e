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

import type { Hasher } from './ports.ts'

export const HASH_BYTES = 32
export const KEY_BITS = 256

const PRESENT = 1
const LENGTH_BYTES = 8
/** 01 · length · 32 bytes. */
const CHILD_BYTES = 1 + LENGTH_BYTES + HASH_BYTES
const BRANCH_BYTES = LENGTH_BYTES + 1 + 1 + 2 * CHILD_BYTES
const BRANCH_LEFT = LENGTH_BYTES + 1 + 1
/** No prefix, no key, no hash; the data follows. */
const LEAF_KEY = 1 + LENGTH_BYTES
const LEAF_DATA = LEAF_KEY + KEY_BITS + 2 + LENGTH_BYTES

/** A message's leaf in the trie: its 32-byte key and its hash. */
export interface TrieLeaf {
  readonly key: Uint8Array
  readonly leafHash: Uint8Array
}

/** Key of a message: the hash of its leaf with an empty key. Timestamp and namespace do not matter. */
export function keyOf(data: Uint8Array, hash: Hasher): Uint8Array {
  return hash(withEmptyKey(leafBytes(data)))
}

/** Key and leaf hash of a message's data. */
export function leafOf(data: Uint8Array, hash: Hasher): TrieLeaf {
  return hashLeaf(leafBytes(data), hash)
}

/** Computes `leafOf` for many messages, reusing one buffer. */
export class LeafHashing {
  readonly #hash: Hasher
  #bytes = leafBytes(new Uint8Array(1024))

  constructor(hash: Hasher) {
    this.#hash = hash
  }

  leafOf(data: Uint8Array): TrieLeaf {
    const end = LEAF_DATA + data.length
    if (end > this.#bytes.length) this.#bytes = leafBytes(new Uint8Array(2 * data.length))
    const bytes = this.#bytes.subarray(0, end)
    // Clears the key and length left by the previous message.
    bytes.fill(0, 0, LEAF_KEY + KEY_BITS)
    writeLength(bytes, LEAF_DATA - LENGTH_BYTES, data.length)
    bytes.set(data, LEAF_DATA)
    return hashLeaf(bytes, this.#hash)
  }
}

/** @param bytes output of `leafBytes`. */
function hashLeaf(bytes: Uint8Array, hash: Hasher): TrieLeaf {
  const key = hash(withEmptyKey(bytes))
  return { key, leafHash: hash(withKey(bytes, key)) }
}

/** The bytes hashed for the leaf of `data` at the 32-byte `key`. */
export function encodeLeaf(key: Uint8Array, data: Uint8Array): Uint8Array {
  return withKey(leafBytes(data), key)
}

/** Bytes of a leaf whose key is still empty. */
function leafBytes(data: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(LEAF_DATA + data.length)
  bytes[LEAF_DATA - LENGTH_BYTES - 1] = PRESENT
  writeLength(bytes, LEAF_DATA - LENGTH_BYTES, data.length)
  bytes.set(data, LEAF_DATA)
  return bytes
}

/** Hash input for the same leaf with an empty key. Before a key is written, this is the leaf's encoding minus 256
 *  leading zeros, so one buffer serves both hashes. */
function withEmptyKey(bytes: Uint8Array): Uint8Array {
  return bytes.subarray(KEY_BITS)
}

function withKey(bytes: Uint8Array, key: Uint8Array): Uint8Array {
  writeLength(bytes, 1, KEY_BITS)
  for (let bit = 0; bit < KEY_BITS; bit += 1) bytes[LEAF_KEY + bit] = bitOf(key, bit)
  return bytes
}

/** The bytes hashed for a branch at `bit` (1 to 255) with two children of 32 bytes. */
export function encodeBranch(bit: number, left: Uint8Array, right: Uint8Array): Uint8Array {
  return fillBranch(newBranchBytes(), bit, left, right)
}

/** Allocates a buffer for `fillBranch`, prefilled with the bytes common to all branches. */
export function newBranchBytes(): Uint8Array {
  const bytes = new Uint8Array(BRANCH_BYTES)
  writeLength(bytes, 0, 1)
  for (const childAt of [BRANCH_LEFT, BRANCH_LEFT + CHILD_BYTES]) {
    bytes[childAt] = PRESENT
    writeLength(bytes, childAt + 1, HASH_BYTES)
  }
  return bytes
}

/** Offsets of the children's hashes in a branch's bytes. */
export const BRANCH_LEFT_AT = BRANCH_LEFT + 1 + LENGTH_BYTES
export const BRANCH_RIGHT_AT = BRANCH_LEFT_AT + CHILD_BYTES

export function setBranchBit(bytes: Uint8Array, bit: number): void {
  bytes[LENGTH_BYTES] = bit
}

/** Writes a branch into a buffer from `newBranchBytes` and returns it, so that an insertion can reuse one buffer. */
export function fillBranch(bytes: Uint8Array, bit: number, left: Uint8Array, right: Uint8Array): Uint8Array {
  setBranchBit(bytes, bit)
  bytes.set(left, BRANCH_LEFT_AT)
  bytes.set(right, BRANCH_RIGHT_AT)
  return bytes
}

/** The bytes hashed for the root. The empty trie has no root hash, so its root is never encoded. */
export function encodeRoot(left: Uint8Array | null, right: Uint8Array | null): Uint8Array {
  const bytes = new Uint8Array(1 + (left === null ? 1 : CHILD_BYTES) + (right === null ? 1 : CHILD_BYTES))
  let at = 1
  for (const child of [left, right]) {
    if (child !== null) {
      bytes[at] = PRESENT
      writeLength(bytes, at + 1, HASH_BYTES)
      bytes.set(child, at + 1 + LENGTH_BYTES)
    }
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
