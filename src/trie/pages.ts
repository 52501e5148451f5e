// Pages in memory. A page is loaded at its first use and dropped when pages that the store has too take too much
// memory. A trie is a value: the content behind a `TrieRoot` never changes, only the part of it that memory holds.

import { fillBranch, HASH_BYTES, newBranchBytes } from './encoding.ts'
import { TrieError } from './errors.ts'
import { decodePage, type Page, type PageRef, type Slab } from './page.ts'
import { copyHash, ENTRY_BYTES } from './page-layout.ts'
import type { BranchHasher, BranchTasks, Hasher, StoredPage, TriePageSource } from './ports.ts'
import { SlabKeeper, type SlabRow } from './slab.ts'

const DEFAULT_CACHED_BYTES_MAX = 32 * 1024 * 1024
/** Approximate memory of a page beside its bytes: objects, and unused space in its slab (measured). */
const PAGE_OVERHEAD_BYTES = 400

export interface TriePagesOptions {
  readonly source: TriePageSource
  readonly hash: Hasher
  /** Hashes many branches at once, if that is faster than `hash` one by one. */
  readonly hashBranches?: BranchHasher
  /** Bound for pages that the store has too; 32 MiB by default. At least one page stays, whatever its size. */
  readonly cachedBytesMax?: number
}

/** Approximate memory of a page, in bytes. */
export function pageCostBytes(page: Page): number {
  return page.count * ENTRY_BYTES + PAGE_OVERHEAD_BYTES
}

/** Finds the page of a reference in memory, or loads it from the store. All roots of a store share one instance. */
export class TriePages {
  readonly #options: TriePagesOptions
  readonly hash: Hasher
  readonly hashBranches: BranchHasher
  readonly #source: TriePageSource
  readonly #cachedBytesMax: number
  /** Pages that the store has too, in a clock: a page used since the hand last passed stays for another round. This
   *  approximates least-recently-used at the cost of one assignment for each use. */
  readonly #ring: PageRef[] = []
  readonly #slabs = new SlabKeeper()
  #hand = 0
  #heldBytes = 0

  constructor(options: TriePagesOptions) {
    const { source, hash, cachedBytesMax = DEFAULT_CACHED_BYTES_MAX } = options
    if (!Number.isInteger(cachedBytesMax) || cachedBytesMax < 1) {
      throw new RangeError(`cachedBytesMax must be a positive integer, got ${cachedBytesMax}`)
    }
    this.#options = options
    this.#source = source
    this.#cachedBytesMax = cachedBytesMax
    this.hash = hash
    this.hashBranches = options.hashBranches ?? oneByOne(hash)
  }

