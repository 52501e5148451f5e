// A run's blocked Bloom filter. It avoids nearly all reads, because most ids that a node looks up are new. An id is a
// SHA-256 hash, so its own bytes select the bits. An attacker who searches for ids that set all bits of a cache line
// only causes wasted reads.
import type { Entries } from './entries.ts'

/** These give a false positive rate of about 1 in 500. */
const bitsPerEntry = 14
const bitsPerId = 8
/** All bits of an id are in one cache line. */
const lineBytes = 64
const lineBits = 8 * lineBytes

export function filterBytes(entryCount: number): number {
  return Math.ceil((entryCount * bitsPerEntry) / lineBits) * lineBytes
}

export function addToFilter(filter: Uint8Array, ids: Entries, at: number): void {
  const line = lineOf(filter, ids, at)
  for (let bit = 0; bit < bitsPerId; bit += 1) {
    const position = positionOf(ids, at, bit)
    const byte = line + (position >>> 3)
    filter[byte] = (filter[byte] ?? 0) | (1 << (position & 7))
  }
}

/** False only for an id that was not added. */
export function mayHave(filter: Uint8Array, ids: Entries, at: number): boolean {
  const line = lineOf(filter, ids, at)
  for (let bit = 0; bit < bitsPerId; bit += 1) {
    const position = positionOf(ids, at, bit)
    if (((filter[line + (position >>> 3)] ?? 0) & (1 << (position & 7))) === 0) return false
  }
  return true
}

/** Monotonic in the id, so that sorted entries fill the filter sequentially. */
function lineOf(filter: Uint8Array, ids: Entries, at: number): number {
  return Math.floor((ids.getUint32(at) / 2 ** 32) * (filter.length / lineBytes)) * lineBytes
}

function positionOf(ids: Entries, at: number, bit: number): number {
  return ids.getUint16(at + 4 + 2 * bit) & (lineBits - 1)
}
