// Bundles several frames into one gossip message. A message of any size costs the
// sender, every receiver and every forwarder about 0.2 ms each (measured), so gossip buffers frames briefly. The delay
// is cheap, because validators usually have the frames from direct streams already. Receivers validate each frame
// separately.

/** Distinct from every frame tag. */
const bundleTag = 0xff
const lengthBytes = 4
/** Maximum frames in a valid bundle. */
export const bundleFramesMax = 256
/** Maximum size of a bundle. A larger frame is sent alone. */
export const bundleBytesMax = 256 * 1024

/** Encodes frames as one message. A single frame is returned unchanged. */
export function encodeBundle(frames: readonly Uint8Array[]): Uint8Array {
  const [first] = frames
  if (first !== undefined && frames.length === 1) return first
  const bytes = new Uint8Array(frames.reduce((sum, frame) => sum + lengthBytes + frame.length, 1))
  const view = new DataView(bytes.buffer)
  bytes[0] = bundleTag
  let at = 1
  for (const frame of frames) {
    view.setUint32(at, frame.length)
    bytes.set(frame, at + lengthBytes)
    at += lengthBytes + frame.length
  }
  return bytes
}

/** Splits a message into its frames; undefined for an invalid bundle: truncated, empty, with one frame, or over a
 *  limit. */
export function decodeBundle(bytes: Uint8Array): Uint8Array[] | undefined {
  if (bytes[0] !== bundleTag) return [bytes]
  if (bytes.length > bundleBytesMax) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const frames: Uint8Array[] = []
  let at = 1
  while (at < bytes.length) {
    if (at + lengthBytes > bytes.length || frames.length === bundleFramesMax) return undefined
    const end = at + lengthBytes + view.getUint32(at)
    if (end > bytes.length || end === at + lengthBytes || bytes[at + lengthBytes] === bundleTag)
      return undefined
    frames.push(bytes.subarray(at + lengthBytes, end))
    at = end
  }
  return frames.length < 2 ? undefined : frames
}