  /** The same store, with nothing in memory yet. */
  anew(): TriePages {
    return new TriePages(this.#options)
  }

  /** Memory of the pages that may be dropped. */
  get heldBytes(): number {
    return this.#heldBytes
  }

  /** As `SlabKeeper.waitingBytes`. */
  get waitingBytes(): number {
    return this.#slabs.waitingBytes
  }

  /** Room for new pages. */
  newRow(): SlabRow {
    return this.#slabs.newRow()
  }

  /** Returns the page of `ref`. Throws `TrieError` if the source lacks it or holds something else, and `RangeError` if
   *  it belonged to a trie that is no longer kept (`compact`). */
  load(ref: PageRef): Page {
    ref.recentlyUsed = true
    if (ref.page !== undefined && !ref.page.isGone) return ref.page
    const page = this.#read(ref)
    ref.page = page
    ref.isReplaced = false
    this.hold(ref)
    return page
  }

  /** The bytes stored under a number, which the next read may overwrite. @throws TrieError if there are none. */
  record(id: number): Uint8Array {
    const bytes = this.#source.get(id)
    if (bytes === undefined) throw new TrieError({ code: 'missing-page', id })
    return bytes
  }

  /** Stored pages from `id` on, as `TriePageSource.from` returns them. */
  storedFrom(id: number): readonly StoredPage[] {
    return this.#source.from(id)
  }

  /** Takes a stored page into memory alone, so that it is written again. The pages above it have to be in memory alone
   *  already. @throws TrieError if the source lacks the page. */
  reclaim(ref: PageRef): Page {
    const page = ref.page ?? this.#read(ref)
    if (ref.ringAt !== undefined) this.#takeOff(ref.ringAt, page)
    ref.page = page
    ref.id = undefined
    return page
  }

  /** Call when the source has the page: from then on memory may drop it. */
  hold(ref: PageRef): void {
    if (ref.page === undefined) return
    if (ref.isReplaced) {
      this.#slabs.leave(ref)
      ref.page = undefined
      return
    }
    ref.ringAt = this.#ring.length
    this.#ring.push(ref)
    this.#heldBytes += pageCostBytes(ref.page)
    while (this.#heldBytes > this.#cachedBytesMax && this.#ring.length > 1) this.#letOneGo()
  }

  /** The latest trie no longer uses this version. If the source has it, its memory is freed at once, and users of an
   *  older trie load it again. Otherwise it stays for as long as that older trie is kept. */
  release(ref: PageRef): void {
    ref.isReplaced = true
    if (ref.ringAt !== undefined) this.#remove(ref.ringAt)
    else this.#slabs.leave(ref)
  }

  /** Frees mostly empty slabs by copying their remaining pages together. Call it once for each latest trie, and never
   *  during an insertion. Until the next call the trie before it remains usable, with all tries built on either. */
  compact(): void {
    this.#slabs.compact()
  }

  /** Call when the group became part of the latest trie. */
  keep({ slabs }: { readonly slabs: readonly Slab[] }): void {
    this.#slabs.keep(slabs)
  }

  /** Takes back the memory of pages made for a trie that will never be the latest. Nobody may read or extend that trie
   *  afterwards. A group that was kept stays as it is. */
  discard({ slabs }: { readonly slabs: readonly Slab[] }): void {
    this.#slabs.discard(slabs)
  }

  #read(ref: PageRef): Page {
    const { id } = ref
    if (id === undefined) throw new RangeError('a page of a trie that is no longer kept')
    const bytes = this.record(id)
    const { slab, start } = this.#slabs.roomForLoaded(bytes.length)
    slab.bytes.set(bytes, start)
    const page = decodePage(slab.bytes, { start, sizeBytes: bytes.length, slab })
    if (page === undefined) throw new TrieError({ code: 'bad-page', id })
    slab.put(ref, page)
    return page
  }

  #letOneGo(): void {
    // Two rounds are enough: pages that the first round spares as recently used can go in the second, and at least one
    // page has no page below it.
    for (let passed = 0; passed <= 2 * this.#ring.length; passed += 1) {
      if (this.#hand >= this.#ring.length) this.#hand = 0
      const ref = this.#ring[this.#hand]
      if (ref === undefined) break
      // If a page went before those below it, they could not be found again, only loaded a second time.
      if (!ref.recentlyUsed && !hasPagesBelow(ref)) {
        this.#remove(this.#hand)
        this.#slabs.trim()
        return
      }
      ref.recentlyUsed = false
      this.#hand += 1
    }
    throw new RangeError('every page that could be let go has one below it')
  }

  #remove(at: number): void {
    const ref = this.#ring[at]
    if (ref?.page === undefined) return
    this.#takeOff(at, ref.page)
    this.#slabs.leave(ref)
    ref.page = undefined
  }

  /** The last of the ring takes the place of the page that was there. */
  #takeOff(at: number, page: Page): void {
    const ref = this.#ring[at]
    const last = this.#ring.pop()
    if (ref === undefined || last === undefined) return
    if (ref !== last) {
      this.#ring[at] = last
      last.ringAt = at
    }
    this.#heldBytes -= pageCostBytes(page)
    ref.ringAt = undefined
  }
}

function hasPagesBelow({ page }: PageRef): boolean {
  return page?.below.some((ref) => ref?.page !== undefined) === true
}

function oneByOne(hash: Hasher): BranchHasher {
  const bytes = newBranchBytes()
  return ({ count, bits, leftIn, leftAt, rightIn, rightAt, outIn, outAt }: BranchTasks) => {
    for (let at = 0; at < count; at += 1) {
      const [left, right, out] = [
        childOf(leftIn[at], leftAt[at]),
        childOf(rightIn[at], rightAt[at]),
        outIn[at],
      ]
      if (out === undefined) continue
      fillBranch(bytes, bits[at] ?? 0, left, right)
      copyHash(hash(bytes), 0, out, outAt[at] ?? 0)
    }
  }
}

function childOf(bytes: Uint8Array = new Uint8Array(), at = 0): Uint8Array {
  return bytes.subarray(at, at + HASH_BYTES)
}
