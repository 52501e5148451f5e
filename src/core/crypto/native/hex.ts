// Converts between bytes and lower-case hex using Node's Buffer. Equivalent to portable/hex.ts.

const lowerCaseHex = /^(?:[0-9a-f]{2})*$/
const idsPerCall = 256

/** Lower-case hex, two digits per byte. */
export function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('hex')
}

/** Decodes lower-case hex into a separate allocation: a retained id in Node's shared Buffer pool would pin the whole
 *  pool.
 *  @throws RangeError on an odd number of digits or any character outside `0-9 a-f`. */
export function fromHex(hex: string): Uint8Array {
  // Buffer silently stops at the first bad digit, and accepts upper case.
  if (!lowerCaseHex.test(hex)) throw new RangeError('expected lower-case hex, two digits for each byte')
  return new Uint8Array(Buffer.from(hex, 'hex'))
}

/** Decodes ids of 64 hex digits into one new array, each at the start of a row of `rowBytes` bytes.
 *  @throws RangeError for a malformed id. */
export function packIds(ids: readonly string[], rowBytes = 32): Uint8Array {
  const bytes = Buffer.from(new ArrayBuffer(rowBytes * ids.length))
  const padding = '00'.repeat(rowBytes - 32)
  // A call of the decoder costs as much as its work on one id. The length of a string is limited.
  for (let first = 0; first < ids.length; first += idsPerCall) {
    const some = ids.slice(first, first + idsPerCall)
    const text = some.join(padding)
    if (
      some.some(({ length }) => length !== 64) ||
      2 * bytes.write(text, rowBytes * first, 'hex') !== text.length
    )
      throw new RangeError('an id has 64 hex digits')
  }
  return new Uint8Array(bytes.buffer)
}
