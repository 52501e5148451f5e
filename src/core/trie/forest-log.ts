// Persists a forest of tries in the append-only page log. Nothing is rewritten or compacted, so the cost per message is
// independent of the chain's length. README.md explains the layout.
//
//   a closed trie   its pages · the blocks of its key filter · its descriptor
//   descriptor      previous descriptor u48 (0: none) · filter u48 · filter blocks u48 · the trie's checkpoint record
//   the open trie   records of up to 16 leaves: key 32 · hash 32 · height u48 · index u32
//
// A restart reads the descriptors, and the leaves after the newest one. To repair any of this, the log gains another
// copy: of a closed trie's pages if they were rebuilt, and of all descriptors and leaves.

import { copyHash, equalBytes, readU32, writeU32 } from '../../util/bytes.ts'
import {
  decodeCheckpoint,
  encodeCheckpoint,
  encodeForestCheckpoint,
  type ForestCheckpoint,
} from './checkpoint.ts'
import { HASH_BYTES } from './encoding.ts'
import { inClosedTrie, TrieError } from './errors.ts'
import { appendHead, createHead, type ForestNode, type TrieHeights } from './forest.ts'
import { insertGroup } from './insert.ts'
import { buildFilter, FILTER_BLOCK_BYTES, filterBlockOf, mayHave } from './key-filter.ts'
import { LeafGroup, type NewLeaf } from './leaf-group.ts'
import { listLeaves, type PagedTrie } from './leaves.ts'
import { dirtyPages, packPages, packRecords } from './log-pieces.ts'
import type { Entry, Page } from './page.ts'
import { PAGE_ENTRIES_MAX, readU48, writeU48 } from './page-layout.ts'
import type { TriePages } from './pages.ts'
import { PAGE_CAPACITY_BYTES, type PagePiece, type PageRange } from './ports.ts'
import { EMPTY_TRIE, type TrieRoot, topOf } from './root.ts'
import type { NewCheckpoint, StoredTrie, StoredTrieWrites } from './stored-trie.ts'

const FILTER_AT = 6
const BLOCKS_AT = 12
const RECORD_AT = 18
const HEIGHT_AT = 2 * HASH_BYTES
const INDEX_AT = HEIGHT_AT + 6
const LEAF_BYTES = INDEX_AT + 4

/** All descriptors are written again when the forest has grown by this share, at a constant cost per trie. A restart
 *  therefore needs only the end of the log. */
const relinkedShare = 1 / 64

export interface ClosedTrie extends TrieHeights {
  /** The join of this trie's head with those of all earlier tries. */
  readonly joined: ForestNode
  readonly descriptor: Uint8Array
}

export class ForestLog {
  readonly #firstId: number
  #nextId: number
  #closed: readonly ClosedTrie[] = []
  /** Numbers of the descriptors, oldest first. The open trie's leaves follow the newest. */
  #descriptorIds: number[] = []
  /** The log has the open trie's leaves up to this height. */
  #loggedHeight = 0
  /** The checkpoint for the pages that the last block appended. It is written with the next block, by which time most
   *  of those pages have been fsynced. */
  #checkpoint: NewCheckpoint | undefined

  /** @param range the pages that the first trie needs. */
  constructor({ first, next }: PageRange) {
    this.#firstId = first
    this.#nextId = next
  }

