// Builds trie pages from entries and rehashes their changed branches. Hashing proceeds in rounds of mutually
// independent branches, so each round can be hashed in bulk.

import type { AddMessage } from '../crypto/native/index.ts'
import { assert } from '../../util/assert.ts'
import { copyHashWords } from '../../util/bytes.ts'
import { BRANCH_BYTES, firstDifferenceAt, HASH_BYTES, writeBranch } from './encoding.ts'
import { type Entry, Page, PageRef, Slab } from './page.ts'
import { branchOffset, copyBytes, ENTRY_BYTES, hashOffset, PAGE_ENTRIES_MAX, setGap } from './page-layout.ts'
import { packEntry, packLeaf } from './page-packing.ts'
import type { PageSlots } from './page-slots.ts'
import { pageCostBytes, type TriePages } from './pages.ts'
import type { TrieSide } from './root.ts'
import type { SlabRow } from './slab.ts'

const NO_SLAB = new Slab(0)

export class PageBuilder {
  readonly pages: TriePages
  readonly #row: SlabRow
  /** Branches to hash in round 1, 2, … */
  readonly #rounds: Round[] = []
  /** Hashes to copy into the parent page once computed. Uses only the `left` and `out` columns. */
  readonly #copies = new Round()
  readonly #slabs: Slab[] = []
  #madeBytes = 0
  #madeStoredBytes = 0
  // State of the page under construction: a bitmask of changed entries and, for each of those, its hash's location and
  // the round that computes it.
  #slab = NO_SLAB
  #start = 0
  #changed = 0
  readonly #hashIn: Slab[] = new Array<Slab>(PAGE_ENTRIES_MAX).fill(NO_SLAB)
  readonly #hashAt: number[] = new Array<number>(PAGE_ENTRIES_MAX).fill(0)
  readonly #level: number[] = new Array<number>(PAGE_ENTRIES_MAX).fill(0)
  // Result of the last `#branch` call: the location of the node's hash and the round that computes it.
  #nodeIn = NO_SLAB
  #nodeAt = 0
  #nodeLevel = 0

  constructor(pages: TriePages) {
    this.pages = pages
    this.#row = pages.newRow()
  }

  /** Approximate memory used by all pages built so far, in bytes. */
  get madeBytes(): number {
    return this.#madeBytes
  }

  /** On-disk size of these pages, in bytes. */
  get madeStoredBytes(): number {
    return this.#madeStoredBytes
  }

  /** Slabs that hold these pages and no others. */
  get slabs(): readonly Slab[] {
    return this.#slabs
  }

  /** Joins entries, sorted by key, into one; undefined for an empty list. */
  join(entries: readonly Entry[]): Entry | undefined {
    let list = entries
    // Terminates, because each pass merges several entries into at least one page.
    while (list.length > 1) list = this.cut(list)
    return list[0]
  }

  /** Packs the entries into as few sibling pages as possible. A single entry is left unpacked. */
  cut(entries: readonly Entry[]): Entry[] {
    const gaps = new Uint8Array(entries.length)
    for (let at = 1; at < entries.length; at += 1) gaps[at] = gapBetween(entries[at - 1], entries[at])
    const pieces: Entry[] = []
    this.#cutRange(entries, gaps, { start: 0, end: entries.length, pieces })
    return pieces
  }

  /** Replaces the slots starting at `base` with a new page: one entry, or several if the page had to split.
   *  @param newest the highest block that added a leaf to the page. */
  edit(page: Page, newest: number, slots: PageSlots, base: number): void {
    if (slots.size - base > PAGE_ENTRIES_MAX) {
      const pieces = this.cut(slots.take(base, page))
      for (const piece of pieces) slots.add(piece)
    } else {
      const made = this.#edited(page, newest, slots, base)
      slots.cut(base)
      slots.add(made)
    }
  }

  /** Hashes all pending branches. Call it after the last page, and earlier if many are pending. */
  hash(): void {
    for (const round of this.#rounds) {
      if (round.count > 0) this.pages.hashMany((add) => round.hashBranches(add))
      round.clear()
    }
    const { count, leftIn, leftAt, outIn, outAt } = this.#copies
    for (let at = 0; at < count; at += 1) {
      const [from, to] = [leftIn[at], outIn[at]]
      if (from !== undefined && to !== undefined) copyHashWords(from, leftAt[at] ?? 0, to, outAt[at] ?? 0)
    }
    this.#copies.clear()
  }

