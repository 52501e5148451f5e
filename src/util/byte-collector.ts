// Collects bytes that arrive in pieces. The sender chooses the pieces, and each costs memory of its own: a plain list of
// one-byte pieces takes 200 times their size. So the pieces are joined whenever they waste too much.

/** Heap that a typed array and its buffer take besides the bytes (measured: 216). */
const pieceOverheadBytes = 256

/** Whether `count` pieces waste more than a quarter of their `sizeBytes`, plus 4 KiB. Joining them only then copies at
 *  most 1 KiB per piece on average, and never copies pieces of ordinary size.
 *  @param bufferBytes size of the buffers that the pieces keep alive. */
export function isFragmented(count: number, sizeBytes: number, bufferBytes = sizeBytes): boolean {
  return count * pieceOverheadBytes + bufferBytes > 1.25 * sizeBytes + 4096
}

/** Copies pieces of this total size into a buffer of their own. */
export function joined(pieces: readonly Uint8Array[], sizeBytes: number): Uint8Array {
  const bytes = new Uint8Array(sizeBytes)
  let at = 0
  for (const piece of pieces) {
    bytes.set(piece, at)
    at += piece.length
  }
  return bytes
}

/** Holds at most 1.25 times the collected bytes, plus 4 KiB, however they are split. */
export class ByteCollector {
  #pieces: Uint8Array[] = []
  #length = 0
  #bufferBytes = 0

  get length(): number {
    return this.#length
  }

  /** Appends a piece, which the caller must not change afterwards. */
  add(piece: Uint8Array): void {
    if (piece.length === 0) return
    // A view keeps its whole buffer alive.
    if (piece.buffer !== this.#pieces.at(-1)?.buffer) this.#bufferBytes += piece.buffer.byteLength
    this.#pieces.push(piece)
    this.#length += piece.length
    if (!isFragmented(this.#pieces.length, this.#length, this.#bufferBytes)) return
    this.#pieces = [joined(this.#pieces, this.#length)]
    this.#bufferBytes = this.#length
  }

  /** Returns the collected bytes, and empties the collector. */
  take(): Uint8Array {
    const bytes =
      (this.#pieces.length === 1 ? this.#pieces[0] : undefined) ?? joined(this.#pieces, this.#length)
    this.#pieces = []
    this.#length = 0
    this.#bufferBytes = 0
    return bytes
  }
}
