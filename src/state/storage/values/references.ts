// The database's metadata for values stored in files (value-files.ts): a reference under the value's own key, and a
// key list per append, used to determine whether a file is still referenced.
import {
  appendChecksum,
  type Checksum,
  checksumBytes,
  checksumFault,
  checksumOf,
  putChecksummed,
} from '../checksummed.ts'
import type { WriteOperation } from '../key-value.ts'
import { kinds } from '../keys.ts'

/** A lane is a class of values that share files (see `laneOf`). Its values are written once and deleted in roughly the
 *  same order, so whole files can be reclaimed. */
export type Lane = number

export interface Reference {
  readonly file: number
  readonly offset: number
  readonly length: number
}

const laneKinds: ReadonlySet<number | undefined> = new Set([
  kinds.blockHead,
  kinds.blockBatch,
  kinds.spans,
  kinds.blockIds,
  kinds.poolBatch,
])

export const poolLane: Lane = kinds.poolBatch * 0x100

/** Lane of a key: its kind, and for the message index the level. Undefined if its value always stays in the database. */
export function laneOf([kind = 0, level = 0]: Uint8Array): Lane | undefined {
  if (kind === kinds.indexPage) return kind * 0x100 + level
  return laneKinds.has(kind) ? kind * 0x100 : undefined
}

export function valueFileName(lane: Lane, number: number): string {
  return `${lane.toString(16).padStart(4, '0')}-${String(number).padStart(10, '0')}.values`
}

/** file u32 · offset u32 · length u32 · checksum. No value in a lane has this size. */
const referenceBytes = 16
/** Differs from the checksum of values, so that a reference and a value cannot be confused. */
const referenceChecksum: Checksum = (key, value) => ~checksumOf(key, value) >>> 0

export function encodeReference(key: Uint8Array, { file, offset, length }: Reference): Uint8Array {
  const bytes = Buffer.alloc(12)
  for (const [at, field] of [file, offset, length].entries()) bytes.writeUInt32BE(field, 4 * at)
  return appendChecksum(key, bytes, referenceChecksum)
}

/** Undefined if the stored bytes are an inline value. A damaged reference is treated as a value and fails its
 *  checksum. */
export function decodeReference(key: Uint8Array, stored: Uint8Array | undefined): Reference | undefined {
  if (stored?.length !== referenceBytes || laneOf(key) === undefined) return undefined
  if (checksumFault(key, stored, referenceChecksum) !== undefined) return undefined
  const view = new DataView(stored.buffer, stored.byteOffset)
  return { file: view.getUint32(0), offset: view.getUint32(4), length: view.getUint32(8) }
}

/** Whether the stored bytes are a reference that fails its checksum, and may thus point to any file. */
export function isDamagedReference(key: Uint8Array, stored: Uint8Array | undefined): boolean {
  return stored?.length === referenceBytes && decodeReference(key, stored) === undefined
}

/** Start of the key range reserved for lists, which is hidden from the store's users. */
export const firstListKey = Uint8Array.of(0xff, 0xff)

/** 0xff 0xff · file u32 · offset u32 of the append. */
export function listKey(file: number, offset: number): Uint8Array {
  const key = Buffer.concat([firstListKey], firstListKey.length + 8)
  key.writeUInt32BE(file, 2)
  key.writeUInt32BE(offset, 6)
  return key
}

/** The lists of this file and all later ones. No file number reaches the copies' keys (leveldb/copies.ts). */
export function listsFrom(file: number): { readonly gte: Uint8Array; readonly lt: Uint8Array } {
  return { gte: listKey(file, 0), lt: Uint8Array.of(0xff, 0xff, 0xff) }
}

export function fileOfList(key: Uint8Array): number {
  return Buffer.from(key).readUInt32BE(firstListKey.length)
}

/** Each key is preceded by its length, u8. */
export function putList(key: Uint8Array, keys: readonly Uint8Array[]): WriteOperation {
  return putChecksummed(key, Buffer.concat(keys.flatMap((each) => [Uint8Array.of(each.length), each])))
}

/** Undefined if the list is damaged. */
export function decodeList(key: Uint8Array, stored: Uint8Array): Uint8Array[] | undefined {
  if (checksumFault(key, stored) !== undefined) return undefined
  const keys: Uint8Array[] = []
  for (let at = 0; at < stored.length - checksumBytes; at += 1 + (stored[at] ?? 0))
    keys.push(stored.subarray(at + 1, at + 1 + (stored[at] ?? 0)))
  return keys
}
