// Converts between bytes and lower-case hex, the canonical text form of ids and keys. Portable counterpart of
// native/hex.ts.
import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'

/** Lower-case hex, two digits per byte. */
export function toHex(bytes: Uint8Array): string {
  return bytesToHex(bytes)
}

/** Decodes lower-case hex. Strict, so that each value has a single text form (protocol §2: decoders reject input that
 *  does not round-trip).
 *  @throws RangeError on an odd number of digits or any character outside `0-9 a-f`. */
export function fromHex(hex: string): Uint8Array {
  if (hex.length % 2 !== 0 || /[^0-9a-f]/.test(hex)) throw new RangeError('not lower-case hex of whole bytes')
  return hexToBytes(hex)
}
