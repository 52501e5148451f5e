// Limits tiny pieces of data on a connection. Yamux and its readers keep a stream's data in the pieces in which it
// arrived, with about 250 bytes of overhead each (measured). A stranger that sends single bytes would cost a node 250
// times as much memory, within all limits of bytes. So tiny pieces are counted, and a connection with too many is
// closed. The data itself passes unchanged.
import type { MessageStream, StreamMuxerFactory } from '@libp2p/interface'

/** Pieces with a smaller payload count as tiny. This node's own pieces are votes and larger, and libp2p's own, while a
 *  stream is opened, are few. */
export const tinyBytes = 16
/** Most tiny pieces at once, which cost 5 MB, and then so many a second. */
const tinyMax = 20_000
const tinyPerSecond = 500

const headerBytes = 12
const dataType = 0

/** Reads the headers of yamux's frames (version, type, flags u16, stream u32, length u32) and counts tiny ones. */
export class TinyPieces {
  readonly #now: () => number
  readonly #header = new Uint8Array(headerBytes)
  #headerFilled = 0
  #payloadLeft = 0
  #allowed = tinyMax
  #at: number

  /** @param now monotonic time in milliseconds. */
  constructor(now: () => number) {
    this.#now = now
    this.#at = now()
  }

  /** Whether the connection may continue after these bytes. */
  feed(bytes: Uint8Array): boolean {
    for (let at = 0; at < bytes.length; ) {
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
      if (this.#payloadLeft < tinyBytes && this.#payloadLeft > 0 && !this.#take()) return false
    }
    return true
  }

  #take(): boolean {
    const now = this.#now()
    this.#allowed = Math.min(tinyMax, this.#allowed + ((now - this.#at) * tinyPerSecond) / 1000)
    this.#at = now
    this.#allowed -= 1
    return this.#allowed >= 0
  }
}

/** The same muxer, but connections with too many tiny pieces are closed. @param onCut called for each. */
export function withoutTinyPieces(
  factory: StreamMuxerFactory,
  { now, onCut }: { readonly now: () => number; readonly onCut: () => void },
): StreamMuxerFactory {
  return {
    protocol: factory.protocol,
    createStreamMuxer: (connection) => {
      const muxer = factory.createStreamMuxer(connection)
      watch(connection, new TinyPieces(now), onCut)
      return muxer
    },
  }
}

function watch(connection: MessageStream, pieces: TinyPieces, onCut: () => void): void {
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
