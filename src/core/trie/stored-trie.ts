// The trie of the last final block, persisted by incremental checkpoints. A block by itself writes no trie data,
// because the leaves can be derived from the blocks. Periodically, a checkpoint appends all dirty pages to a log, in
// pieces that accompany the blocks finalized meanwhile; the last piece records the root. Recovery loads the last
// complete checkpoint and replays the messages of later blocks.
//
// The log is compacted from its start once it exceeds twice the trie's size. Live pages in its oldest part are marked
// dirty and join the next checkpoint; once that completes, the oldest part can be deleted. So each page is written
// once, and occasionally rewritten.

import {
  type Checkpoint,
  decodeCheckpoint,
  emptyCheckpoint,
  encodeCheckpoint,
  GENESIS,
} from './checkpoint.ts'
import { DeadPages } from './dead-pages.ts'
import { bitOf, HASH_BYTES, KEY_BITS } from './encoding.ts'
import { TrieError } from './errors.ts'
import type { Inserted } from './insert.ts'
import { dirtyPages, packPages } from './log-pieces.ts'
import { decodePage, type Page, type PageRef } from './page.ts'
import { pageCostBytes, type TriePages } from './pages.ts'
import { PastTries } from './past.ts'
import { nextPageId, type PagePiece, type PageRange } from './ports.ts'
import type { TrieRoot, TrieSide } from './root.ts'

/** The trie writes that accompany a final block. */
export interface TrieWrites {
  /** Pages to append to the log, in order, before the next block is appended. Pieces are produced lazily. */
  readonly pages: Iterable<PagePiece> | AsyncIterable<PagePiece>
  /** Undefined unless a checkpoint has just completed. */
  readonly checkpoint: NewCheckpoint | undefined
}

export interface NewCheckpoint {
  /** The record that replaces the previous checkpoint's. All pages written so far must be durable first. */
  readonly bytes: Uint8Array
  /** Once the record is stored, pages before this one can be deleted. */
  readonly firstPageId: number
}

export interface CheckpointRule {
  /** A checkpoint starts when dirty pages exceed this many bytes, */
  readonly dirtyBytesMax: number
  /** … or when a restart would have to insert more leaves than this, */
  readonly leavesMax: number
  /** … or read more blocks than this. */
  readonly blocksMax: number
  /** Minimum bytes of pages to write per block. Scales up if the last block dirtied more. */
  readonly pieceBytes: number
  /** The log is compacted when it exceeds twice the trie's size plus this many bytes. */
  readonly slackBytes: number
}

/** Measured on one core: recovery inserts about 60,000 leaves/s and reads 1,000 small blocks/s. */
export const defaultCheckpointRule: CheckpointRule = {
  dirtyBytesMax: 64 * 1024 * 1024,
  leavesMax: 150_000,
  blocksMax: 2_000,
  pieceBytes: 128 * 1024,
  slackBytes: 32 * 1024 * 1024,
}

/** Log bytes to compact per new byte. Compaction pauses while a checkpoint is being written, which is a third to half
 *  of the time. */
const cleanedPerGrownByte = 4

/** A final block, and the result of its execution. */
export interface TrieStep {
  readonly height: number
  readonly inserted: Inserted
}

interface Writing extends Omit<Checkpoint, 'nextId'> {
  /** Pages still to write, children first. */
  readonly pending: Set<PageRef>
}

/** Writes produced on the same thread, and therefore synchronously iterable. */
export interface StoredTrieWrites extends TrieWrites {
  readonly pages: Iterable<PagePiece>
}

const NO_WRITES: StoredTrieWrites = { pages: [], checkpoint: undefined }

export class StoredTrie {
  readonly pages: TriePages
  readonly #rule: CheckpointRule
  readonly past: PastTries
  readonly #pastMax: number
  #root: TrieRoot
  #height: number
  #nextId: number
  /** The first block of this trie; 0 if it started at genesis. */
  #firstHeight: number
  /** Start of the log for the last complete checkpoint. */
  #firstId: number
  /** Start of the log for the current trie. Earlier pages have been compacted, but the last complete checkpoint needs
   *  them until the next one completes. */
  #cleanedTo: number
  /** Total size of the trie's pages in the log. */
  #storedBytes: number
  readonly #dead = new DeadPages()
  #writing: Writing | undefined
  /** Pages queued for writing with the last block. They are in the store before the next append. */
  #given: PageRef[] = []
  #dirtyBytes = 0
  #leavesSince = 0
  #blocksSince = 0
  #grownSince = 0

