// The entry of the message index, the same in its log and in its runs:
//
// message id 32 · height u40 · index u24, big-endian
import { packIds } from '../../../core/crypto/native/index.ts'
import type { Height, MessageId } from '../../../core/types/index.ts'
import type { MessagePosition } from '../records.ts'

export const idBytes = 32
export const entryBytes = idBytes + 8

/** Packed entries or bare ids. Functions address one by its byte offset. */
export type Entries = DataView

export function viewOf({ buffer, byteOffset, byteLength }: Uint8Array): Entries {
  return new DataView(buffer, byteOffset, byteLength)
}

export function bytesOf({ buffer, byteOffset, byteLength }: Entries): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength)
}

export function countOf(entries: Entries): number {
  return entries.byteLength / entryBytes
}

export interface Entry extends MessagePosition {
  readonly id: MessageId
}

export function encodeEntries(list: readonly Entry[]): Entries {
  return entriesOf(
    list.map(({ id }) => id),
    (at) => list[at] as Entry,
  )
}

/** Entries for a block's message ids, given in sequence order. */
export function entriesOfBlock(height: Height, ids: readonly MessageId[]): Entries {
  return entriesOf(ids, (index) => ({ height, index }))
}

/** @throws RangeError unless every id has 64 hex digits. */
function entriesOf(ids: readonly MessageId[], positionOf: (at: number) => MessagePosition): Entries {
  const entries = viewOf(packIds(ids, entryBytes))
  for (let at = 0; at < ids.length; at += 1) {
    const { height, index } = positionOf(at)
    entries.setUint32(at * entryBytes + idBytes, Math.floor(height / 2 ** 8))
    entries.setUint32(at * entryBytes + idBytes + 4, (height % 2 ** 8) * 2 ** 24 + index)
  }
  return entries
}

export function joinEntries(pieces: readonly Entries[]): Entries {
  return viewOf(Buffer.concat(pieces.map(bytesOf)))
}

export function decodeEntries(entries: Entries): Entry[] {
  return Array.from({ length: countOf(entries) }, (_, number) => {
    const at = number * entryBytes
    const id = Buffer.from(entries.buffer, entries.byteOffset + at, idBytes).toString('hex') as MessageId
    return { id, ...positionAt(entries, at) }
  })
}

export function heightAt(entries: Entries, at: number): Height {
  return entries.getUint32(at + idBytes) * 2 ** 8 + entries.getUint8(at + idBytes + 4)
}

export function positionAt(entries: Entries, at: number): MessagePosition {
  return { height: heightAt(entries, at), index: entries.getUint32(at + idBytes + 4) % 2 ** 24 }
}

export const prefixBytes = 6

/** The first 48 bits of an id: the sort key of runs. Ids with equal prefixes are adjacent, in any order; finding enough
 *  collisions to fill a page is infeasible. */
export function prefixAt(entries: Entries, at: number): number {
  return entries.getUint32(at) * 2 ** 16 + entries.getUint16(at + 4)
}

export function isSameId(left: Entries, leftAt: number, right: Entries, rightAt: number): boolean {
  for (let word = 0; word < idBytes; word += 4)
    if (left.getInt32(leftAt + word) !== right.getInt32(rightAt + word)) return false
  return true
}
