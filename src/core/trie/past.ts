// Reconstructs the trie as of an earlier block from the current one. Each leaf records its block, so the older trie
// consists of the leaves that are no newer. Rebuilding all of it would cost as much as all later insertions. Instead,
// keys are split into 256 buckets by their first byte, each block records the old hashes of the buckets that it
// changes, and only the bucket with the requested key is rebuilt.

import { entryOf, PageBuilder, sideOf } from './building.ts'
import { bitOf, HASH_BYTES, KEY_BITS } from './encoding.ts'
import { rootOf } from './insert.ts'
import type { PagedTrie } from './leaves.ts'
import type { Entry } from './page.ts'
import { EMPTY_TRIE, type TrieRoot, type TrieSide } from './root.ts'

const BUCKET_BITS = 8
const BUCKETS = 2 ** BUCKET_BITS

/** Undo record: the previous hashes of the buckets that a block changed; null for an empty bucket. */
interface Note {
  readonly height: number
  readonly before: ReadonlyMap<number, Uint8Array | null>
}

export class PastTries {
  readonly #blocksMax: number
  /** Undo records of consecutive blocks, oldest first. */
  readonly #notes: Note[] = []
  /** Hashes recomputed from the leaves because undo records were missing. */
  readonly #rebuilt = new Map<number, ReadonlyMap<number, Uint8Array | null>>()

  /** @param blocksMax number of earlier blocks whose trie can be restored. */
  constructor(blocksMax: number) {
    this.#blocksMax = blocksMax
  }