  #edited(page: Page, newest: number, slots: PageSlots, base: number): Entry {
    const count = slots.size - base
    let below = page.below.length === 0 ? undefined : new Array<PageRef | undefined>(count).fill(undefined)
    let newestOfAll = newest
    this.#begin(count)
    for (let at = 0; at < count; at += 1) {
      const kept = slots.keptAt(base + at)
      if (kept >= 0) {
        const run = slots.runAt(base + at)
        copyBytes(page.bytes, page.offset(kept), this.#slab.bytes, this.#offset(at), run * ENTRY_BYTES)
        if (below !== undefined)
          for (let more = 0; more < run; more += 1) below[at + more] = page.below[kept + more]
        at += run - 1
        continue
      }
      const entry = slots.madeAt(base + at)
      if (entry === undefined) {
        const height = this.#putLeaf(slots, base + at, at)
        if (height > newestOfAll) newestOfAll = height
        continue
      }
      this.#put(entry, at)
      if (entry.newest > newestOfAll) newestOfAll = entry.newest
      if (entry.below === undefined) continue
      below ??= new Array<PageRef | undefined>(count).fill(undefined)
      below[at] = entry.below
    }
    for (let at = 1; at < count; at += 1)
      if (((this.#changed >> (at - 1)) & 3) !== 0) setGap(this.#slab.bytes, this.#offset(at))
    return this.#finish(below, newestOfAll, count)
  }

  #cutRange(
    entries: readonly Entry[],
    gaps: Uint8Array,
    { start, end, pieces }: { start: number; end: number; pieces: Entry[] },
  ): void {
    const count = end - start
    const first = entries[start]
    if (first === undefined) return
    if (count === 1) pieces.push(first.isChanged ? first : { ...first, isChanged: true })
    else if (count <= PAGE_ENTRIES_MAX) pieces.push(this.#makePage(entries, start, end))
    else {
      let split = start + 1
      for (let at = start + 2; at < end; at += 1) if ((gaps[at] ?? 0) < (gaps[split] ?? 0)) split = at
      this.#cutRange(entries, gaps, { start, end: split, pieces })
      this.#cutRange(entries, gaps, { start: split, end, pieces })
    }
  }

  #makePage(entries: readonly Entry[], start: number, end: number): Entry {
    let below: (PageRef | undefined)[] | undefined
    let newest = 0
    this.#begin(end - start)
    for (let at = start; at < end; at += 1) {
      const entry = entries[at]
      if (entry === undefined) throw new RangeError('a range of entries ends where there is one')
      this.#put(entry, at - start)
      if (at > start) setGap(this.#slab.bytes, this.#offset(at - start))
      if (entry.newest > newest) newest = entry.newest
      if (entry.below === undefined) continue
      below ??= new Array<PageRef | undefined>(end - start).fill(undefined)
      below[at - start] = entry.below
    }
    return this.#finish(below, newest, end - start)
  }

  #begin(count: number): void {
    const { slab, start } = this.#row.room(count * ENTRY_BYTES)
    if (slab !== this.#slab) this.#slabs.push(slab)
    this.#slab = slab
    this.#start = start
    this.#changed = 0
  }

  /** Offset of entry `at` in the page under construction. */
  #offset(at: number): number {
    return this.#start + at * ENTRY_BYTES
  }

  #put(entry: Entry, at: number): void {
    packEntry(this.#slab.bytes, this.#offset(at), entry)
    if (!entry.isChanged) return
    const ownAt = hashOffset(this.#offset(at))
    if (entry.level === 0) {
      this.#markChanged(at, this.#slab, ownAt, 0)
      return
    }
    const slab = this.#slabs.findLast(({ bytes }) => bytes === entry.hashIn)
    assert(slab !== undefined, 'a pending hash is outside the new pages')
    this.#markChanged(at, slab, entry.hashAt, entry.level)
    this.#copies.addCopy(slab.view, entry.hashAt, this.#slab.view, ownAt)
  }

  /** Returns the height of the leaf's block. */
  #putLeaf(slots: PageSlots, slot: number, at: number): number {
    const start = this.#offset(at)
    this.#markChanged(at, this.#slab, hashOffset(start), 0)
    return packLeaf(this.#slab, start, slots.leaves, slots.leafAt(slot))
  }

  #markChanged(at: number, hashIn: Slab, hashAt: number, level: number): void {
    this.#changed |= 1 << at
    this.#hashIn[at] = hashIn
    this.#hashAt[at] = hashAt
    this.#level[at] = level
  }

  #finish(below: readonly (PageRef | undefined)[] | undefined, newest: number, count: number): Entry {
    const [start, slab] = [this.#start, this.#slab]
    const { bytes } = slab
    const page = new Page(bytes, below, { start, count, slab })
    const ref = new PageRef(undefined, page)
    slab.put(ref, page)
    this.#branch(page, 0, page.count)
    this.#madeBytes += pageCostBytes(page)
    this.#madeStoredBytes += page.storedBytes
    return {
      keyIn: bytes,
      keyAt: start,
      hashIn: this.#nodeIn.bytes,
      hashAt: this.#nodeAt,
      branchIn: undefined,
      branchAt: 0,
      newest,
      index: 0,
      bit: page.ownBit,
      below: ref,
      isChanged: true,
      level: this.#nodeLevel,
    }
  }

  /** Schedules a range's branches for hashing, and leaves the location of the range's own hash in the `#node…`
   *  fields. */
  #branch(page: Page, start: number, end: number): void {
    const slab = this.#slab
    const isChanged = ((this.#changed >> start) & ((1 << (end - start)) - 1)) !== 0
    if (!isChanged) {
      this.#nodeIn = slab
      this.#nodeAt = page.hashAt(start, end)
      this.#nodeLevel = 0
      return
    }
    if (end - start === 1) {
      this.#nodeIn = this.#hashIn[start] ?? slab
      this.#nodeAt = this.#hashAt[start] ?? 0
      this.#nodeLevel = this.#level[start] ?? 0
      return
    }
    const split = page.splitOf(start, end)
    this.#branch(page, start, split)
    const leftIn = this.#nodeIn
    const leftAt = this.#nodeAt
    const leftLevel = this.#nodeLevel
    this.#branch(page, split, end)
    const outAt = branchOffset(page.offset(split))
    const level = 1 + Math.max(leftLevel, this.#nodeLevel)
    const round = this.#round(level)
    round.addCopy(leftIn.view, leftAt, slab.view, outAt)
    round.withRight(page.gap(split), this.#nodeIn.view, this.#nodeAt)
    this.#nodeIn = slab
    this.#nodeAt = outAt
    this.#nodeLevel = level
  }

  #round(level: number): Round {
    let round = this.#rounds[level - 1]
    while (round === undefined) {
      this.#rounds.push(new Round())
      round = this.#rounds[level - 1]
    }
    return round
  }
}

/** Branches of which none is a child of another: each one's bit, the locations of its children's hashes, and where its
 *  own belongs. The columns are reused, because objects would make up a seventh of a block's garbage. */
class Round {
  count = 0
  readonly bits: number[] = []
  readonly leftIn: DataView[] = []
  readonly leftAt: number[] = []
  readonly rightIn: DataView[] = []
  readonly rightAt: number[] = []
  readonly outIn: DataView[] = []
  readonly outAt: number[] = []

  addCopy(leftIn: DataView, leftAt: number, outIn: DataView, outAt: number): void {
    const at = this.count
    this.leftIn[at] = leftIn
    this.leftAt[at] = leftAt
    this.outIn[at] = outIn
    this.outAt[at] = outAt
    this.count += 1
  }

  /** Turns the last copy into a branch. */
  withRight(bit: number, rightIn: DataView, rightAt: number): void {
    const at = this.count - 1
    this.bits[at] = bit
    this.rightIn[at] = rightIn
    this.rightAt[at] = rightAt
  }

  hashBranches(add: AddMessage): void {
    for (let at = 0; at < this.count; at += 1) {
      const leftIn = this.leftIn[at]
      const rightIn = this.rightIn[at]
      const outIn = this.outIn[at]
      if (leftIn === undefined || rightIn === undefined || outIn === undefined) continue
      const input = add(BRANCH_BYTES, outIn, this.outAt[at] ?? 0)
      writeBranch(
        input.view,
        this.bits[at] ?? 0,
        leftIn,
        this.leftAt[at] ?? 0,
        rightIn,
        this.rightAt[at] ?? 0,
      )
    }
  }

  /** The buffers stay referenced until new tasks overwrite them or the builder is dropped. */
  clear(): void {
    this.count = 0
  }
}

/** Converts an entry to a side of a root. Call it after `hash`. */
export function sideOf(entry: Entry): TrieSide {
  const { keyIn, keyAt, hashIn, hashAt, newest, index, bit, below } = entry
  return {
    key: keyIn.slice(keyAt, keyAt + HASH_BYTES),
    hash: hashIn.slice(hashAt, hashAt + HASH_BYTES),
    newest,
    index,
    bit,
    below,
  }
}

/** Converts a side of a root to an entry. */
export function entryOf({ key, hash, newest, index, bit, below }: TrieSide): Entry {
  return {
    keyIn: key,
    keyAt: 0,
    hashIn: hash,
    hashAt: 0,
    branchIn: undefined,
    branchAt: 0,
    newest,
    index,
    bit,
    below,
    isChanged: false,
    level: 0,
  }
}

/** First bit at which the keys of two adjacent entries differ. */
function gapBetween(left: Entry | undefined, right: Entry | undefined): number {
  if (left === undefined || right === undefined) return 0
  return firstDifferenceAt(left.keyIn, left.keyAt, right.keyIn, right.keyAt)
}
