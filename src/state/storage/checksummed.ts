// Checksums for the node's own values, such as sequence numbers, receive times and refusal reasons. Nothing else would
// detect their damage. Chain data can instead be rebuilt from the signed blocks (`diseq check`).
import { crc32 } from 'node:zlib'
import { sha256 } from '../../core/crypto/native/index.ts'
import { corrupted } from './errors.ts'
import type { WriteOperation } from './key-value.ts'

export const checksumBytes = 4
/** Up to this size, a plain loop is faster than zlib's `crc32`. This matters because a block has thousands of small
 *  values. */
const fewBytes = 128

/** Stands in for a value that cannot be read. It fails its checksum, and is repaired like any other damage. */
export const lostValue: Uint8Array = Uint8Array.of(0)

/** A u32 that depends on every bit of the key and the value. */
export type Checksum = (key: Uint8Array, value: Uint8Array) => number

/** Appends a CRC-32 of value and key (u32, big-endian), so a value under the wrong key is detected too. This guards
 *  only against accidents: an attacker with disk access can recompute it. */
export function appendChecksum(
  key: Uint8Array,
  value: Uint8Array,
  checksum: Checksum = checksumOf,
): Uint8Array {
  const checksummed = new Uint8Array(value.length + checksumBytes)
  checksummed.set(value)
  return endingWith(checksum(key, value), checksummed)
}

function endingWith(sum: number, checksummed: Uint8Array): Uint8Array {
  const end = checksummed.length - checksumBytes
  // Creating a DataView would double the cost.
  for (let at = 0; at < checksumBytes; at += 1) checksummed[end + at] = sum >>> (24 - 8 * at)
  return checksummed
}

/** The value without its checksum, as a view. @throws StorageError `corrupted` if the checksum is wrong. */
export function stripChecksum(
  what: string,
  key: Uint8Array,
  checksummed: Uint8Array,
  checksum: Checksum = checksumOf,
): Uint8Array {
  const fault = checksumFault(key, checksummed, checksum)
  if (fault !== undefined) throw corrupted(what, fault)
  return checksummed.subarray(0, checksummed.length - checksumBytes)
}

/** The error that `stripChecksum` would throw; undefined for a valid value. */
export function checksumFault(
  key: Uint8Array,
  checksummed: Uint8Array,
  checksum: Checksum = checksumOf,
): string | undefined {
  const end = checksummed.length - checksumBytes
  if (end < 0) return checksummed === lostValue ? 'unreadable' : 'truncated'
  const stored = new DataView(checksummed.buffer, checksummed.byteOffset, checksummed.byteLength).getUint32(
    end,
  )
  return stored === checksum(key, checksummed.subarray(0, end)) ? undefined : 'checksum mismatch'
}

/** A put operation that stores the value with its checksum. */
export function putChecksummed(key: Uint8Array, value: Uint8Array): WriteOperation {
  return { type: 'put', key, value: appendChecksum(key, value) }
}

/** Like `putChecksummed` for a head followed by a large body, which is copied only once. */
export function putJoined(key: Uint8Array, head: Uint8Array, body: Uint8Array): WriteOperation {
  const value = new Uint8Array(head.length + body.length + checksumBytes)
  value.set(head)
  value.set(body, head.length)
  return { type: 'put', key, value: endingWith(checksumOf(key, value.subarray(0, -checksumBytes)), value) }
}

/** The CRC-32 of the value and then the key. */
export function checksumOf(key: Uint8Array, value: Uint8Array): number {
  if (key.length + value.length > fewBytes) return crc32(key, crc32(value))
  return ~continued(continued(-1, value), key) >>> 0
}

/** The checksum of checked-store.ts. It hashes a value of 1 KiB or more first: hardware-accelerated SHA-256 is ten times
 *  as fast as the library's CRC. */
export const hashedChecksum: Checksum = (key, value) =>
  checksumOf(key, value.length < 1_024 ? value : sha256(value))

const remainders = Int32Array.from({ length: 256 }, (_, byte) => {
  let remainder = byte
  for (let bit = 0; bit < 8; bit += 1) remainder = (remainder >>> 1) ^ (remainder & 1 ? 0xedb88320 : 0)
  return remainder
})

function continued(sum: number, bytes: Uint8Array): number {
  let next = sum
  for (let at = 0; at < bytes.length; at += 1)
    next = (next >>> 8) ^ (remainders[(next ^ (bytes[at] ?? 0)) & 0xff] ?? 0)
  return next
}
