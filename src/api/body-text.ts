// Converts a request body to UTF-8 from whatever encoding the client used. `codec/text-encoding` handles the Unicode
// encodings; older HTTP libraries send Latin-1 and declare it in the charset.
import { isUtf8 } from 'node:buffer'
import { encodingOf, toUtf8 } from '../codec/index.ts'
import { ApiError } from './errors.ts'

/** Converts to UTF-8 without a BOM. Bytes that are not valid text are returned unchanged, for the parser to reject.
 *  @param charset from the Content-Type header. */
export function asUtf8(bytes: Buffer, charset?: string): Buffer {
  const text = toUtf8(bytes)
  if (text !== bytes) return Buffer.from(text.buffer, text.byteOffset, text.length)
  // Valid UTF-8 with a wrong charset label is more common than the reverse.
  return charset === undefined || isUtf8(bytes) ? bytes : decoded(bytes, charset)
}

/** Strips the BOM from a body's first line. Throws `ApiError` for UTF-16 and UTF-32, which cannot be split into lines
 *  at newline bytes. */
export function firstLine(line: Buffer): Buffer {
  const { encoding, markBytes } = encodingOf(line)
  if (encoding === 'UTF-8') return line.subarray(markBytes)
  throw new ApiError('invalid-json', `The body is encoded as ${encoding.slice(0, 6)}; send UTF-8.`)
}

function decoded(bytes: Buffer, charset: string): Buffer {
  try {
    return Buffer.from(new TextDecoder(charset, { fatal: true }).decode(bytes))
  } catch {
    // The charset is unknown, or the bytes are invalid in it.
    return bytes
  }
}
