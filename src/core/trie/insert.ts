// Bulk insertion: adds a group of leaves in one pass, building and hashing each changed page and branch only once. The
// trie's shape depends only on its set of keys, so insertion order, grouping and duplicates do not affect the root.

import { entryOf, PageBuilder, sideOf } from './building.ts'
import { bitOf, encodeRoot, firstDifferenceAt, HASH_BYTES } from './encoding.ts'
import type { LeafGroup } from './leaf-group.ts'
import type { Entry, Page, PageRef, Slab } from './page.ts'
import { PageSlots } from './page-slots.ts'
import { pageCostBytes, type TriePages } from './pages.ts'
import type { TrieRoot, TrieSide } from './root.ts'

/** A page with at least this many new leaves is hashed immediately. The garbage collector would otherwise copy the
 *  pending branches repeatedly, and this many are enough to fill all hashing lanes. */
const hashedLeaves = 128

export interface Inserted {
  readonly root: TrieRoot
  /** Pages of the old trie that the new one does not use. */
  readonly replacedPages: readonly PageRef[]
  /** The distinct first bytes of the added keys. */
  readonly changedBuckets: readonly number[]
  /** Approximate growth of the dirty pages, in bytes. */
  readonly grownBytes: number
  /** Growth in bytes of all pages in the store. */
  readonly storedGrowthBytes: number
  /** Number of leaves that the old trie did not have. */
  readonly added: number
  /** Slabs that hold only the new pages; `TriePages.discard` frees them. */
  readonly slabs: readonly Slab[]
}

/** Returns a trie with the leaves of both `root` and `group`, leaving `root` unchanged. For duplicate keys the first
 *  leaf wins, whether it is in `root` or earlier in the group.
 *  @throws TrieError if a page is missing from the source. */
export function insertGroup(root: TrieRoot, group: LeafGroup, pages: TriePages): Inserted {
  return new Insertion(group.sorted(), pages).into(root)
}

/** State of one insertion. Ranges `[start, end)` refer to the sorted leaves. */
class Insertion {
  readonly #leaves: LeafGroup
  readonly #pages: TriePages
  readonly #builder: PageBuilder
  readonly #slots: PageSlots
  readonly #replaced: PageRef[] = []
  readonly #changedBuckets: number[] = []
  #replacedBytes = 0
  #replacedStoredBytes = 0
  #added = 0

  constructor(leaves: LeafGroup, pages: TriePages) {
    this.#leaves = leaves
    this.#pages = pages
    this.#builder = new PageBuilder(pages)
    this.#slots = new PageSlots(leaves)
  }