  /** Reads the descriptors, and rebuilds the open trie in `pages`. If its leaves are damaged, returns it empty, at the
   *  height before its first block. @throws TrieError */
  static load(
    checkpoint: ForestCheckpoint,
    pages: TriePages,
  ): { log: ForestLog; root: TrieRoot; height: number } {
    const { height, firstId, nextId, descriptorId } = checkpoint
    const log = new ForestLog({ first: firstId, next: nextId })
    const descriptors: Uint8Array[] = []
    for (let id = descriptorId; id !== 0;) {
      const descriptor = Uint8Array.from(pages.record(id))
      const previous = readU48(descriptor, 0)
      if (previous >= id) throw new TrieError({ code: 'bad-page', id })
      descriptors.push(descriptor)
      log.#descriptorIds.push(id)
      id = previous
    }
    log.#descriptorIds.reverse()
    const closed: ClosedTrie[] = []
    for (const descriptor of descriptors.reverse()) closed.push(closedTrie(descriptor, closed.at(-1), pages))
    log.#closed = closed
    const leavesId = descriptorId + (descriptors.at(-1)?.length ?? 0) + PAGE_CAPACITY_BYTES
    const leaves = readLeaves({ first: leavesId, next: nextId }, pages)
    log.#loggedHeight = leaves === undefined ? (closed.at(-1)?.last ?? 0) : height
    if (leaves === undefined) return { log, root: EMPTY_TRIE, height: log.#loggedHeight }
    const inserted = insertGroup(EMPTY_TRIE, leaves, pages)
    if (!equalBytes(inserted.root.hash ?? new Uint8Array(), checkpoint.openHash))
      throw new TrieError({ code: 'bad-page', id: leavesId })
    pages.keep(inserted)
    return { log, root: inserted.root, height }
  }

  get descriptorIds(): readonly number[] {
    return this.#descriptorIds
  }

  /** Oldest first. */
  get closed(): readonly ClosedTrie[] {
    return this.#closed
  }

  get pageRange(): PageRange {
    return { first: this.#firstId, next: this.#nextId }
  }

  /** Returns the writes for a final block.
   *  @param open the trie after the block.
   *  @param closing the trie that the block closed, if any.
   *  @param blocksMax maximum number of blocks to replay on restart. */
  append(open: StoredTrie, closing: StoredTrie | undefined, blocksMax: number): StoredTrieWrites {
    const checkpoint = this.#checkpoint
    this.#checkpoint = undefined
    if (closing === undefined && open.height - this.#loggedHeight < blocksMax)
      return { pages: [], checkpoint }
    const pieces = closing === undefined ? [] : this.#store(closing, this.#closed.length)
    const count = this.#closed.length
    const linkedFrom = count % Math.ceil(count * relinkedShare) === 0 ? 0 : count - 1
    if (closing !== undefined) pieces.push(this.#link(linkedFrom))
    pieces.push(this.#addLeaves(open))
    this.#checkpoint = this.#checkpointOf(open)
    return { pages: inSequence(pieces), checkpoint }
  }

  /** Returns the writes that replace all that a restart reads, and the pages of a closed trie if it was rebuilt. */
  rewrite(open: StoredTrie, rebuilt: StoredTrie | undefined): StoredTrieWrites {
    const index = this.#closed.findIndex(({ last }) => last === rebuilt?.height)
    const pieces = rebuilt === undefined || index < 0 ? [] : this.#store(rebuilt, index)
    this.#loggedHeight = 0
    this.#checkpoint = undefined
    pieces.push(this.#link(0), this.#addLeaves(open))
    return { pages: inSequence(pieces), checkpoint: this.#checkpointOf(open) }
  }

  #addLeaves(open: StoredTrie): PagePiece[] {
    const leaves = listLeaves(open, { after: this.#loggedHeight })
    this.#loggedHeight = open.height
    return this.#add(leafRecords(leaves))
  }

  #checkpointOf(open: StoredTrie): NewCheckpoint {
    const bytes = encodeForestCheckpoint({
      height: open.height,
      firstId: this.#firstId,
      nextId: this.#nextId,
      descriptorId: this.#descriptorIds.at(-1) ?? 0,
      openHash: open.root.hash ?? new Uint8Array(HASH_BYTES),
    })
    return { bytes, firstPageId: this.#firstId }
  }

  /** Adds a trie's pages and filter, and makes it the closed trie at `index`. */
  #store(trie: StoredTrie, index: number): Iterable<PagePiece>[] {
    const { root, height, firstHeight } = trie
    // The first trie can be any size if the chain predates protocol 3, so it gets no filter.
    const filter = index === 0 ? [] : buildFilter(listLeaves(trie))
    const pagesId = this.#nextId
    const pages: Page[] = []
    for (const ref of dirtyPages(root)) {
      const page = trie.pages.load(ref)
      ref.id = this.#nextId
      this.#nextId += page.storedBytes
      pages.push(page)
    }
    const range = { firstId: this.#firstId, nextId: this.#nextId, storedBytes: 0 }
    const record = encodeCheckpoint({ root, height, firstHeight, ...range })
    const descriptor = new Uint8Array(RECORD_AT + record.length)
    writeU48(descriptor, FILTER_AT, this.#nextId)
    writeU48(descriptor, BLOCKS_AT, filter.length)
    descriptor.set(record, RECORD_AT)
    this.#closed = this.#closed.toSpliced(
      index,
      1,
      closedTrie(descriptor, this.#closed[index - 1], trie.pages),
    )
    return [packPages(pages, pagesId), this.#add(filter)]
  }

  /** Adds the descriptors from this index on. */
  #link(from: number): PagePiece[] {
    this.#descriptorIds.length = from
    let id = this.#nextId
    const records = this.#closed.slice(from).map(({ descriptor }) => {
      const record = descriptor.slice()
      writeU48(record, 0, this.#descriptorIds.at(-1) ?? 0)
      this.#descriptorIds.push(id)
      id += record.length + PAGE_CAPACITY_BYTES
      return record
    })
    return this.#add(records)
  }

  #add(records: readonly Uint8Array[]): PagePiece[] {
    const piece = packRecords(records, this.#nextId)
    this.#nextId += piece.bytes.length
    return records.length === 0 ? [] : [piece]
  }
}

/** Opens a closed trie with its own page cache, which is freed when the caller drops it. */
export function readClosedTrie({ descriptor }: ClosedTrie, source: TriePages): PagedTrie {
  const pages = source.emptyCopy()
  return { root: decodeCheckpoint(descriptor.subarray(RECORD_AT), pages).root, pages }
}

/** Bloom filter check: false means that the key is definitely absent. Reads at most one record. */
export function passesFilter(trie: ClosedTrie, key: Uint8Array, pages: TriePages): boolean {
  const blocks = readU48(trie.descriptor, BLOCKS_AT)
  if (blocks === 0) return true
  const id = filterIdOf(trie, filterBlockOf(key, 0, blocks))
  return inClosedTrie(trie, () => mayHave(pages.record(id), key))
}

/** Page numbers of the blocks of a trie's filter. */
export function filterIdsOf(trie: ClosedTrie): number[] {
  return Array.from({ length: readU48(trie.descriptor, BLOCKS_AT) }, (_, block) => filterIdOf(trie, block))
}

function filterIdOf({ descriptor }: ClosedTrie, block: number): number {
  return readU48(descriptor, FILTER_AT) + block * (FILTER_BLOCK_BYTES + PAGE_CAPACITY_BYTES)
}

function closedTrie(descriptor: Uint8Array, previous: ClosedTrie | undefined, pages: TriePages): ClosedTrie {
  const { root, height, firstHeight } = decodeCheckpoint(descriptor.subarray(RECORD_AT), pages)
  const heights = { first: Math.max(1, firstHeight), last: height }
  const joined = appendHead(previous?.joined, createHead(topOf(root), heights, pages.hash), pages.hash)
  return { ...heights, joined, descriptor }
}

function* inSequence(pieces: readonly Iterable<PagePiece>[]): Generator<PagePiece, void> {
  for (const each of pieces) yield* each
}

function leafRecords(leaves: readonly Entry[]): Uint8Array[] {
  const bytes = new Uint8Array(leaves.length * LEAF_BYTES)
  for (const [at, { keyIn, keyAt, hashIn, hashAt, newest, index }] of leaves.entries()) {
    const start = at * LEAF_BYTES
    copyHash(keyIn, keyAt, bytes, start)
    copyHash(hashIn, hashAt, bytes, start + HASH_BYTES)
    writeU48(bytes, start + HEIGHT_AT, newest)
    writeU32(bytes, start + INDEX_AT, index)
  }
  const size = PAGE_ENTRIES_MAX * LEAF_BYTES
  const length = Math.ceil(bytes.length / size)
  return Array.from({ length }, (_, at) => bytes.subarray(at * size, (at + 1) * size))
}

/** Undefined if a record is damaged. */
function readLeaves({ first, next }: PageRange, pages: TriePages): LeafGroup | undefined {
  const leaves: NewLeaf[] = []
  for (let id = first; id < next;) {
    let bytes: Uint8Array
    try {
      bytes = Uint8Array.from(pages.record(id))
    } catch (error) {
      if (error instanceof TrieError) return undefined
      throw error
    }
    if (bytes.length % LEAF_BYTES !== 0) throw new TrieError({ code: 'bad-page', id })
    for (let at = 0; at < bytes.length; at += LEAF_BYTES)
      leaves.push({
        key: bytes.subarray(at, at + HASH_BYTES),
        leafHash: bytes.subarray(at + HASH_BYTES, at + HEIGHT_AT),
        reference: { height: readU48(bytes, at + HEIGHT_AT), index: readU32(bytes, at + INDEX_AT) },
      })
    id += bytes.length + PAGE_CAPACITY_BYTES
  }
  return LeafGroup.of(leaves)
}
