// Persists a forest of tries in the append-only page log. Nothing is rewritten or compacted, so the cost per message is
// independent of the chain's length. README.md explains the layout.
//
//   a closed trie   its pages · the blocks of its key filter · its descriptor
//   descriptor      previous descriptor u48 (0: none) · filter u48 · filter blocks u48 · the trie's checkpoint record
//   the open trie   records of up to 16 leaves: key 32 · hash 32 · height u48 · index u32

import { equalBytes } from '../util/bytes.ts'
import {
  decodeCheckpoint,
  encodeCheckpoint,
  encodeForestCheckpoint,
  type ForestCheckpoint,
} from './checkpoint.ts'
import { HASH_BYTES } from './encoding.ts'
import { TrieError } from './errors.ts'
import { appendHead, createHead, type ForestNode, type TrieHeights } from './forest.ts'
import { insertGroup } from './insert.ts'
import { buildFilter, FILTER_BLOCK_BYTES, filterBlockOf, mayHave } from './key-filter.ts'
import { LeafGroup, type NewLeaf } from './leaf-group.ts'
import { listLeaves, type PagedTrie } from './leaves.ts'
import { dirtyPages, packPages, packRecords } from './log-pieces.ts'
import type { Entry, Page } from './page.ts'
import { copyHash, PAGE_ENTRIES_MAX, readU32, readU48, writeU32, writeU48 } from './page-layout.ts'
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

export interface ClosedTrie extends TrieHeights {
  /** The join of this trie's head with those of all earlier tries. */
  readonly joined: ForestNode
  readonly descriptor: Uint8Array
}

export class ForestLog {
  readonly #firstId: number
  #nextId: number
  #closed: readonly ClosedTrie[] = []
  /** Number of the newest descriptor. The open trie's leaves follow it. */
  #descriptorId = 0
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

  /** Reads the descriptors, and rebuilds the open trie in `pages`. @throws TrieError */
  static load(checkpoint: ForestCheckpoint, pages: TriePages): { log: ForestLog; root: TrieRoot } {
    const { height, firstId, nextId, descriptorId } = checkpoint
    const log = new ForestLog({ first: firstId, next: nextId })
    const descriptors: Uint8Array[] = []
    for (let id = descriptorId; id !== 0; ) {
      const descriptor = Uint8Array.from(pages.record(id))
      const previous = readU48(descriptor, 0)
      if (previous >= id) throw new TrieError({ code: 'bad-page', id })
      descriptors.push(descriptor)
      id = previous
    }
    const leavesId = descriptorId + (descriptors[0]?.length ?? 0) + PAGE_CAPACITY_BYTES
    const closed: ClosedTrie[] = []
    for (const descriptor of descriptors.reverse()) closed.push(closedTrie(descriptor, closed.at(-1), pages))
    const inserted = insertGroup(EMPTY_TRIE, readLeaves({ first: leavesId, next: nextId }, pages), pages)
    if (!equalBytes(inserted.root.hash ?? new Uint8Array(), checkpoint.openHash))
      throw new TrieError({ code: 'bad-page', id: leavesId })
    pages.keep(inserted)
    log.#closed = closed
    log.#descriptorId = descriptorId
    log.#loggedHeight = height
    return { log, root: inserted.root }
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
    const pieces = closing === undefined ? [] : this.#close(closing)
    pieces.push(this.#add(leafRecords(listLeaves(open, { after: this.#loggedHeight }))))
    this.#loggedHeight = open.height
    const bytes = encodeForestCheckpoint({
      height: open.height,
      firstId: this.#firstId,
      nextId: this.#nextId,
      descriptorId: this.#descriptorId,
      openHash: open.root.hash ?? new Uint8Array(HASH_BYTES),
    })
    this.#checkpoint = { bytes, firstPageId: this.#firstId }
    return { pages: inSequence(pieces), checkpoint }
  }

  #close(trie: StoredTrie): Iterable<PagePiece>[] {
    const { root, height, firstHeight } = trie
    // The first trie can be any size if the chain predates protocol 3, so it gets no filter.
    const filter = this.#closed.length === 0 ? [] : buildFilter(listLeaves(trie))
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
    writeU48(descriptor, 0, this.#descriptorId)
    writeU48(descriptor, FILTER_AT, this.#nextId)
    writeU48(descriptor, BLOCKS_AT, filter.length)
    descriptor.set(record, RECORD_AT)
    const pieces = [packPages(pages, pagesId), this.#add(filter)]
    this.#descriptorId = this.#nextId
    this.#closed = [...this.#closed, closedTrie(descriptor, this.#closed.at(-1), trie.pages)]
    return [...pieces, this.#add([descriptor])]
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
export function passesFilter({ descriptor }: ClosedTrie, key: Uint8Array, pages: TriePages): boolean {
  const blocks = readU48(descriptor, BLOCKS_AT)
  if (blocks === 0) return true
  const offset = filterBlockOf(key, 0, blocks) * (FILTER_BLOCK_BYTES + PAGE_CAPACITY_BYTES)
  return mayHave(pages.record(readU48(descriptor, FILTER_AT) + offset), key)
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

function readLeaves({ first, next }: PageRange, pages: TriePages): LeafGroup {
  const leaves: NewLeaf[] = []
  for (let id = first; id < next; ) {
    const bytes = Uint8Array.from(pages.record(id))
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
