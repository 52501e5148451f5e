// Runtime checks for byte array arguments. Without them, JavaScript treats an ArrayBuffer as an empty list and
// truncates wider elements to bytes.

/** Avoids `instanceof`, because other realms, such as test runners, have their own `Uint8Array`. */
export function isBytes(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && (value as Uint8Array).BYTES_PER_ELEMENT === 1
}

/** Returns the argument if it is a byte array. @throws TypeError otherwise. */
export function requireBytes(bytes: Uint8Array): Uint8Array {
  if (isBytes(bytes)) return bytes
  throw new TypeError(`data: expected a Uint8Array, got ${Object.prototype.toString.call(bytes)}`)
}
