// Byte layout of a page's entries: field offsets and integer encoding. page.ts describes the fields.

import { readU32, writeU32 } from '../../util/bytes.ts'
import { firstDifferenceAt, HASH_BYTES } from './encoding.ts'

export const PAGE_ENTRIES_MAX = 16
export const ENTRY_BYTES = 110

export const HASH = HASH_BYTES
export const BRANCH = 2 * HASH_BYTES
export const GAP = 3 * HASH_BYTES
export const BIT = GAP + 1
export const NEWEST = BIT + 1
export const INDEX = NEWEST + 6

/** Writes the bit of the branch to the left of the entry at `start`. Needs both adjacent keys to be written, so it does
 *  not apply to a page's first entry. */
export function setGap(bytes: Uint8Array, start: number): void {
  bytes[start + GAP] = firstDifferenceAt(bytes, start - ENTRY_BYTES, bytes, start)
}

/** For the entry at `start`: the offsets of its hash and of the hash of the branch to its left. */
export function hashOffset(start: number): number {
  return start + HASH
}

export function branchOffset(start: number): number {
  return start + BRANCH
}

/** Copies longer ranges. `Buffer.prototype.copy` accepts any `Uint8Array` and needs no view. */
export function copyBytes(
  from: Uint8Array,
  fromAt: number,
  to: Uint8Array,
  toAt: number,
  sizeBytes: number,
): void {
  Buffer.prototype.copy.call(from, to, toAt, fromAt, fromAt + sizeBytes)
}

/** For heights and page numbers. At 1,000 per second, 2^48 values last eight thousand years. */
export function readU48(bytes: Uint8Array, at: number): number {
  return ((bytes[at] ?? 0) * 256 + (bytes[at + 1] ?? 0)) * 2 ** 32 + readU32(bytes, at + 2)
}

export function writeU48(bytes: Uint8Array, at: number, value: number): void {
  if (value >= 2 ** 48) throw new RangeError(`${value} is above the heights and numbers that a page can name`)
  const high = Math.floor(value / 2 ** 32)
  bytes[at] = high >>> 8
  bytes[at + 1] = high
  writeU32(bytes, at + 2, value)
}
