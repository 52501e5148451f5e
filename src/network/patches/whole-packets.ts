// Noise passes a packet on as two pieces, its length and its ciphertext, and the TCP transport writes each separately.
// That makes two system calls, two segments and two events at the other end, one of them for two bytes (measured: half
// of all segments between validators). This file joins a packet before it is written.

/** Bytes, or the library's list of them (`uint8arraylist`). */
type Packet = Uint8Array | { readonly byteLength: number; subarray(): Uint8Array }

/** Larger packets are written in pieces, because copying them would cost as much as it saves. */
export const wholeBytesMax = 256 * 1024

/** Makes the stream send each packet in one piece from now on.
 *  @param onPacket called for each. */
export function sendingWhole<Stream extends { send(data: Packet): boolean }>(
  stream: Stream,
  onPacket: () => void = () => undefined,
): Stream {
  const send = stream.send.bind(stream)
  stream.send = (data) => {
    onPacket()
    return send(data instanceof Uint8Array || data.byteLength > wholeBytesMax ? data : data.subarray())
  }
  return stream
}
