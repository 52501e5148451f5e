// Writes each Noise packet in one piece. Noise emits the length and the ciphertext separately, and the TCP transport
// writes each on its own. That means two system calls, two segments and two events at the other end, one of them for
// two bytes (measured: half of all segments between validators).

/** Bytes, or the library's list of them (`uint8arraylist`). */
type Packet = Uint8Array | { subarray(): Uint8Array }

/** Patches a stream to send each packet in one write.
 *  @param onPacket called for each packet. */
export function sendWholePackets<Stream extends { send(data: Packet): boolean }>(
  stream: Stream,
  onPacket: () => void = () => undefined,
): Stream {
  const send = stream.send.bind(stream)
  stream.send = (data) => {
    onPacket()
    return send(data instanceof Uint8Array ? data : data.subarray())
  }
  return stream
}
