// Standard base64 with padding. It uses the platform's own codec where there is one.
import { requireBytes } from './bytes.ts'

/** Engines limit the number of arguments per call; this many is safe everywhere. */
const chunkBytes = 8_192
/** Below this length, `atob` is faster than `Uint8Array.fromBase64` (measured). */
const longTextLength = 1_024

/** Standard base64 with padding. @throws TypeError for anything but bytes. */
export function toBase64(bytes: Uint8Array): string {
  const { buffer, byteOffset, length } = requireBytes(bytes)
  const native =
    (bytes as { toBase64?: () => string }).toBase64?.() ??
    (globalThis as Platform).Buffer?.from(buffer, byteOffset, length).toString('base64')
  if (native !== undefined) return native
  let binary = ''
  // Spreading a typed array is many times slower.
  for (let at = 0; at < length; at += chunkBytes)
    binary += Reflect.apply(String.fromCharCode, undefined, bytes.subarray(at, at + chunkBytes))
  return btoa(binary)
}

/** Decodes standard base64. @throws DOMException for text that is not base64. */
export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  return decode(text)
}

/** @param scratch may hold the result of a short text. */
function decode(text: string, scratch?: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  try {
    const fits = scratch !== undefined && 3 * text.length <= 4 * scratch.length
    const written = fits ? (scratch as Platform).setFromBase64?.(text).written : undefined
    if (fits && written !== undefined) return scratch.subarray(0, written)
    const native = text.length < longTextLength ? undefined : (Uint8Array as Platform).fromBase64?.(text)
    if (native !== undefined) return native
  } catch {
    // `atob` refuses the same texts, with the documented error.
  }
  const binary = atob(text)
  const bytes = new Uint8Array(binary.length)
  for (let at = 0; at < binary.length; at++) bytes[at] = binary.charCodeAt(at)
  return bytes
}

/** Undefined unless the text is exactly what `toBase64` makes of its bytes.
 *  @param scratch may hold the result, which saves an allocation. */
export function fromCanonicalBase64(
  text: string,
  scratch?: Uint8Array<ArrayBuffer>,
): Uint8Array<ArrayBuffer> | undefined {
  try {
    const bytes = decode(text, scratch)
    const padding = (3 - (bytes.length % 3)) % 3
    // Decoders ignore whitespace, missing padding and unused bits. The length and the end reveal all three.
    const isWhole = 3 * text.length === 4 * (bytes.length + padding)
    return isWhole && (padding === 0 || /[AQgw]==$|[AEIMQUYcgkosw048]=$/.test(text.slice(-padding - 1)))
      ? bytes
      : undefined
  } catch {
    return undefined
  }
}

interface Platform {
  readonly Buffer?: {
    from(buffer: ArrayBufferLike, offset: number, length: number): { toString(encoding: 'base64'): string }
  }
  readonly fromBase64?: (text: string) => Uint8Array<ArrayBuffer>
  readonly setFromBase64?: (text: string) => { readonly written: number }
}