  into(root: TrieRoot): Inserted {
    const { count } = this.#leaves
    const middle = this.#firstRight()
    const left = this.#side(root.left, 0, middle)
    const right = this.#side(root.right, middle, count)
    if (this.#added === 0) return unchanged(root)
    this.#builder.hash()
    const [leftSide, rightSide] = [left, right].map((entry) => (entry === undefined ? null : sideOf(entry)))
    return {
      root: rootOf(leftSide ?? null, rightSide ?? null, this.#pages),
      replacedPages: this.#replaced,
      changedBuckets: this.#changedBuckets,
      grownBytes: this.#builder.madeBytes - this.#replacedBytes,
      storedGrowthBytes: this.#builder.madeStoredBytes - this.#replacedStoredBytes,
      added: this.#added,
      slabs: this.#builder.slabs,
    }
  }

  #side(side: TrieSide | null, start: number, end: number): Entry | undefined {
    const base = this.#slots.size
    if (side === null) {
      this.#addLeaves(start, end)
    } else {
      const passed = this.#passed(side.key, 0, side.bit, start, end)
      const inside = this.#inside(side.key, 0, side.bit, passed, end)
      this.#addLeaves(start, passed)
      if (!this.#addBelow(side.below, side.newest, passed, inside)) this.#slots.add(entryOf(side))
      this.#addLeaves(inside, end)
    }
    return this.#builder.join(this.#slots.take(base))
  }

  /** Inserts the range's leaves, which all belong below page `ref`, and adds the new page to the slots: one entry, or
   *  several if the page had to split. Returns false and adds nothing if all the leaves already exist. `ref` is
   *  undefined for a leaf entry; the range can then only hold a duplicate of that leaf. */
  #addBelow(ref: PageRef | undefined, newest: number, start: number, end: number): boolean {
    if (ref === undefined || start === end) return false
    const page = this.#pages.load(ref)
    const base = this.#slots.size
    if (!this.#addChanged(page, start, end)) {
      this.#slots.cut(base)
      return false
    }
    this.#replaced.push(ref)
    this.#replacedStoredBytes += page.storedBytes
    if (ref.id === undefined) this.#replacedBytes += pageCostBytes(page)
    // The new version supersedes this page, so it can be evicted early.
    ref.recentlyUsed = false
    this.#builder.edit(page, newest, this.#slots, base)
    if (end - start >= hashedLeaves) {
      this.#builder.hash()
      this.#slots.markHashed(base)
    }
    return true
  }

  /** Adds a page's entries, inserting the range's leaves between and below them. Returns whether any leaf was new. */
  #addChanged(page: Page, start: number, end: number): boolean {
    const { bytes } = page
    let isChanged = false
    let next = start
    for (let at = 0; at < page.count; at += 1) {
      if (next === end) {
        this.#slots.addKept(at)
        continue
      }
      const keyAt = page.offset(at)
      const bit = page.bit(at)
      const passed = this.#passed(bytes, keyAt, bit, next, end)
      if (passed > next) isChanged = true
      this.#addLeaves(next, passed)
      next = this.#inside(bytes, keyAt, bit, passed, end)
      if (next > passed && this.#addBelow(page.below[at], page.newest(at), passed, next)) isChanged = true
      else this.#slots.addKept(at)
    }
    if (next < end) isChanged = true
    this.#addLeaves(next, end)
    return isChanged
  }

  /** End of the run of leaves from `start` that sort before an entry and do not belong below it. */
  #passed(keyIn: Uint8Array, keyAt: number, bit: number, start: number, end: number): number {
    const { keys } = this.#leaves
    for (let at = start; at < end; at += 1) {
      const difference = firstDifferenceAt(keys, at * HASH_BYTES, keyIn, keyAt)
      if (difference >= bit || bitOf(keys, 8 * HASH_BYTES * at + difference) === 1) return at
    }
    return end
  }

  /** End of the run of leaves from `start` that belong below a page entry, or match a leaf entry's key. */
  #inside(keyIn: Uint8Array, keyAt: number, bit: number, start: number, end: number): number {
    const { keys } = this.#leaves
    let at = start
    while (at < end && firstDifferenceAt(keys, at * HASH_BYTES, keyIn, keyAt) >= bit) at += 1
    return at
  }

  #addLeaves(start: number, end: number): void {
    const { keys } = this.#leaves
    for (let at = start; at < end; at += 1) {
      const bucket = keys[at * HASH_BYTES] ?? 0
      if (this.#changedBuckets.at(-1) !== bucket) this.#changedBuckets.push(bucket)
      this.#slots.addLeaf(at)
    }
    this.#added += end - start
  }

  /** Index of the first leaf whose key begins with a 1. */
  #firstRight(): number {
    const { count, keys } = this.#leaves
    let at = 0
    while (at < count && bitOf(keys, 8 * HASH_BYTES * at) === 0) at += 1
    return at
  }
}

function unchanged(root: TrieRoot): Inserted {
  return {
    root,
    replacedPages: [],
    changedBuckets: [],
    grownBytes: 0,
    storedGrowthBytes: 0,
    added: 0,
    slabs: [],
  }
}

/** Root over two sides, of which at least one is not empty. */
export function rootOf(left: TrieSide | null, right: TrieSide | null, { hash }: TriePages): TrieRoot {
  return { hash: hash(encodeRoot(left?.hash ?? null, right?.hash ?? null)), left, right }
}
