// Serializes pages and other records in the page log's format.

import type { Page, PageRef } from './page.ts'
import { packPage } from './page-packing.ts'
import { PAGE_LENGTH_BYTES, PAGE_CAPACITY_BYTES, type PagePiece } from './ports.ts'
import type { TrieRoot } from './root.ts'

/** Chunk size for serializing pages. A large block writes tens of megabytes, and a single array that large would stay
 *  in memory until the next full garbage collection. */
const pieceBytes = 256 * 1024

/** Serializes pages in chunks. All their child pages must already be numbered. */
export function* packPages(pages: readonly Page[], firstId: number): Generator<PagePiece, void> {
  let id = firstId
  for (let next = 0; next < pages.length;) {
    const start = next
    let size = 0
    for (; next < pages.length && size < pieceBytes; next += 1) size += pages[next]?.storedBytes ?? 0
    const bytes = new Uint8Array(size)
    let at = 0
    for (const page of pages.slice(start, next)) {
      packPage(bytes, at, page)
      at += page.storedBytes
    }
    yield { firstId: id, bytes }
    id += size
  }
}

/** Packs records that are no larger than a page. The log stores and checks them like pages. */
export function packRecords(records: readonly Uint8Array[], firstId: number): PagePiece {
  const bytes = new Uint8Array(records.reduce((sum, { length }) => sum + length + PAGE_CAPACITY_BYTES, 0))
  const view = new DataView(bytes.buffer)
  let at = 0
  for (const record of records) {
    view.setUint16(at, record.length)
    bytes.set(record, at + PAGE_LENGTH_BYTES)
    at += record.length + PAGE_CAPACITY_BYTES
  }
  return { firstId, bytes }
}

/** The dirty pages (those not yet in the store), children first. A stored page's descendants are all stored. */
export function dirtyPages(root: TrieRoot): Set<PageRef> {
  const found = new Set<PageRef>()
  for (const side of [root.left, root.right]) if (side?.below !== undefined) addDirty(side.below, found)
  return found
}

/** Recursion depth equals page nesting: at most 255, and that only if an attacker finds keys with long common
 *  prefixes. */
function addDirty(ref: PageRef, found: Set<PageRef>): void {
  if (ref.id !== undefined) return
  for (const below of ref.page?.below ?? []) if (below !== undefined) addDirty(below, found)
  found.add(ref)
}
