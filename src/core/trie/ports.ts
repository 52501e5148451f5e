// The trie's interfaces to storage and hashing.

/** SHA-256. Must return a new array and must not retain its argument, which the caller overwrites. */
export type Hasher = (bytes: Uint8Array) => Uint8Array

/** Identifies the message that first added a leaf. The leaf's data is read from that message, never copied. */
export interface LeafReference {
  /** Height of the block, an integer below 2^48. */
  readonly height: number
  /** Index in that block, from 0, u32. */
  readonly index: number
}

/** The log's per-page overhead: a page's number + its size + this overhead is the next page's number. */
export const PAGE_CAPACITY_BYTES = 6
/** The part of the overhead that precedes the page and holds its length (big-endian). The rest follows the page and is
 *  reserved for the log. */
export const PAGE_LENGTH_BYTES = 2

/** The half-open range `[first, next)` of page numbers. */
export interface PageRange {
  readonly first: number
  readonly next: number
}

/** Consecutive pages in the log's format. */
export interface PagePiece {
  /** Number of the first page, if there is one. */
  readonly firstId: number
  /** The log may retain this buffer and write to the bytes reserved for it. */
  readonly bytes: Uint8Array
}

/** A stored page. Its number is its offset in the log. */
export interface StoredPage {
  readonly id: number
  readonly bytes: Uint8Array
}

/** Number of the page after this one. */
export function nextPageId({ id, bytes }: StoredPage): number {
  return id + bytes.length + PAGE_CAPACITY_BYTES
}

/** Stored pages by their number. A damaged one throws an error with the code `corrupted`. */
export interface TriePageSource {
  /** The bytes written under this number, or undefined if there are none. The next call may overwrite them. */
  get(id: number): Uint8Array | undefined
  /** This page and some that follow it, in log order; empty if there is no such page. The next call may overwrite their
   *  bytes. */
  from(id: number): readonly StoredPage[]
}

/** Splits a piece into its pages, as views. @throws RangeError if the piece ends within a page. */
export function pagesOf({ firstId, bytes }: PagePiece): StoredPage[] {
  const pages: StoredPage[] = []
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  for (let at = 0; at < bytes.length;) {
    const start = at + PAGE_LENGTH_BYTES
    const end = start + view.getUint16(at)
    pages.push({ id: firstId + at, bytes: bytes.subarray(start, end) })
    at += end - start + PAGE_CAPACITY_BYTES
    if (at > bytes.length) throw new RangeError('a piece of the log ends within a page')
  }
  return pages
}

/** Returns the data of the message that a leaf refers to; undefined only if the store is damaged. */
export type LeafDataSource = (reference: LeafReference) => Uint8Array | undefined
