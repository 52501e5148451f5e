// Tells bytes from what programs pass in their place. JavaScript takes an ArrayBuffer for an empty list, and elements of
// more than one byte for bytes.

/** Other realms, such as test runners, have a `Uint8Array` of their own. */
export function isBytes(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && (value as Uint8Array).BYTES_PER_ELEMENT === 1
}

/** The same bytes. @throws TypeError for anything else. */
export function demandBytes(bytes: Uint8Array): Uint8Array {
  if (isBytes(bytes)) return bytes
  throw new TypeError(`data: expected a Uint8Array, got ${Object.prototype.toString.call(bytes)}`)
}
