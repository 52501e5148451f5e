// Extracts the id from a request that is too large to buffer. Clients match responses to requests by id, and retry if
// none matches.

const [quote, backslash] = [0x22, 0x5c]
const [openList, closeList, openObject, closeObject] = [0x5b, 0x5d, 0x7b, 0x7d]
/** A request's top-level fields are short; its blobs are nested deeper. */
const keptBytes = 4_096

/** Bytes searched at a time. */
const windowBytes = 4_096
/** A search costs as much as reading this many bytes one by one, so it starts only after as many plain ones. */
const runBytes = 256
/** Bytes of one part that are read one by one, in 0.1 to 0.3 s. Only a WebSocket message of several times the request limit
 *  has more, and an id behind them is not found. */
const readBytesMax = 12_000_000

export class LargeRequest {
  /** The request's top level, without nested values. */
  readonly #outline: number[] = []
  #depth = 0
  #isText = false
  #isEscaped = false

  /** The loop keeps its state in local variables, which is faster. */
  add(part: Uint8Array): this {
    const outline = this.#outline
    let depth = this.#depth
    let isText = this.#isText
    let isEscaped = this.#isEscaped
    let searchAt = runBytes
    for (let at = 0, readBytes = 0; at < part.length && readBytes < readBytesMax; at += 1, readBytes += 1) {
      const byte = part[at] ?? 0
      if (depth <= 1 && outline.length < keptBytes) outline.push(byte)
      if (isEscaped || byte === quote) {
        if (!isEscaped) isText = !isText
        isEscaped = false
        searchAt = at + runBytes
      } else if (!isText) depth += depthChangeOf(byte)
      else if (byte === backslash) isEscaped = true
      else if (at >= searchAt && depth > 1) at += plainLength(part, at + 1)
    }
    this.#depth = depth
    this.#isText = isText
    this.#isEscaped = isEscaped
    return this
  }

  /** The id as JSON text; undefined if there is none, as in a batch. */
  get id(): string | undefined {
    const text = Buffer.from(this.#outline).toString()
    return /"id"\s*:\s*("(?:[^"\\]|\\.)*"|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)/.exec(text)?.[1]
  }
}

function depthChangeOf(byte: number): number {
  if (byte === openList || byte === openObject) return 1
  return byte === closeList || byte === closeObject ? -1 : 0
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
