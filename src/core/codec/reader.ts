// Bounds-checked reader for the canonical encoding. Checks every length against the remaining input before allocating,
// so a short frame that claims a large list costs nothing.
import { readU32 } from '../../util/bytes.ts'
import { bytesToHex } from '../../util/hex.ts'

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** A decoded value, or the reason why decoding failed. Decoders of untrusted input never throw. */
export type Decoded<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly reason: string }

/** Thrown and caught within this module. */
export class DecodeError extends Error {}

/** Runs `read` over `bytes`. Trailing bytes are an error. */
export function decodeAll<T>(bytes: Uint8Array, read: (reader: ByteReader) => T): Decoded<T> {
  try {
    const reader = new ByteReader(bytes)
    const value = read(reader)
    reader.end()
    return { ok: true, value }
  } catch (error) {
    if (error instanceof DecodeError) return { ok: false, reason: error.message }
    throw error
  }
}

/** For use inside a reader: returns the value of a nested decoder, or fails with its reason. */
export function unwrap<T>(decoded: Decoded<T>): T {
  if (!decoded.ok) throw new DecodeError(decoded.reason)
  return decoded.value
}

/** The last result of `text`, and its bytes. A batch or a proof usually repeats one namespace in thousands of messages. */
let lastText: { readonly bytes: Uint8Array; readonly text: string } | undefined

export class ByteReader {
  readonly #bytes: Uint8Array
  #at = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  /** Offset of the next byte. */
  get offset(): number {
    return this.#at
  }

  u8(): number {
    return this.#bytes[this.#take(1)] ?? 0
  }

  u16(): number {
    const at = this.#take(2)
    return ((this.#bytes[at] ?? 0) << 8) | (this.#bytes[at + 1] ?? 0)
  }

  u32(): number {
    return readU32(this.#bytes, this.#take(4))
  }

  u64(): number {
    const at = this.#take(8)
    const high = readU32(this.#bytes, at)
    if (high > 0x1f_ffff) throw new DecodeError('integer of 2^53 or more')
    return high * 0x1_0000_0000 + readU32(this.#bytes, at + 4)
  }

  /** A view of the next bytes, not a copy. */
  raw(sizeBytes: number): Uint8Array {
    const at = this.#take(sizeBytes)
    return this.#bytes.subarray(at, at + sizeBytes)
  }

  /** The next bytes in hex, as a branded id or key. */
  hex<T extends string>(sizeBytes: number): T {
    return bytesToHex(this.raw(sizeBytes)) as T
  }

  /** u32 length and the bytes. */
  bytes(maxBytes: number): Uint8Array {
    const size = this.u32()
    if (size > maxBytes) throw new DecodeError(`${size} bytes where at most ${maxBytes} are allowed`)
    return this.raw(size)
  }

  /** u8 length and UTF-8. */
  text(minBytes: number, maxBytes: number): string {
    const size = this.u8()
    if (size < minBytes || size > maxBytes)
      throw new DecodeError(`text of ${size} bytes, not ${minBytes} to ${maxBytes}`)
    const at = this.#take(size)
    if (lastText?.bytes.length === size && this.#hasAt(at, lastText.bytes)) return lastText.text
    const bytes = this.#bytes.subarray(at, at + size)
    try {
      lastText = { bytes: Uint8Array.from(bytes), text: utf8.decode(bytes) }
    } catch {
      throw new DecodeError('text is not UTF-8')
    }
    return lastText.text
  }

  /** `count` items, each of at least `itemBytes`. */
  list<T>(limits: { count: number; maxCount: number; itemBytes: number }, read: (index: number) => T): T[] {
    const { count, maxCount, itemBytes } = limits
    if (count > maxCount) throw new DecodeError(`${count} items where at most ${maxCount} are allowed`)
    if (count * itemBytes > this.#bytes.length - this.#at) throw new DecodeError('truncated')
    const items: T[] = []
    for (let index = 0; index < count; index++) items.push(read(index))
    return items
  }

  end(): void {
    if (this.#at !== this.#bytes.length)
      throw new DecodeError(`${this.#bytes.length - this.#at} trailing bytes`)
  }

  #hasAt(start: number, bytes: Uint8Array): boolean {
    for (let at = 0; at < bytes.length; at += 1) if (this.#bytes[start + at] !== bytes[at]) return false
    return true
  }

  #take(sizeBytes: number): number {
    const at = this.#at
    if (sizeBytes > this.#bytes.length - at) throw new DecodeError('truncated')
    this.#at += sizeBytes
    return at
  }
}
