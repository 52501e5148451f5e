// Noise reads packets until no complete length is left, which it notices by an exception with a recorded stack trace,
// once for each arrival of bytes. With small blocks this took a twentieth of a node's main thread (measured by `perf`;
// V8's own profiler shows it as time of the loop around it). This file returns NaN for a missing length instead, which
// the library's comparisons treat as "not yet".
import type { MessageStream } from '@libp2p/interface'

const lengthBytes = 2

/** The part of `uint8arraylist` that is used here. */
interface Buffered {
  readonly byteLength: number
  get(at: number): number
}

/** The decoder of the library's encrypted stream, which is not part of its interface. */
interface ReadingPackets {
  readonly decoder?: { lengthDecoder?: (buffer: Buffered) => number }
}

/** Makes the stream read lengths without exceptions from now on. Streams of another kind stay unchanged. */
export function readingQuietly(stream: MessageStream): MessageStream {
  const { decoder } = stream as ReadingPackets
  if (typeof decoder?.lengthDecoder === 'function') decoder.lengthDecoder = packetLength
  return stream
}

/** Big-endian, as in libp2p's Noise specification; NaN if the two bytes have not arrived. */
export function packetLength(buffer: Buffered): number {
  return buffer.byteLength < lengthBytes ? Number.NaN : (buffer.get(0) << 8) | buffer.get(1)
}
