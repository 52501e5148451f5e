// Trie pages, the unit of storage and caching. A page is a connected part of the trie: up to sixteen entries in key
// order, each a leaf or a child page, and the branches that join them. The keys determine its shape: a range of entries
// branches at the lowest bit index at which two adjacent keys differ, and that bit is unique. So a page of n entries
// has n − 1 branches, and each is stored with the entry to its right.
//
// The layout is the same in memory (in a `Slab`) and on disk, 110 bytes per entry:
//
// key 32 · hash 32 · hash of the branch at its left 32 · bit of that branch u8
// · 0 for a leaf, for a page the bit of its own first branch u8 · newest height below u48 · for a leaf its index u32
// and two zeros, for a page its number u48
//
// A page's own bit is the first at which the leaves below it differ. They all share the bits before that one, so the
// key of any of them serves as the page's key.

import { readU32 } from '../../util/bytes.ts'
import { bitOf, HASH_BYTES, KEY_BITS } from './encoding.ts'
import {
  BIT,
  BRANCH,
  branchOffset,
  ENTRY_BYTES,
  GAP,
  HASH,
  hashOffset,
  INDEX,
  NEWEST,
  PAGE_ENTRIES_MAX,
  readU48,
} from './page-layout.ts'
import { PAGE_CAPACITY_BYTES } from './ports.ts'

/** A reference to an immutable page, which may be in memory, in the store or both. */
export class PageRef {
  /** Page number in the store; undefined until the page is queued for writing. */
  id: number | undefined
  /** Undefined while the page is not in memory. */
  page: Page | undefined
  recentlyUsed = false
  /** A newer version replaced the page, so the latest trie does not use it. */
  isReplaced = false
  /** Index in the eviction ring of `TriePages`; undefined if the page is not evictable. */
  ringAt: number | undefined
  /** The slab in which this page is live; undefined if the page has its own buffer. */
  slab: Slab | undefined
  /** Index in that slab's `refs`. */
  slabAt = 0

  constructor(id: number | undefined, page: Page | undefined) {
    this.id = id
    this.page = page
  }
}

/** An unpacked page entry. Hashes and keys are given as buffer and offset, so that they are copied only once. */
export interface Entry {
  readonly keyIn: Uint8Array
  readonly keyAt: number
  readonly hashIn: Uint8Array
  readonly hashAt: number
  /** Hash of the branch to its left, if the entry comes from a page and neither it nor its neighbour changed. */
  readonly branchIn: Uint8Array | undefined
  readonly branchAt: number
  /** Height of the newest block that added a leaf below; for a leaf, its own block's height. */
  readonly newest: number
  /** For a leaf, its message's index in the block. */
  readonly index: number
  /** First bit at which the leaves below differ; 256 for a leaf. */
  readonly bit: number
  /** Undefined for a leaf. */
  readonly below: PageRef | undefined
  /** Whether the branches above must be rehashed. */
  readonly isChanged: boolean
  /** Round that computes the hash; 0 if the hash is known. */
  level: number
}

interface PageLocation {
  readonly start: number
  readonly count: number
  readonly slab: Slab | undefined
}

const NO_PAGES: readonly (PageRef | undefined)[] = []

export class Page {
  readonly bytes: Uint8Array
  /** Start of the first entry in `bytes`. */
  readonly start: number
  readonly count: number
  /** One reference for each entry; empty if all entries are leaves. */
  readonly below: readonly (PageRef | undefined)[]
  readonly #slab: Slab | undefined
  readonly #use: number

  /** @param location the entries' location, and the slab that holds them, if any. */
  constructor(
    bytes: Uint8Array,
    below: readonly (PageRef | undefined)[] = NO_PAGES,
    location: PageLocation = { start: 0, count: bytes.length / ENTRY_BYTES, slab: undefined },
  ) {
    this.bytes = bytes
    this.start = location.start
    this.count = location.count
    this.below = below
    this.#slab = location.slab
    this.#use = location.slab?.uses ?? 0
  }

  /** Whether the page's memory has been reused, because it belonged to a discarded trie. */
  get isGone(): boolean {
    return this.#slab !== undefined && this.#slab.uses !== this.#use
  }

  /** Start of entry `at` in `bytes`. */
  offset(at: number): number {
    return this.start + at * ENTRY_BYTES
  }

  /** First bit at which the leaves below entry `at` differ; 256 for a leaf. */
  bit(at: number): number {
    const bit = this.bytes[this.offset(at) + BIT] ?? 0
    return bit === 0 ? KEY_BITS : bit
  }

  /** Height of the newest block that added a leaf below entry `at`. */
  newest(at: number): number {
    return readU48(this.bytes, this.offset(at) + NEWEST)
  }

  /** Size in the log, in bytes. */
  get storedBytes(): number {
    return this.count * ENTRY_BYTES + PAGE_CAPACITY_BYTES
  }

  /** First bit at which the page's leaves differ. Requires at least two entries. */
  get ownBit(): number {
    return this.gap(this.splitOf(0, this.count))
  }

