// Reads the variable-length integers and strings of LevelDB's file formats.

/** LevelDB appends a type (u8) and a sequence number (u56, little-endian) to each key. */
export const keySuffixBytes = 8

/** Every method throws RangeError past the end. */
export class Cursor {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get offset(): number {
    return this.#at
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length
  }

  /** Little-endian. */
  fixed(sizeBytes: number): number {
    this.#at += sizeBytes
    return this.#bytes.readUIntLE(this.#at - sizeBytes, sizeBytes)
  }

  varint(): number {
    for (let [value, scale] = [0, 1]; ; scale *= 0x80) {
      const byte = this.fixed(1)
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
    }
  }

  /** @param length by default, read from a preceding varint. */
  bytes(length = this.varint()): Buffer {
    this.skip(length)
    return this.#bytes.subarray(this.#at - length, this.#at)
  }

  /** Like `bytes`, without a result. */
  skip(length = this.varint()): void {
    this.#at += length
    if (!(length >= 0 && this.#at <= this.#bytes.length))
      throw new RangeError('a field ends beyond its block')
  }
}
