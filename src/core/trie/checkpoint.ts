// The trie's checkpoint record, which holds the root and the range of its pages, and its encoding.

import { equalBytes } from '../../util/bytes.ts'
import { entryOf, sideOf } from './building.ts'
import { HASH_BYTES, KEY_BITS } from './encoding.ts'
import { TrieError } from './errors.ts'
import { rootOf } from './insert.ts'
import { Page, PageRef } from './page.ts'
import { ENTRY_BYTES } from './page-layout.ts'
import { packEntry } from './page-packing.ts'
import type { TriePages } from './pages.ts'
import { EMPTY_TRIE, type TrieRoot, type TrieSide } from './root.ts'

export interface Checkpoint {
  readonly root: TrieRoot
  /** The checkpoint holds the trie after this block. */
  readonly height: number
  /** Number of its first page. */
  readonly firstId: number
  /** Exclusive end of its page numbers. */
  readonly nextId: number
  /** Total size of the trie's pages in the log. */
  readonly storedBytes: number
  /** The first block of this trie; 0 if it started at genesis. */
  readonly firstHeight: number
}

/** Checkpoint of a chain without blocks. */
export const GENESIS: Checkpoint = {
  root: EMPTY_TRIE,
  height: 0,
  firstId: 1,
  nextId: 1,
  storedBytes: 0,
  firstHeight: 0,
}

/** Checkpoint of an empty trie that starts after block `height`, at page `nextId`. */
export function emptyCheckpoint(height: number, nextId: number): Checkpoint {
  return { ...GENESIS, height, firstHeight: height + 1, firstId: nextId, nextId }
}

// Height, first page number, next page number, bytes of its pages: u64 each · sides u8 (1 left, 2 right, 3 both) · each
// side as an entry of a page · root 32 · first height u64, only if it is not 0.
const SIDES_AT = 32
const HAS_LEFT = 1
const HAS_RIGHT = 2
const FIRST_HEIGHT_BYTES = 8

export function encodeCheckpoint(checkpoint: Checkpoint): Uint8Array {
  const { root, height, firstId, nextId, storedBytes, firstHeight } = checkpoint
  const sides = [root.left, root.right].filter((side) => side !== null)
  const rootAt = SIDES_AT + 1 + sides.length * ENTRY_BYTES
  const bytes = new Uint8Array(rootAt + HASH_BYTES + (firstHeight === 0 ? 0 : FIRST_HEIGHT_BYTES))
  const view = new DataView(bytes.buffer)
  writeNumbers(bytes, [height, firstId, nextId, storedBytes])
  bytes[SIDES_AT] = (root.left === null ? 0 : HAS_LEFT) | (root.right === null ? 0 : HAS_RIGHT)
  for (const [at, side] of sides.entries()) packEntry(bytes, SIDES_AT + 1 + at * ENTRY_BYTES, entryOf(side))
  bytes.set(root.hash ?? new Uint8Array(HASH_BYTES), rootAt)
  if (firstHeight !== 0) view.setBigUint64(rootAt + HASH_BYTES, BigInt(firstHeight))
  return bytes
}

/** @throws TrieError `bad-checkpoint`. */
export function decodeCheckpoint(bytes: Uint8Array, pages: TriePages): Checkpoint {
  const bad = new TrieError({ code: 'bad-checkpoint' })
  const flags = bytes[SIDES_AT] ?? 0xff
  const count = (flags & HAS_LEFT) + ((flags & HAS_RIGHT) >> 1)
  const rootAt = SIDES_AT + 1 + count * ENTRY_BYTES
  const restBytes = bytes.length - rootAt - HASH_BYTES
  if (flags > 3 || (restBytes !== 0 && restBytes !== FIRST_HEIGHT_BYTES)) throw bad
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const sides = Array.from({ length: count }, (_, at) => decodeSide(bytes, SIDES_AT + 1 + at * ENTRY_BYTES))
  const left = (flags & HAS_LEFT) === 0 ? null : (sides.shift() ?? null)
  const right = sides.shift() ?? null
  const root = count === 0 ? EMPTY_TRIE : rootOf(left, right, pages)
  if (!equalBytes(root.hash ?? new Uint8Array(HASH_BYTES), bytes.subarray(rootAt, rootAt + HASH_BYTES)))
    throw bad
  const firstHeight = restBytes === 0 ? 0 : Number(view.getBigUint64(rootAt + HASH_BYTES))
  return { root, ...extentOf(bytes), storedBytes: numberAt(bytes, 3), firstHeight }
}

/** Checkpoint of a state with closed tries (forest-log.ts). */
export interface ForestCheckpoint extends Pick<Checkpoint, 'height' | 'firstId' | 'nextId'> {
  readonly descriptorId: number
  /** Root hash of the open trie. */
  readonly openHash: Uint8Array
}

// Height, first page number, next page number, newest descriptor: u64 each · 4, instead of the sides · open hash 32.
const IS_FOREST = 4

export function encodeForestCheckpoint(checkpoint: ForestCheckpoint): Uint8Array {
  const { height, firstId, nextId, descriptorId, openHash } = checkpoint
  const bytes = new Uint8Array(SIDES_AT + 1 + HASH_BYTES)
  writeNumbers(bytes, [height, firstId, nextId, descriptorId])
  bytes[SIDES_AT] = IS_FOREST
  bytes.set(openHash, SIDES_AT + 1)
  return bytes
}

/** Undefined for the checkpoint of a single trie. */
export function decodeForestCheckpoint(bytes: Uint8Array): ForestCheckpoint | undefined {
  if (bytes[SIDES_AT] !== IS_FOREST) return undefined
  return { ...extentOf(bytes), descriptorId: numberAt(bytes, 3), openHash: bytes.subarray(SIDES_AT + 1) }
}

/** The block and the pages of either kind of checkpoint, or of genesis. @throws TrieError `bad-checkpoint`. */
export function extentOf(bytes: Uint8Array | undefined): Pick<Checkpoint, 'height' | 'firstId' | 'nextId'> {
  if (bytes === undefined) return GENESIS
  if (bytes.length <= SIDES_AT) throw new TrieError({ code: 'bad-checkpoint' })
  return { height: numberAt(bytes, 0), firstId: numberAt(bytes, 1), nextId: numberAt(bytes, 2) }
}

function writeNumbers(bytes: Uint8Array, numbers: readonly number[]): void {
  const view = new DataView(bytes.buffer)
  for (const [at, value] of numbers.entries()) view.setBigUint64(8 * at, BigInt(value))
}

function numberAt(bytes: Uint8Array, at: number): number {
  return Number(new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(8 * at))
}

function decodeSide(bytes: Uint8Array, at: number): TrieSide {
  const packed = bytes.slice(at, at + ENTRY_BYTES)
  const leaf = new Page(packed).entry(0)
  if (leaf.bit === KEY_BITS) return sideOf(leaf)
  // For a page, the index field holds the page number.
  const view = new DataView(packed.buffer)
  const id = view.getUint16(ENTRY_BYTES - 6) * 2 ** 32 + view.getUint32(ENTRY_BYTES - 4)
  return sideOf({ ...leaf, below: new PageRef(id, undefined) })
}
