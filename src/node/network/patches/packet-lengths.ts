// Patches Noise's length decoder to avoid exceptions. Noise reads packets until no complete length prefix is left,
// which it detects by throwing, with a stack trace, every time bytes arrive. With small blocks this took 5 % of the
// main thread (measured with `perf`; V8's profiler attributes it to the enclosing loop). This decoder returns NaN for
// a missing length instead, which the library's comparisons treat as "not yet".
import type { MessageStream } from '@libp2p/interface'

const lengthBytes = 2

/** The part of `uint8arraylist` that is used here. */
interface Buffered {
  readonly byteLength: number
  get(at: number): number
}

/** The private decoder of the library's encrypted stream. */
interface ReadingPackets {
  readonly decoder?: { lengthDecoder?: (buffer: Buffered) => number }
}

/** Patches a stream to read lengths without exceptions. @throws if this version of Noise lacks the decoder. */
export function readingQuietly(stream: MessageStream): MessageStream {
  const { decoder } = stream as ReadingPackets
  if (typeof decoder?.lengthDecoder !== 'function')
    throw new Error('Noise has no method decoder.lengthDecoder: see packet-lengths.ts')
  decoder.lengthDecoder = packetLength
  return stream
}

/** Big-endian, as in libp2p's Noise specification; NaN if the two bytes have not arrived. */
export function packetLength(buffer: Buffered): number {
  return buffer.byteLength < lengthBytes ? Number.NaN : (buffer.get(0) << 8) | buffer.get(1)
}
