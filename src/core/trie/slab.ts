// Slab allocator for trie pages. With an array per page, garbage collection would cost more than hashing: three
// allocations each, visited in every collection. Pages are immutable and only ever abandoned. When a slab is mostly
// dead, its live pages are compacted with those of other sparse slabs, and it is reused as soon as no reader can reach
// its old pages. Leaving such slabs to the garbage collector doubles a node's memory use.

import { Page, type PageRef, Slab } from './page.ts'
import { copyBytes, ENTRY_BYTES } from './page-layout.ts'

/** Slabs double in size up to a maximum, so that inserting one leaf does not allocate room for hundreds. */
const smallestBytes = 4 * 1024
const largestBytes = 64 * 1024
/** A slab whose live fraction falls below this is compacted. */
const usefulShare = 0.6
/** Maximum number of full-size slabs on the free list; further ones are garbage collected. A checkpoint frees about
 *  this many at once, and the next checkpoint's pages reuse them. */
const spareMax = 1024
/** Free slabs that go unused for this many blocks are left to the garbage collector. */
const spareBlocks = 64
/** Maximum number of sparse slabs whose compaction waits for the next block. Reads alone can exceed it on an idle
 *  chain; the slabs are then compacted immediately and left to the garbage collector. */
const sparseMax = 1024

/** A bump allocator that fills one slab after another. */
export class SlabRow {
  readonly #spares: Slab[]
  #slab: Slab | undefined
  #nextBytes = smallestBytes

  /** @param spares the free list of full-size slabs; the row pops one when it needs that size. */
  constructor(spares: Slab[] = []) {
    this.#spares = spares
  }

  /** Allocates space for a page. */
  room(sizeBytes: number): { readonly slab: Slab; readonly start: number } {
    const start = this.#slab?.take(sizeBytes)
    if (this.#slab !== undefined && start !== undefined) return { slab: this.#slab, start }
    const bytes = Math.max(this.#nextBytes, sizeBytes)
    const spare = bytes === largestBytes ? this.#spares.pop() : undefined
    if (spare !== undefined) spare.isSpare = false
    this.#slab = spare ?? new Slab(bytes)
    this.#nextBytes = Math.min(largestBytes, 2 * this.#nextBytes)
    return this.room(sizeBytes)
  }

  /** Stops allocating from `slab`. */
  end(slab: Slab): void {
    if (this.#slab !== slab) return
    this.#slab = undefined
    this.#nextBytes = smallestBytes
  }
}

/** Tracks the slabs that hold a trie's pages, and compacts the sparse ones. */
export class SlabAllocator {
  readonly #spares: Slab[] = []
  readonly #row = new SlabRow(this.#spares)
  /** A separate row for loaded pages: most are replaced soon, which frees their whole slab at once. */
  readonly #loaded = new SlabRow(this.#spares)
  #sparse: Slab[] = []
  /** Groups already kept or discarded, identified by their slab lists. */
  readonly #settled = new WeakSet<readonly Slab[]>()
  /** Calls of `compact` since spares were last dropped, and the fewest spares seen meanwhile. */
  #blocks = 0
  #idleSpares = 0
  /** Compacted slabs that the previous trie may still use. */
  #left: Slab[] = []

  /** Memory in slabs that await compaction, release or reuse: at most 64 MiB for each of the three, plus one block's
   *  worth. */
  get waitingBytes(): number {
    const waiting = [...this.#sparse, ...this.#left, ...this.#spares]
    return waiting.reduce((sum, { bytes }) => sum + bytes.length, 0)
  }

  /** Row for the new pages of a group. */
  newRow(): SlabRow {
    return new SlabRow(this.#spares)
  }

  /** Allocates space for a page loaded from the store. */
  allocateLoaded(sizeBytes: number): { readonly slab: Slab; readonly start: number } {
    return this.#loaded.room(sizeBytes)
  }

  /** The page of `ref` is no longer live: the latest trie does not use it, or the store has it. */
  leave(ref: PageRef): void {
    const { slab, page } = ref
    if (slab === undefined || page === undefined) return
    slab.leave(ref, page)
    if (slab.isSparse || slab.liveBytes >= usefulShare * slab.bytes.length) return
    slab.isSparse = true
    this.#sparse.push(slab)
  }

  /** Call once the group in these slabs is part of the latest trie. */
  keep(slabs: readonly Slab[]): void {
    this.#settled.add(slabs)
  }

  /** Frees slabs that will never be read again. Ignores a group that was already kept or discarded, because other pages
   *  may be using its slabs. */
  discard(slabs: readonly Slab[]): void {
    if (this.#settled.has(slabs)) return
    this.#settled.add(slabs)
    for (const slab of slabs) this.#giveBack(slab)
  }

  /** Compacts sparse slabs. Call it once each time a new trie becomes the latest, with no insertion or read in
   *  progress. The next call makes their memory available for new pages. */
  compact(): void {
    this.#dropIdleSpares()
    for (const slab of this.#left) this.#giveBack(slab)
    this.#left = this.#emptied()
  }

  /** Bounds the number of sparse slabs. Safe at any time: readers keep their pages. */
  trim(): void {
    if (this.#sparse.length > sparseMax) this.#emptied()
  }

  /** Copies the live pages out of all sparse slabs and returns those slabs. */
  #emptied(): Slab[] {
    const sparse = this.#sparse
    this.#sparse = []
    // Stop allocating from all of them first, or a page could be copied into a sparse slab and then out again.
    for (const slab of sparse) for (const row of [this.#row, this.#loaded]) row.end(slab)
    for (const slab of sparse) for (const ref of slab.refs) if (ref !== undefined) this.#move(ref)
    return sparse
  }

  /** Drops spares that remained unused since the last burst. */
  #dropIdleSpares(): void {
    this.#idleSpares = Math.min(this.#idleSpares, this.#spares.length)
    this.#blocks += 1
    if (this.#blocks < spareBlocks) return
    this.#spares.splice(0, this.#idleSpares)
    this.#blocks = 0
    this.#idleSpares = this.#spares.length
  }

  #giveBack(slab: Slab): void {
    // A slab that was on the free list twice would be handed to two rows.
    if (slab.isSpare || slab.bytes.length !== largestBytes || this.#spares.length >= spareMax) return
    slab.clear()
    slab.isSpare = true
    this.#spares.push(slab)
  }

  #move(ref: PageRef): void {
    const { page } = ref
    if (page === undefined) return
    const { slab, start } = this.#row.room(page.count * ENTRY_BYTES)
    copyBytes(page.bytes, page.start, slab.bytes, start, page.count * ENTRY_BYTES)
    ref.page = new Page(slab.bytes, page.below, { start, count: page.count, slab })
    slab.put(ref, ref.page)
  }
}
