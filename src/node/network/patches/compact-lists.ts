// Patches libp2p's byte lists (`uint8arraylist`) to stay compact. Noise, Yamux, streams and gossipsub buffer unfinished
// input in them, in the pieces that the sender chose. Small pieces cost many times their size, and consuming a long list
// takes quadratic time. Some of the lists are out of reach, so this patches their class, of which each package may have
// its own copy.
import { decode } from 'it-length-prefixed'
import { isFragmented, joined } from '../../../util/byte-collector.ts'

/** `bufs` is private. */
interface ByteList {
  bufs: Uint8Array[]
  readonly byteLength: number
  appendAll(pieces: unknown): void
}

/** A check visits every piece, so it runs only each time that a list has grown by this many. */
const piecesPerCheck = 8

const patched = new WeakSet<object>()

/** Patches the class of a list. @throws if this version of the library lacks the members. */
export function compactListsLike(list: unknown): void {
  const { bufs, appendAll } = (list ?? {}) as Partial<ByteList>
  if (!Array.isArray(bufs) || typeof appendAll !== 'function')
    throw new Error('a byte list has no bufs or no method appendAll: see compact-lists.ts')
  const prototype: ByteList = Object.getPrototypeOf(list)
  if (patched.has(prototype)) return
  patched.add(prototype)
  prototype.appendAll = function (pieces) {
    const checks = Math.floor(this.bufs.length / piecesPerCheck)
    appendAll.call(this, pieces)
    if (this.bufs.length >= (checks + 1) * piecesPerCheck) compact(this)
  }
}

function compact(list: ByteList): void {
  let bufferBytes = 0
  for (const buffer of new Set(list.bufs.map((piece) => piece.buffer))) bufferBytes += buffer.byteLength
  if (isFragmented(list.bufs.length, list.byteLength, bufferBytes))
    list.bufs = [joined(list.bufs, list.byteLength)]
}

/** Patches the lists in which gossipsub collects a message. */
export function compactGossipLists(): void {
  const [record] = decode([Uint8Array.of(1, 0)])
  compactListsLike(record)
}

/** Patches the list in which a Yamux muxer collects a frame. */
export function compactFrames(muxer: object): void {
  compactListsLike((muxer as { decoder?: { buffer?: unknown } }).decoder?.buffer)
}
