// An incremental HTTP/1.1 response parser. Supports `content-length`, which DISEQ uses, and chunked encoding, which
// some of the compared systems use.

export interface HttpReply {
  readonly status: number
  /** The `retry-after` header in seconds, if present. */
  readonly retryAfterSeconds: number | undefined
  readonly body: Buffer
}

const lineEnd = Buffer.from('\r\n')
const headEnd = Buffer.from('\r\n\r\n')

/** Assumes one outstanding request per connection. */
export class HttpReplyReader {
  #received: Buffer = Buffer.alloc(0)

  /** Consumes bytes, and returns the response once it is complete. @throws Error for a malformed response. */
  take(chunk: Buffer): HttpReply | undefined {
    this.#received = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk])
    const end = this.#received.indexOf(headEnd)
    if (end < 0) return undefined
    const head = this.#received.toString('latin1', 0, end)
    const bodyStart = end + headEnd.length
    const isChunked = /\r\ntransfer-encoding: *chunked/i.test(head)
    const found = isChunked
      ? chunksFrom(this.#received, bodyStart)
      : bytesFrom(this.#received, bodyStart, Number(/\r\ncontent-length: *(\d+)/i.exec(head)?.[1] ?? 0))
    if (found === undefined) return undefined
    this.#received = this.#received.subarray(found.end)
    const retryAfter = /\r\nretry-after: *(\d+)/i.exec(head)?.[1]
    return {
      status: Number(head.slice(9, 12)),
      retryAfterSeconds: retryAfter === undefined ? undefined : Number(retryAfter),
      body: found.body,
    }
  }
}

interface Body {
  readonly body: Buffer
  /** Offset of the next response. */
  readonly end: number
}

function bytesFrom(bytes: Buffer, start: number, length: number): Body | undefined {
  const end = start + length
  return bytes.length < end ? undefined : { body: bytes.subarray(start, end), end }
}

function chunksFrom(bytes: Buffer, start: number): Body | undefined {
  const parts: Buffer[] = []
  for (let at = start; ;) {
    const sizeEnd = bytes.indexOf(lineEnd, at)
    if (sizeEnd < 0) return undefined
    const size = Number.parseInt(bytes.toString('latin1', at, sizeEnd), 16)
    if (!Number.isInteger(size)) throw new Error('a response chunk has no size')
    const from = sizeEnd + lineEnd.length
    const end = from + size + lineEnd.length
    if (bytes.length < end) return undefined
    // No system under test sends trailers, so an empty line follows the last chunk.
    if (size === 0) return { body: Buffer.concat(parts), end }
    parts.push(bytes.subarray(from, from + size))
    at = end
  }
}
