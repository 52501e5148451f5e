// Converts between bytes and lower-case hex. Refuses any other form, so that each id and key has a single text form
// (protocol §2). core/crypto/native/hex.ts does the same faster in Node.

const digitCodes = Uint8Array.from('0123456789abcdef', (digit) => digit.charCodeAt(0))
const digitValue = new Int8Array(256).fill(-1)
for (let value = 0; value < 16; value++) digitValue['0123456789abcdef'.charCodeAt(value)] = value

/** Encodes bytes as lower-case hex. Builds a flat string: appending digit by digit would retain ten times the memory,
 *  and the node holds thousands of ids. */
export function bytesToHex(bytes: Uint8Array): string {
  const codes = new Array<number>(2 * bytes.length)
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] ?? 0
    codes[2 * at] = digitCodes[byte >> 4] ?? 0
    codes[2 * at + 1] = digitCodes[byte & 15] ?? 0
  }
  return piecesOf(codes)
}

/** Converts in chunks, because the stack limits the number of arguments per call. */
function piecesOf(codes: readonly number[]): string {
  const step = 8192
  if (codes.length <= step) return String.fromCharCode(...codes)
  let text = ''
  for (let at = 0; at < codes.length; at += step) text += String.fromCharCode(...codes.slice(at, at + step))
  return text
}

/** Decodes an even number of lower-case hex digits; throws RangeError otherwise. */
export function hexToBytes(text: string): Uint8Array {
  if (text.length % 2 !== 0) throw new RangeError('hex needs an even number of digits')
  const bytes = new Uint8Array(text.length / 2)
  writeHex(text, bytes, 0)
  return bytes
}

/** Like `hexToBytes`, into `bytes` from `start` on. */
export function writeHex(text: string, bytes: Uint8Array, start: number): void {
  for (let at = 0; at < text.length; at += 2) {
    const high = digitValue[text.charCodeAt(at)] ?? -1
    const low = digitValue[text.charCodeAt(at + 1)] ?? -1
    if (high < 0 || low < 0) throw new RangeError('not lower-case hex')
    bytes[start + (at >> 1)] = high * 16 + low
  }
}

/** Whether `text` is exactly `sizeBytes` bytes in lower-case hex. */
export function isHexOf(text: unknown, sizeBytes: number): text is string {
  return typeof text === 'string' && text.length === 2 * sizeBytes && /^[0-9a-f]*$/.test(text)
}
