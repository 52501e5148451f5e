// The trie's page cache. Pages are loaded on first use, and clean pages are evicted when they exceed the memory limit.
// Tries are immutable: the content behind a `TrieRoot` never changes, only which part of it is in memory.

import { sha256Many } from '../crypto/native/index.ts'
import { TrieError } from './errors.ts'
import { decodePage, type Page, type PageRef, type Slab } from './page.ts'
import { ENTRY_BYTES } from './page-layout.ts'
import type { Hasher, StoredPage, TriePageSource } from './ports.ts'
import { SlabAllocator, type SlabRow } from './slab.ts'

const DEFAULT_CACHED_BYTES_MAX = 32 * 1024 * 1024
/** Approximate per-page memory overhead: objects, and unused space in its slab (measured). */
const PAGE_OVERHEAD_BYTES = 400

export interface TriePagesOptions {
  readonly source: TriePageSource
  readonly hash: Hasher
  /** Hashes branches. Only tests set it. */
  readonly hashMany?: typeof sha256Many
  /** Memory limit for clean pages; 32 MiB by default. At least one page is kept, whatever its size. */
  readonly cachedBytesMax?: number
}

/** Approximate memory of a page, in bytes. */
export function pageCostBytes(page: Page): number {
  return page.count * ENTRY_BYTES + PAGE_OVERHEAD_BYTES
}

/** Resolves page references from memory or from the store. All roots of a store share one instance. */
export class TriePages {
  readonly #options: TriePagesOptions
  readonly hash: Hasher
  readonly hashMany: typeof sha256Many
  readonly #source: TriePageSource
  readonly #cachedBytesMax: number
  /** Clean pages, in a ring for CLOCK eviction: a page used since the hand last passed gets a second chance. This
   *  approximates LRU at the cost of one assignment per use. */
  readonly #ring: PageRef[] = []
  readonly #slabs = new SlabAllocator()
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
    this.hashMany = options.hashMany ?? sha256Many
  }

  /** Returns an empty cache over the same store. */
  emptyCopy(): TriePages {
    return new TriePages(this.#options)
  }

  /** Memory used by evictable pages. */
  get heldBytes(): number {
    return this.#heldBytes
  }

  /** See `SlabAllocator.waitingBytes`. */
  get waitingBytes(): number {
    return this.#slabs.waitingBytes
  }

  /** Returns an allocator for new pages. */
  newRow(): SlabRow {
    return this.#slabs.newRow()
  }

  /** Returns the page of `ref`. Throws `TrieError` if it is missing from the source or damaged, and `RangeError` if it
   *  belonged to a discarded trie (`compact`). */
  load(ref: PageRef): Page {
    ref.recentlyUsed = true
    if (ref.page !== undefined && !ref.page.isGone) return ref.page
    const page = this.#read(ref)
    ref.page = page
    ref.isReplaced = false
    this.hold(ref)
    return page
  }

  /** The bytes stored under a page number; valid only until the next read. @throws TrieError if there are none. */
  record(id: number): Uint8Array {
    const bytes = fromSource(id, () => this.#source.get(id))
    if (bytes === undefined) throw new TrieError({ code: 'missing-page', id })
    return bytes
  }

  /** Stored pages from `id` on, as `TriePageSource.from` returns them. */
  storedFrom(id: number): readonly StoredPage[] {
    return fromSource(id, () => this.#source.from(id))
  }

  /** Loads a stored page and marks it dirty, so that it is rewritten. Its ancestors must already be dirty.
   *  @throws TrieError if the page is missing from the source. */
  reclaim(ref: PageRef): Page {
    const page = ref.page ?? this.#read(ref)
    if (ref.ringAt !== undefined) this.#takeOff(ref.ringAt, page)
    ref.page = page
    ref.id = undefined
    return page
  }

  /** Marks a page clean and evictable. Call once the source has it. */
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

  /** Releases a page version that the latest trie no longer uses. A clean page is freed immediately, and readers of an
   *  older trie reload it. A dirty page stays in memory as long as that older trie is kept. */
  release(ref: PageRef): void {
    ref.isReplaced = true
    if (ref.ringAt !== undefined) this.#remove(ref.ringAt)
    else this.#slabs.leave(ref)
  }

  /** Frees mostly empty slabs by compacting their live pages. Call it once each time a new trie becomes the latest, and
   *  never during an insertion. Until the next call, the previous trie remains usable, as do all tries built on the
   *  previous or the latest one. */
  compact(): void {
    this.#slabs.compact()
  }

  /** Call when the result of an `insertGroup` has become the latest trie, so that `discard` ignores its slabs. */
  keep({ slabs }: { readonly slabs: readonly Slab[] }): void {
    this.#slabs.keep(slabs)
  }

  /** Frees the pages built for a trie that will never become the latest. That trie must not be read or extended
   *  afterwards. Has no effect on a group that was kept. */
  discard({ slabs }: { readonly slabs: readonly Slab[] }): void {
    this.#slabs.discard(slabs)
  }

  #read(ref: PageRef): Page {
    const { id } = ref
    if (id === undefined) throw new RangeError('a page of a trie that is no longer kept')
    const bytes = this.record(id)
    const { slab, start } = this.#slabs.allocateLoaded(bytes.length)
    slab.bytes.set(bytes, start)
    const page = decodePage(slab.bytes, { start, sizeBytes: bytes.length, slab })
    if (page === undefined) throw new TrieError({ code: 'bad-page', id })
    slab.put(ref, page)
    return page
  }

  #letOneGo(): void {
    // Two passes suffice: pages spared as recently used in the first can be evicted in the second, and at least one
    // page has no child in memory.
    for (let passed = 0; passed <= 2 * this.#ring.length; passed += 1) {
      if (this.#hand >= this.#ring.length) this.#hand = 0
      const ref = this.#ring[this.#hand]
      if (ref === undefined) break
      // Evicting a page before its children would make them unreachable, and they would be loaded a second time.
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

  /** Removes a page from the ring by moving the last element into its slot. */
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

function fromSource<T>(id: number, read: () => T): T {
  try {
    return read()
  } catch (error) {
    throw (error as { code?: unknown }).code === 'corrupted' ? new TrieError({ code: 'bad-page', id }) : error
  }
}

function hasPagesBelow({ page }: PageRef): boolean {
  return page?.below.some((ref) => ref?.page !== undefined) === true
}