  /** Finds the entry that the bits of `key` lead to.
   *  @param onBranch called with each range along the path, and the entry at which it splits. */
  onPath(key: Uint8Array, onBranch?: (start: number, split: number, end: number) => void): number {
    let [start, end] = [0, this.count]
    while (end - start > 1) {
      const split = this.splitOf(start, end)
      onBranch?.(start, split, end)
      if (bitOf(key, this.gap(split)) === 0) end = split
      else start = split
    }
    return start
  }

  entry(at: number): Entry {
    const start = this.offset(at)
    const { bytes } = this
    const bit = bytes[start + BIT] ?? 0
    return {
      keyIn: bytes,
      keyAt: start,
      hashIn: bytes,
      hashAt: start + HASH,
      branchIn: bytes,
      branchAt: start + BRANCH,
      newest: readU48(bytes, start + NEWEST),
      index: bit === 0 ? readU32(bytes, start + INDEX) : 0,
      bit: bit === 0 ? KEY_BITS : bit,
      below: bit === 0 ? undefined : this.below[at],
      isChanged: false,
      level: 0,
    }
  }

  /** Bit of the branch to the left of entry `at`. Requires `at` ≥ 1. */
  gap(at: number): number {
    return this.bytes[this.offset(at) + GAP] ?? 0
  }

  /** The entry at which the range `[start, end)` splits: the first on the right of its branch. Requires at least two
   *  entries. */
  splitOf(start: number, end: number): number {
    let split = start + 1
    for (let at = start + 2; at < end; at += 1) if (this.gap(at) < this.gap(split)) split = at
    return split
  }

  /** Offset in `bytes` of a range's hash: that of its branch, or of its only entry. */
  hashAt(start: number, end: number): number {
    if (end - start === 1) return hashOffset(this.offset(start))
    return branchOffset(this.offset(this.splitOf(start, end)))
  }

  /** Copy of the hash of the branch to the left of entry `at`. Requires `at` ≥ 1. */
  branchHash(at: number): Uint8Array {
    const start = branchOffset(this.offset(at))
    return this.bytes.slice(start, start + HASH_BYTES)
  }

  /** Copy of a range's hash. */
  hashOf(start: number, end: number): Uint8Array {
    const at = this.hashAt(start, end)
    return this.bytes.slice(at, at + HASH_BYTES)
  }
}

/** A buffer shared by many pages. slab.ts explains why, and when it is reused. */
export class Slab {
  readonly bytes: Uint8Array
  readonly view: DataView
  /** Bytes of the live pages in it (`PageRef.slab`). */
  liveBytes = 0
  /** The live pages only: a reference to a superseded version would keep all its descendants in memory. */
  readonly refs: (PageRef | undefined)[] = []
  isSparse = false
  /** Whether the slab is on the free list. */
  isSpare = false
  /** Generation counter, incremented on reuse. Pages from an earlier generation are invalid. */
  uses = 0
  #usedBytes = 0

  constructor(sizeBytes: number) {
    this.bytes = new Uint8Array(sizeBytes)
    this.view = new DataView(this.bytes.buffer)
  }

  /** Reserves `sizeBytes` bytes and returns their offset; undefined if they do not fit. */
  take(sizeBytes: number): number | undefined {
    const start = this.#usedBytes
    if (start + sizeBytes > this.bytes.length) return undefined
    this.#usedBytes += sizeBytes
    return start
  }

  /** Resets the slab for reuse. */
  clear(): void {
    this.uses += 1
    this.liveBytes = 0
    this.refs.length = 0
    this.isSparse = false
    this.#usedBytes = 0
  }

  /** Counts the page of `ref` as live in this slab. */
  put(ref: PageRef, page: Page): void {
    ref.slab = this
    ref.slabAt = this.refs.length
    this.refs.push(ref)
    this.liveBytes += page.count * ENTRY_BYTES
  }

  /** Marks the page of `ref` as no longer live in this slab. */
  leave(ref: PageRef, page: Page): void {
    ref.slab = undefined
    this.refs[ref.slabAt] = undefined
    this.liveBytes -= page.count * ENTRY_BYTES
  }
}

/** Decodes a stored page; undefined if the bytes are not a valid page.
 *  @param location the bytes' offset and their slab. */
export function decodePage(
  bytes: Uint8Array,
  { start, sizeBytes, slab }: { start: number; sizeBytes: number; slab: Slab | undefined } = {
    start: 0,
    sizeBytes: bytes.length,
    slab: undefined,
  },
): Page | undefined {
  const count = sizeBytes / ENTRY_BYTES
  if (!Number.isInteger(count) || count < 1 || count > PAGE_ENTRIES_MAX) return undefined
  let below: (PageRef | undefined)[] | undefined
  for (let at = 0; at < count; at += 1) {
    const entryAt = start + at * ENTRY_BYTES
    if (bytes[entryAt + BIT] === 0) continue
    below ??= new Array<PageRef | undefined>(count).fill(undefined)
    below[at] = new PageRef(readU48(bytes, entryAt + INDEX), undefined)
  }
  return new Page(bytes, below, { start, count, slab })
}
