// Extracts the id from a request that is too large to buffer. Clients match responses to requests by id, and retry if
// none matches.

const [quote, backslash] = [0x22, 0x5c]
const opening = new Set([0x5b, 0x7b])
const closing = new Set([0x5d, 0x7d])
/** A request's top-level fields are short; its blobs are nested deeper. */
const keptBytes = 4_096

/** Bytes scanned at a time. */
const windowBytes = 4_096

export class LargeRequest {
  /** The request's top level, without nested values. */
  readonly #outline: number[] = []
  #depth = 0
  #isText = false
  #isEscaped = false

  add(part: Uint8Array): this {
    for (let at = 0; at < part.length; at += 1) {
      if (this.#isText && this.#depth > 1 && !this.#isEscaped) at += plainLength(part, at)
      if (at < part.length) this.#read(part[at] ?? 0)
    }
    return this
  }

  /** The id as JSON text; undefined if there is none, as in a batch. */
  get id(): string | undefined {
    const text = Buffer.from(this.#outline).toString()
    return /"id"\s*:\s*("(?:[^"\\]|\\.)*"|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)/.exec(text)?.[1]
  }

  #read(byte: number): void {
    const isOwn = this.#depth <= 1
    if (this.#isEscaped) this.#isEscaped = false
    else if (this.#isText && byte === backslash) this.#isEscaped = true
    else if (byte === quote) this.#isText = !this.#isText
    else if (!this.#isText && opening.has(byte)) this.#depth += 1
    else if (!this.#isText && closing.has(byte)) this.#depth -= 1
    if (isOwn && this.#outline.length < keptBytes) this.#outline.push(byte)
  }
}

/** Number of bytes from `start` until the next quote or backslash. */
function plainLength(part: Uint8Array, start: number): number {
  let at = start
  while (at < part.length) {
    const some = part.subarray(at, at + windowBytes)
    const ends = [some.indexOf(quote), some.indexOf(backslash)].filter((end) => end >= 0)
    if (ends.length > 0) return at + Math.min(...ends) - start
    at += some.length
  }
  return at - start
}
