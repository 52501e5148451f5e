// Finds the id of a request that is too large to be kept. Clients match an answer with its request by the id, and send the
// same again if they find none.

const [quote, backslash] = [0x22, 0x5c]
const opening = new Set([0x5b, 0x7b])
const closing = new Set([0x5d, 0x7d])
/** A request's own fields are short, and its blobs stand deeper. */
const keptBytes = 4_096

/** Bytes that are looked at together. */
const windowBytes = 4_096

export class LargeRequest {
  /** The request without everything that stands inside of its fields. */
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

  /** JSON text of the id. Undefined if there is none, as in a list of requests. */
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

/** Bytes from `start` on that can neither end a text nor escape its next character. */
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
