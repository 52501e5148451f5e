/** Whether two byte arrays have the same content. Not constant-time, so not for secrets. */
export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let index = 0; index < a.length; index += 1) if (a[index] !== b[index]) return false
  return true
}

/** Copies 32 bytes. An unrolled loop takes half the time of a plain one, or of `set`, which needs a new view. */
export function copyHash(from: Uint8Array, fromAt: number, to: Uint8Array, toAt: number): void {
  for (let byte = 0; byte < 32; byte += 4) {
    to[toAt + byte] = from[fromAt + byte] ?? 0
    to[toAt + byte + 1] = from[fromAt + byte + 1] ?? 0
    to[toAt + byte + 2] = from[fromAt + byte + 2] ?? 0
    to[toAt + byte + 3] = from[fromAt + byte + 3] ?? 0
  }
}

/** Bytes with a view of them, which reads and writes whole words. Keep it for many uses: a view is slow to create. */
export interface ViewedBytes {
  readonly bytes: Uint8Array
  readonly view: DataView
}

export function withView(bytes: Uint8Array): ViewedBytes {
  return { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) }
}

/** Like `copyHash`, in a fifth of its time. */
export function copyHashWords(from: DataView, fromAt: number, to: DataView, toAt: number): void {
  for (let byte = 0; byte < 32; byte += 4) to.setInt32(toAt + byte, from.getInt32(fromAt + byte, true), true)
}

/** Reads a big-endian u32 without the cost of creating a `DataView`. */
export function readU32(bytes: Uint8Array, at: number): number {
  return (
    (((bytes[at] ?? 0) << 24) |
      ((bytes[at + 1] ?? 0) << 16) |
      ((bytes[at + 2] ?? 0) << 8) |
      (bytes[at + 3] ?? 0)) >>>
    0
  )
}

export function writeU32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24
  bytes[at + 1] = value >>> 16
  bytes[at + 2] = value >>> 8
  bytes[at + 3] = value
}
