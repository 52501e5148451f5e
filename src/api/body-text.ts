// Reads the text of a body as UTF-8, in whichever encoding the client's program sent it. `codec/text-encoding` reads every form of
// Unicode; older HTTP libraries write Latin-1 and name that charset.
import { isUtf8 } from 'node:buffer'
import { encodingOf, toUtf8 } from '../codec/index.ts'
import { ApiError } from './errors.ts'

/** The same text in UTF-8 without a mark. Bytes that are no text come back unchanged, and their reader reports the
 *  fault.
 *  @param charset from the content type. */
export function asUtf8(bytes: Buffer, charset?: string): Buffer {
  const text = toUtf8(bytes)
  if (text !== bytes) return Buffer.from(text.buffer, text.byteOffset, text.length)
  // Correct UTF-8 with a wrong charset is more frequent than the reverse.
  return charset === undefined || isUtf8(bytes) ? bytes : decoded(bytes, charset)
}

/** The first line of a body, without a mark. Throws `ApiError` if the body is in UTF-16 or UTF-32: there a byte does
 *  not show the end of a line. */
export function firstLine(line: Buffer): Buffer {
  const { encoding, markBytes } = encodingOf(line)
  if (encoding === 'UTF-8') return line.subarray(markBytes)
  throw new ApiError('invalid-json', `The body is encoded as ${encoding.slice(0, 6)}; send UTF-8.`)
}

function decoded(bytes: Buffer, charset: string): Buffer {
  try {
    return Buffer.from(new TextDecoder(charset, { fatal: true }).decode(bytes))
  } catch {
    // The charset is unknown, or the bytes do not fit it.
    return bytes
  }
}