  /** @param checkpoint the last one stored; undefined for the empty trie at genesis.
   *  @param pastMax number of earlier blocks whose trie can be reconstructed.
   *  Throws `TrieError` (`bad-checkpoint`). */
  constructor({
    pages,
    checkpoint,
    pastMax,
    rule = defaultCheckpointRule,
  }: {
    readonly pages: TriePages
    readonly checkpoint: Uint8Array | Checkpoint | undefined
    readonly pastMax: number
    readonly rule?: CheckpointRule
  }) {
    const { root, height, firstId, nextId, storedBytes, firstHeight } =
      checkpoint instanceof Uint8Array ? decodeCheckpoint(checkpoint, pages) : (checkpoint ?? GENESIS)
    this.pages = pages
    this.#rule = rule
    this.past = new PastTries(pastMax)
    this.#pastMax = pastMax
    this.#root = root
    this.#height = height
    this.#firstId = firstId
    this.#cleanedTo = firstId
    this.#nextId = nextId
    this.#storedBytes = storedBytes
    this.#firstHeight = firstHeight
  }

  /** Returns an empty trie for the next block that continues the same log. This trie must not be appended to
   *  afterwards. The new trie's first checkpoint deletes all pages in `log`. */
  emptyCopy(pages: TriePages, log: PageRange, rule: CheckpointRule): StoredTrie {
    const checkpoint = emptyCheckpoint(this.#height, log.next)
    const next = new StoredTrie({ pages, checkpoint, pastMax: this.#pastMax, rule })
    next.#firstId = log.first
    // A checkpoint is due at once.
    next.#blocksSince = rule.blocksMax
    return next
  }

  /** Root after block `height`. */
  get root(): TrieRoot {
    return this.#root
  }

  get height(): number {
    return this.#height
  }

  /** The first block of this trie; 0 if it started at genesis. */
  get firstHeight(): number {
    return this.#firstHeight
  }

  /** The pages `[first, next)` that the last complete checkpoint needs. Later pages belong to no checkpoint. Read this
   *  before the first `append`. */
  get pageRange(): PageRange {
    return { first: this.#firstId, next: this.#nextId }
  }

  /** The pages of the log that the current root may use. */
  get liveRange(): PageRange {
    return { first: this.#cleanedTo, next: this.#nextId }
  }

  /** Approximate size of the dirty pages, in bytes. */
  get dirtyBytes(): number {
    return this.#dirtyBytes
  }

  /** Appends the next final block and returns its writes. The previous append's writes must already be in the store,
   *  and no trie may have been built on top of this block's. @throws TrieError if a page is missing from the store. */
  append({ height, inserted }: TrieStep): StoredTrieWrites {
    if (height !== this.#height + 1)
      throw new RangeError(`block ${height} does not follow block ${this.#height}`)
    for (const ref of this.#given) this.pages.hold(ref)
    this.#given = []
    this.past.note(height, this, inserted.changedBuckets)
    const dirtyBytes = this.#dirtyBytes
    this.pages.keep(inserted)
    for (const ref of inserted.replacedPages) this.#replace(ref)
    this.pages.compact()
    this.#root = inserted.root
    this.#height = height
    this.#dirtyBytes += inserted.grownBytes
    this.#storedBytes += inserted.storedGrowthBytes
    if (this.#writing === undefined) this.#clean(cleanedPerGrownByte * (this.#dirtyBytes - dirtyBytes))
    this.#grownSince = Math.max(0, this.#dirtyBytes - dirtyBytes)
    this.#leavesSince += inserted.added
    this.#blocksSince += 1
    if (this.#writing === undefined && this.#isDue()) this.#begin()
    return this.#writing === undefined ? NO_WRITES : this.#writePiece(this.#writing)
  }

  #replace(ref: PageRef): void {
    const writing = this.#writing
    if (writing?.pending.has(ref) === true) {
      // The checkpoint in progress keeps this page in memory until it is written. `grownBytes` already subtracts its
      // size, so add that back; `#givePages` subtracts it later.
      ref.isReplaced = true
      if (ref.page !== undefined) this.#dirtyBytes += pageCostBytes(ref.page)
      return
    }
    this.pages.release(ref)
    if (ref.id !== undefined) this.#dead.add(ref.id)
  }

  /** Log compaction: moves the live pages in the log's oldest part into the next checkpoint. No trie may have been
   *  built on top of the current one, because it would hold separate references to these pages' old offsets.
   *  @param budget maximum bytes of the log to scan. */
  #clean(budget: number): void {
    const end = this.#cleanedTo + budget
    while (this.#cleanedTo < end && this.#isLogLarge()) {
      const stored = this.pages.storedFrom(this.#cleanedTo)
      if (stored.length === 0) throw new TrieError({ code: 'missing-page', id: this.#cleanedTo })
      for (const page of stored) {
        const { id, bytes } = page
        if (id >= end || !this.#isLogLarge()) return
        if (!this.#dead.has(id)) this.#reclaim(id, bytes)
        this.#cleanedTo = nextPageId(page)
      }
    }
  }

  #isLogLarge(): boolean {
    return this.#nextId - this.#cleanedTo > 2 * this.#storedBytes + this.#rule.slackBytes
  }

  /** Marks a stored page and its ancestors dirty, if the trie still uses it. */
  #reclaim(id: number, bytes: Uint8Array): void {
    const wanted = decodePage(bytes)
    if (wanted === undefined) throw new TrieError({ code: 'bad-page', id })
    // Leaves are never removed, so the bits of this key lead to the page or to its replacement.
    const key = bytes.subarray(0, HASH_BYTES)
    if (!this.#leadsTo(id, key, wanted.ownBit)) return
    // Go top down, or an ancestor could be evicted and reloaded with new references to its children.
    for (let ref = this.#sideOf(key)?.below; ref !== undefined;) {
      const isWanted = ref.id === id
      if (ref.id !== undefined) {
        this.#dead.add(ref.id)
        this.#dirtyBytes += pageCostBytes(this.pages.reclaim(ref))
      }
      if (isWanted) return
      const page = this.pages.load(ref)
      ref = page.below[page.onPath(key)]
    }
  }

  /** @param ownBit the page's own bit; the search stops at any greater bit. */
  #leadsTo(id: number, key: Uint8Array, ownBit: number): boolean {
    const side = this.#sideOf(key)
    let [ref, bit] = [side?.below, side?.bit ?? KEY_BITS]
    while (ref !== undefined && bit <= ownBit) {
      if (ref.id === id) return true
      const page = this.pages.load(ref)
      const at = page.onPath(key)
      ;[ref, bit] = [page.below[at], page.bit(at)]
    }
    return false
  }

  #sideOf(key: Uint8Array): TrieSide | null {
    return bitOf(key, 0) === 0 ? this.#root.left : this.#root.right
  }

  #isDue(): boolean {
    const { dirtyBytesMax, leavesMax, blocksMax } = this.#rule
    return (
      this.#dirtyBytes >= dirtyBytesMax || this.#leavesSince >= leavesMax || this.#blocksSince >= blocksMax
    )
  }

  #begin(): void {
    this.#writing = {
      root: this.#root,
      height: this.#height,
      firstId: this.#cleanedTo,
      storedBytes: this.#storedBytes,
      firstHeight: this.#firstHeight,
      pending: dirtyPages(this.#root),
    }
    this.#leavesSince = 0
    this.#blocksSince = 0
  }

  #writePiece({ pending, ...checkpoint }: Writing): StoredTrieWrites {
    const pages = this.#givePages(pending)
    if (pending.size > 0) return { pages, checkpoint: undefined }
    // Postpone the record by a block if this block began the checkpoint and the record would delete pages. Until this
    // block's write completes, blocks execute on the previous trie, which may need those pages.
    const { height, firstId } = checkpoint
    if (height === this.#height && firstId > this.#firstId) return { pages, checkpoint: undefined }
    this.#writing = undefined
    this.#firstId = firstId
    this.#dead.pruneBefore(firstId)
    const bytes = encodeCheckpoint({ ...checkpoint, nextId: this.#nextId })
    return { pages, checkpoint: { bytes, firstPageId: firstId } }
  }

  /** Queues the next piece for writing. */
  #givePages(pending: Set<PageRef>): Iterable<PagePiece> {
    const firstId = this.#nextId
    const pages: Page[] = []
    let room = Math.max(this.#rule.pieceBytes, 2 * this.#grownSince)
    for (const ref of pending) {
      if (room <= 0) break
      const { page } = ref
      if (page === undefined) throw new RangeError('a page that was not written is not in memory')
      ref.id = this.#nextId
      this.#nextId += page.storedBytes
      if (ref.isReplaced) this.#dead.add(ref.id)
      this.#given.push(ref)
      pending.delete(ref)
      pages.push(page)
      this.#dirtyBytes -= pageCostBytes(page)
      room -= pageCostBytes(page)
    }
    return packPages(pages, firstId)
  }
}