  /** Call when a block becomes final.
   *  @param before the trie before the block.
   *  @param changedBuckets first bytes of the keys that it added. */
  note(height: number, before: PagedTrie, changedBuckets: readonly number[]): void {
    const hashes = new Map(changedBuckets.map((bucket) => [bucket, hashOf(partOf(before, bucket))]))
    this.#notes.push({ height, before: hashes })
    // Keep one extra block: until this block is stored, callers still count `blocksMax` from the previous one.
    const oldest = height - 1 - this.#blocksMax
    if (this.#notes.length > this.#blocksMax + 1) this.#notes.shift()
    for (const each of this.#rebuilt.keys()) if (each < oldest) this.#rebuilt.delete(each)
  }

  /** Returns the trie after block `height`, valid only for proofs of `key`.
   *  @param latest the current trie. */
  at(height: number, key: Uint8Array, latest: PagedTrie & { readonly height: number }): TrieRoot {
    if (height === latest.height) return latest.root
    const { pages } = latest
    const builder = new PageBuilder(pages)
    const entries: Entry[] = []
    const hashes = this.#hashesAt(height, latest)
    const bucket = bucketOnPath(key, hashes)
    for (let each = 0; each < BUCKETS; each += 1) {
      if (each === bucket) {
        const part = builder.join(this.#filtered(partOf(latest, each).entries, height, builder))
        if (part !== undefined) entries.push({ ...part, isChanged: true })
        continue
      }
      const hash = hashes.get(each) ?? null
      if (hash !== null) entries.push(closedEntry(each, hash))
    }
    const split = entries.findIndex(({ keyIn, keyAt }) => (keyIn[keyAt] ?? 0) >= BUCKETS / 2)
    const middle = split < 0 ? entries.length : split
    const [left, right] = [builder.join(entries.slice(0, middle)), builder.join(entries.slice(middle))]
    builder.hash()
    if (left === undefined && right === undefined) return EMPTY_TRIE
    const toSide = (entry: Entry | undefined): TrieSide | null => (entry === undefined ? null : sideOf(entry))
    return rootOf(toSide(left), toSide(right), pages)
  }

  /** Hashes of all buckets after block `height`. They come from the undo records of later blocks or, if a restart lost
   *  those, from the leaves. */
  #hashesAt(height: number, latest: PagedTrie): ReadonlyMap<number, Uint8Array | null> {
    const hashes = new Map<number, Uint8Array | null>()
    const oldest = this.#notes[0]
    const isNoted = oldest !== undefined && oldest.height <= height + 1
    if (!isNoted) return this.#rebuiltAt(height, latest)
    for (let bucket = 0; bucket < BUCKETS; bucket += 1) hashes.set(bucket, hashOf(partOf(latest, bucket)))
    // Apply newest first, so that the earliest block above `height` wins: it recorded the hash as of `height`.
    for (const note of this.#notes.toReversed()) {
      if (note.height <= height) break
      for (const [bucket, hash] of note.before) hashes.set(bucket, hash)
    }
    return hashes
  }

  #rebuiltAt(height: number, latest: PagedTrie): ReadonlyMap<number, Uint8Array | null> {
    const known = this.#rebuilt.get(height)
    if (known !== undefined) return known
    const hashes = new Map<number, Uint8Array | null>()
    for (let bucket = 0; bucket < BUCKETS; bucket += 1) {
      const builder = new PageBuilder(latest.pages)
      const { entries } = partOf(latest, bucket)
      const part = builder.join(this.#filtered(entries, height, builder))
      builder.hash()
      hashes.set(bucket, part === undefined ? null : sideOf(part).hash)
    }
    this.#rebuilt.set(height, hashes)
    return hashes
  }

  /** The entries without the leaves of later blocks. */
  #filtered(entries: readonly Entry[], height: number, builder: PageBuilder): Entry[] {
    if (entries.every(({ newest }) => newest <= height)) return [...entries]
    const kept: Entry[] = []
    let isNeighbourGone = false
    for (const entry of entries) {
      const left = entry.newest <= height ? entry : this.#older(entry, height, builder)
      if (left === undefined) {
        const before = kept.pop()
        if (before !== undefined) kept.push({ ...before, isChanged: true })
      } else {
        kept.push(isNeighbourGone && !left.isChanged ? { ...left, isChanged: true } : left)
      }
      isNeighbourGone = left === undefined
    }
    return kept
  }

  #older(entry: Entry, height: number, builder: PageBuilder): Entry | undefined {
    if (entry.below === undefined) return undefined
    const page = builder.pages.load(entry.below)
    const entries = Array.from({ length: page.count }, (_, at) => page.entry(at))
    const left = builder.join(this.#filtered(entries, height, builder))
    return left === undefined ? undefined : { ...left, isChanged: true }
  }
}

/** The bucket in which the path for `key` ends. Differs from the key's own bucket if that is empty; undefined on an
 *  empty side of the root. */
function bucketOnPath(key: Uint8Array, hashes: ReadonlyMap<number, Uint8Array | null>): number | undefined {
  let candidates = [...hashes].flatMap(([bucket, hash]) => (hash === null ? [] : [bucket]))
  for (let bit = 0; bit < BUCKET_BITS; bit += 1) {
    const shift = BUCKET_BITS - 1 - bit
    const onPath = candidates.filter((bucket) => ((bucket >> shift) & 1) === bitOf(key, bit))
    // A branch has children on both sides, but a side of the root may be empty.
    if (bit === 0 || onPath.length > 0) candidates = onPath
  }
  return candidates[0]
}

/** A bucket, i.e. all leaves with the same first key byte: their entries in key order, and their subtree's hash. */
interface Part {
  readonly entries: readonly Entry[]
  readonly hash: Uint8Array | null
}

const EMPTY_PART: Part = { entries: [], hash: null }

function hashOf(part: Part): Uint8Array | null {
  return part.hash
}

function partOf({ root, pages }: PagedTrie, bucket: number): Part {
  const side = bucket < BUCKETS / 2 ? root.left : root.right
  if (side === null) return EMPTY_PART
  let entry = entryOf(side)
  // Terminates, because each page's bit is greater than its parent's.
  for (;;) {
    if (entry.bit >= BUCKET_BITS || entry.below === undefined) {
      const hash = entry.hashIn.slice(entry.hashAt, entry.hashAt + HASH_BYTES)
      return entry.keyIn[entry.keyAt] === bucket ? { entries: [entry], hash } : EMPTY_PART
    }
    const page = pages.load(entry.below)
    let [start, end] = [0, page.count]
    while (end - start > 1) {
      const split = page.splitOf(start, end)
      const bit = page.gap(split)
      if (bit >= BUCKET_BITS) break
      if (((bucket >> (BUCKET_BITS - 1 - bit)) & 1) === 0) end = split
      else start = split
    }
    entry = page.entry(start)
    if (end - start === 1) continue
    if (entry.keyIn[entry.keyAt] !== bucket) return EMPTY_PART
    const entries = Array.from({ length: end - start }, (_, at) => page.entry(start + at))
    return { entries, hash: page.hashOf(start, end) }
  }
}

/** A hash-only placeholder for a bucket that is not on the requested key's path. */
function closedEntry(bucket: number, hash: Uint8Array): Entry {
  const key = new Uint8Array(HASH_BYTES)
  key[0] = bucket
  return {
    keyIn: key,
    keyAt: 0,
    hashIn: hash,
    hashAt: 0,
    branchIn: undefined,
    branchAt: 0,
    newest: 0,
    index: 0,
    bit: KEY_BITS,
    below: undefined,
    isChanged: true,
    level: 0,
  }
}
