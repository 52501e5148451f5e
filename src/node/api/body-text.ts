// Converts a request body to UTF-8 from the encoding that its byte order mark (BOM) or its charset declares. Older
// HTTP libraries send Latin-1.
import { isUtf8 } from 'node:buffer'
import { encodingOf } from '../../core/codec/index.ts'
import { ApiError } from './errors.ts'

/** Converts to UTF-8 without a BOM. Bytes that are not valid text are returned unchanged, for the parser to reject.
 *  @param charset from the Content-Type header. */
export function asUtf8(bytes: Buffer, charset?: string): Buffer {
  const marked = encodingOf(bytes)
  if (marked !== 'UTF-8') return decoded(bytes, marked)
  // Valid UTF-8 with a wrong charset label is more common than the reverse. But ASCII in UTF-16 is valid UTF-8 too.
  const isPlain = charset === undefined || (isUtf8(bytes) && !bytes.includes(0))
  return isPlain ? withoutMark(bytes) : decoded(bytes, charset)
}

/** Strips the BOM from a body's first line. Throws `ApiError` for UTF-16, which cannot be split into lines at newline
 *  bytes. */
export function firstLine(line: Buffer): Buffer {
  if (encodingOf(line) === 'UTF-8') return withoutMark(line)
  throw new ApiError('invalid-json', 'The body is encoded as UTF-16; send UTF-8.')
}

function withoutMark(bytes: Buffer): Buffer {
  return bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf ? bytes.subarray(3) : bytes
}

function decoded(bytes: Buffer, charset: string): Buffer {
  try {
    return Buffer.from(new TextDecoder(charset, { fatal: true }).decode(bytes))
  } catch {
    // The charset is unknown, or the bytes are invalid in it.
    return bytes
  }
}
