// Rate limit for tiny Yamux frames. Each frame costs about as much CPU time as a large one, and no byte limit would stop
// a peer that sends single bytes. So a connection with too many tiny frames is closed. The data itself passes through
// unchanged; compact-lists.ts bounds its memory.
import type { MessageStream } from '@libp2p/interface'
import { TokenBucket } from '../../../util/token-bucket.ts'

/** Frames with a smaller payload count as tiny. DISEQ's smallest are votes, and libp2p sends only a few while opening a
 *  stream. */
export const tinyBytes = 16
/** Burst and sustained rate of tiny frames. */
const tinyMax = 20_000
const tinyPerSecond = 500

const headerBytes = 12
const dataType = 0

/** Parses Yamux frame headers (version, type, flags u16, stream u32, length u32) and counts tiny frames. */
export class TinyPieces {
  readonly #now: () => number
  readonly #bucket: TokenBucket
  readonly #header = new Uint8Array(headerBytes)
  #headerFilled = 0
  #payloadLeft = 0

  /** @param now monotonic time in milliseconds. */
  constructor(now: () => number) {
    this.#now = now
    this.#bucket = new TokenBucket({ perSecond: tinyPerSecond, capacity: tinyMax }, now())
  }

  /** Whether the connection may continue after these bytes. */
  feed(bytes: Uint8Array): boolean {
    for (let at = 0; at < bytes.length;) {
      if (this.#payloadLeft > 0) {
        const skipped = Math.min(this.#payloadLeft, bytes.length - at)
        this.#payloadLeft -= skipped
        at += skipped
        continue
      }
      const part = bytes.subarray(at, at + headerBytes - this.#headerFilled)
      this.#header.set(part, this.#headerFilled)
      this.#headerFilled += part.length
      at += part.length
      if (this.#headerFilled < headerBytes) continue
      this.#headerFilled = 0
      if (this.#header[1] !== dataType) continue
      this.#payloadLeft = new DataView(this.#header.buffer).getUint32(8)
      const isTiny = this.#payloadLeft > 0 && this.#payloadLeft < tinyBytes
      if (isTiny && !this.#bucket.take(1, this.#now())) return false
    }
    return true
  }
}

/** Closes a connection once it has too many tiny frames, and then calls `onCut`. */
export function limitTinyPieces(connection: MessageStream, pieces: TinyPieces, onCut: () => void): void {
  const onMessage = ({ data }: { data: Uint8Array | Iterable<Uint8Array> }) => {
    for (const bytes of data instanceof Uint8Array ? [data] : data) {
      if (pieces.feed(bytes)) continue
      connection.removeEventListener('message', onMessage)
      onCut()
      connection.abort(new Error('what it sends comes in too many tiny pieces'))
      return
    }
  }
  connection.addEventListener('message', onMessage)
}
