// Functions that the trie needs from storage and crypto.

/** SHA-256. It returns fresh bytes and keeps no reference to its argument, which the caller overwrites. */
export type Hasher = (bytes: Uint8Array) => Uint8Array

/** Branches to hash, in columns: the bit of each (1 to 255), the places of its children's hashes, and the place for its
 *  own. */
export interface BranchTasks {
  /** Number of rows. Columns may be longer; the rest has no meaning. */
  readonly count: number
  readonly bits: readonly number[]
  readonly leftIn: readonly Uint8Array[]
  readonly leftAt: readonly number[]
  readonly rightIn: readonly Uint8Array[]
  readonly rightAt: readonly number[]
  readonly outIn: readonly Uint8Array[]
  readonly outAt: readonly number[]
}

/** Hashes branches, none of which is a child of another. */
export type BranchHasher = (tasks: BranchTasks) => void

/** Names the message that first put a leaf into the trie. The leaf's data is read there, never copied. */
export interface LeafReference {
  /** Height of the block, an integer below 2^48. */
  readonly height: number
  /** Position in that block's sequence, from 0, u32. */
  readonly index: number
}

/** Bytes that a log adds to each page: a page's number, plus its bytes, plus these, is the number of the next. */
export const PAGE_ROOM_BYTES = 6
/** The first bytes of these hold the page's length (big-endian) and stand before the page; the others follow it and
 *  belong to the log. */
export const PAGE_LENGTH_BYTES = 2

/** Pages of the log: from `first` on, before `next`. */
export interface PageRange {
  readonly first: number
  readonly next: number
}

/** Consecutive pages in the form of the log. */
export interface PagePiece {
  /** Number of the first page, if there is one. */
  readonly firstId: number
  /** The log may keep these bytes and write into its own part of them. */
  readonly bytes: Uint8Array
}

/** A stored page. Its number is its offset in the log. */
export interface StoredPage {
  readonly id: number
  readonly bytes: Uint8Array
}

/** Number of the page after this one. */
export function nextPageId({ id, bytes }: StoredPage): number {
  return id + bytes.length + PAGE_ROOM_BYTES
}

/** Stored pages by their number. */
export interface TriePageSource {
  /** The bytes written under this number, or undefined if there are none. The next call may overwrite them. */
  get(id: number): Uint8Array | undefined
  /** The page of this number and some pages after it, in the order of the log; empty if there is none. The next call
   *  may overwrite their bytes. */
  from(id: number): readonly StoredPage[]
}

/** Splits a piece into its pages, as views. @throws RangeError if the piece ends within a page. */
export function pagesOf({ firstId, bytes }: PagePiece): StoredPage[] {
  const pages: StoredPage[] = []
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  for (let at = 0; at < bytes.length; ) {
    const start = at + PAGE_LENGTH_BYTES
    const end = start + view.getUint16(at)
    pages.push({ id: firstId + at, bytes: bytes.subarray(start, end) })
    at += end - start + PAGE_ROOM_BYTES
    if (at > bytes.length) throw new RangeError('a piece of the log ends within a page')
  }
  return pages
}

/** The data of the message that a leaf names; undefined only if the store is damaged. */
export type LeafDataSource = (reference: LeafReference) => Uint8Array | undefined
