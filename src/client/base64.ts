// Base64 encoding and decoding, using only APIs available in both browsers and Node.
import { requireBytes } from '../codec/index.ts'

// Engines limit the number of arguments per call; this many is safe everywhere.
const chunkBytes = 8_192

/** Standard base64 with padding. @throws TypeError for anything but bytes. */
export function toBase64(bytes: Uint8Array): string {
  requireBytes(bytes)
  // The native method is several times faster, where available.
  const native = (bytes as { toBase64?: () => string }).toBase64?.()
  if (native !== undefined) return native
  let binary = ''
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    binary += String.fromCharCode(...bytes.subarray(at, at + chunkBytes))
  }
  return btoa(binary)
}

/** @throws DOMException for text that is not base64. */
export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  const binary = atob(text)
  const bytes = new Uint8Array(binary.length)
  for (let at = 0; at < binary.length; at++) bytes[at] = binary.charCodeAt(at)
  return bytes
}
