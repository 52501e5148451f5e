// A blocked Bloom filter over a closed trie's keys. It lives in the page log, so it uses no memory, and a lookup reads
// one block. Keys are SHA-256 hashes, so their own bytes select the bits. Grinding keys to fill a block only causes
// false positives.

import { readU32 } from '../../util/bytes.ts'
import type { Entry } from './page.ts'

export const FILTER_BLOCK_BYTES = 256
/** With these, about one lookup in 300 is a false positive. */
const bitsPerKey = 12
const bitsSet = 8

export function buildFilter(leaves: readonly Entry[]): Uint8Array[] {
  const length = Math.ceil((leaves.length * bitsPerKey) / (8 * FILTER_BLOCK_BYTES))
  const bytes = new Uint8Array(length * FILTER_BLOCK_BYTES)
  for (const { keyIn, keyAt } of leaves) {
    const start = filterBlockOf(keyIn, keyAt, length) * FILTER_BLOCK_BYTES
    for (let bit = 0; bit < bitsSet; bit += 1) {
      const at = start + byteOf(keyIn, keyAt, bit)
      bytes[at] = (bytes[at] ?? 0) | maskOf(keyIn, keyAt, bit)
    }
  }
  return Array.from({ length }, (_, at) =>
    bytes.subarray(at * FILTER_BLOCK_BYTES, (at + 1) * FILTER_BLOCK_BYTES),
  )
}

/** Index of the block for the key at `keyAt`. */
export function filterBlockOf(keyIn: Uint8Array, keyAt: number, blocks: number): number {
  return readU32(keyIn, keyAt) % blocks
}

/** False means that the key is definitely absent. */
export function mayHave(block: Uint8Array, key: Uint8Array): boolean {
  for (let bit = 0; bit < bitsSet; bit += 1)
    if (((block[byteOf(key, 0, bit)] ?? 0) & maskOf(key, 0, bit)) === 0) return false
  return true
}

function byteOf(keyIn: Uint8Array, keyAt: number, bit: number): number {
  return keyIn[keyAt + 4 + bit] ?? 0
}

function maskOf(keyIn: Uint8Array, keyAt: number, bit: number): number {
  return 1 << ((keyIn[keyAt + 4 + bitsSet + bit] ?? 0) & 7)
}
