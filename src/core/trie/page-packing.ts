// Serializes entries and pages in the layout shared by memory and disk (page-layout.ts).

import { copyHash, copyHashWords, type ViewedBytes, writeU32 } from '../../util/bytes.ts'
import { HASH_BYTES, KEY_BITS } from './encoding.ts'
import type { LeafGroup } from './leaf-group.ts'
import type { Entry, Page } from './page.ts'
import { BIT, BRANCH, copyBytes, ENTRY_BYTES, HASH, INDEX, NEWEST, writeU48 } from './page-layout.ts'
import { PAGE_LENGTH_BYTES } from './ports.ts'

/** Writes an entry at `start`, with its hash if that is known. Call `setGap` too. */
export function packEntry(bytes: Uint8Array, start: number, entry: Entry): void {
  copyHash(entry.keyIn, entry.keyAt, bytes, start)
  if (entry.level === 0) copyHash(entry.hashIn, entry.hashAt, bytes, start + HASH)
  if (entry.branchIn !== undefined) copyHash(entry.branchIn, entry.branchAt, bytes, start + BRANCH)
  bytes[start + BIT] = entry.bit === KEY_BITS ? 0 : entry.bit
  writeU48(bytes, start + NEWEST, entry.newest)
  if (entry.below === undefined) writeIndex(bytes, start, entry.index)
  else if (entry.below.id !== undefined) writeU48(bytes, start + INDEX, entry.below.id)
}

/** Writes leaf `at` of a group at `start` and returns the height of its block. Call `setGap` too. */
export function packLeaf({ bytes, view }: ViewedBytes, start: number, leaves: LeafGroup, at: number): number {
  const height = leaves.heightAt(at)
  copyHashWords(leaves.keysView, at * HASH_BYTES, view, start)
  copyHashWords(leaves.hashesView, at * HASH_BYTES, view, start + HASH)
  bytes[start + BIT] = 0
  writeU48(bytes, start + NEWEST, height)
  writeIndex(bytes, start, leaves.indexAt(at))
  return height
}

/** Also zeroes the two bytes after the index, because the memory may have held another page. */
function writeIndex(bytes: Uint8Array, start: number, index: number): void {
  writeU32(bytes, start + INDEX, index)
  bytes[start + INDEX + 4] = 0
  bytes[start + INDEX + 5] = 0
}

/** Writes a page in the log's format. All its child pages must already be numbered. */
export function packPage(bytes: Uint8Array, start: number, page: Page): void {
  const sizeBytes = page.count * ENTRY_BYTES
  bytes[start] = sizeBytes >>> 8
  bytes[start + 1] = sizeBytes
  const first = start + PAGE_LENGTH_BYTES
  copyBytes(page.bytes, page.start, bytes, first, sizeBytes)
  for (let at = 0; at < page.below.length; at += 1) {
    const ref = page.below[at]
    if (ref === undefined) continue
    if (ref.id === undefined) throw new RangeError('a page is written before one below it')
    writeU48(bytes, first + at * ENTRY_BYTES + INDEX, ref.id)
  }
}
