// Reads standard input line by line as it arrives, detecting the encoding from the first bytes.
import { decodeAs, encodingOf, type TextEncoding, unitBytesOf } from '../home/text.ts'
import { UsageError } from './errors.ts'

interface Line {
  readonly text: string
  /** One-based. */
  readonly line: number
}

/** Longer than any message in hex and UTF-32. Bounds the memory used by input without line breaks. */
export const lineBytesMax = 16 * 1024 * 1024

/** Yields a stream's lines with their numbers. Lines are yielded in groups as they arrive, so that slow input is not
 *  delayed. A line ends with LF, CRLF or CR (optional on the last line), and trailing whitespace is trimmed.
 *  @throws UsageError for a line that is not text, or longer than `lineBytesMax`. */
export async function* linesOf(input: AsyncIterable<Uint8Array>): AsyncGenerator<Line[]> {
  let encoding: TextEncoding | undefined
  let parts: Uint8Array[] = []
  let sizeBytes = 0
  const lines = new LineSplitter()
  for await (const chunk of input) {
    parts.push(chunk)
    sizeBytes += chunk.length
    let end = 0
    if (encoding === undefined) {
      const start = Buffer.concat(parts)
      if (!showsEncoding(start)) continue
      const form = encodingOf(start)
      encoding = form.encoding
      parts = [start.subarray(form.markBytes)]
      sizeBytes = start.length - form.markBytes
      end = lastLineEnd(parts[0] ?? start, encoding, 0)
    } else {
      const before = sizeBytes - chunk.length
      end = lastLineEnd(chunk, encoding, before)
      if (end > 0) end += before
    }
    if (end > 0) {
      const bytes = Buffer.concat(parts)
      parts = [bytes.subarray(end)]
      sizeBytes = bytes.length - end
      yield lines.split(bytes.subarray(0, end), encoding)
    }
    if (sizeBytes > lineBytesMax) throw lines.tooLong()
  }
  const rest = Buffer.concat(parts)
  if (rest.length === 0) return
  const form = encoding === undefined ? encodingOf(rest) : { encoding, markBytes: 0 }
  const last = lines.split(rest.subarray(form.markBytes), form.encoding)
  if (last.length > 0) yield last
}

/** All bytes of a stream. @throws UsageError if there are more than `maxBytes`. */
export async function allOf(
  input: AsyncIterable<Uint8Array>,
  maxBytes = Number.POSITIVE_INFINITY,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  let sizeBytes = 0
  for await (const chunk of input) {
    chunks.push(chunk)
    sizeBytes += chunk.length
    if (sizeBytes > maxBytes) throw new UsageError(`standard input: more than ${maxBytes} bytes`)
  }
  return Buffer.concat(chunks)
}

class LineSplitter {
  #line = 0
  #endedWithCr = false

  /** @param bytes complete lines, or the final line. */
  split(bytes: Uint8Array, encoding: TextEncoding): Line[] {
    const decoded = decodeAs(bytes, encoding, this.#line + 1)
    if (!decoded.ok) throw new UsageError(`standard input: ${decoded.reason}; use --file to send raw bytes`)
    const { value } = decoded
    const text = this.#endedWithCr && value.startsWith('\n') ? value.slice(1) : value
    this.#endedWithCr = value.endsWith('\r')
    const texts = text.split(/\r\n|\n|\r/)
    if (texts.at(-1) === '') texts.pop()
    // Editors and spreadsheets leave unintended trailing whitespace.
    return texts.map((each) => ({ text: trimTrailingSpaces(each), line: ++this.#line }))
  }

  tooLong(): UsageError {
    return new UsageError(`standard input, line ${this.#line + 1}: longer than ${lineBytesMax} bytes`)
  }
}

/** Four bytes are enough to detect the encoding. Fewer suffice if they end a line and do not start a BOM, which
 *  suggests interactive input. */
function showsEncoding(start: Uint8Array): boolean {
  if (start.length >= 4) return true
  const first = start[0] ?? 0
  return !start.includes(0) && first < 0xef && (start.includes(0x0a) || start.includes(0x0d))
}

/** The offset after the last line break in a chunk, or 0. @param before the number of bytes preceding the chunk. */
function lastLineEnd(chunk: Uint8Array, encoding: TextEncoding, before: number): number {
  const unit = unitBytesOf[encoding]
  if (unit === 1) return Math.max(chunk.lastIndexOf(0x0a), chunk.lastIndexOf(0x0d)) + 1
  // A line break that straddles two chunks is picked up with the next line break.
  const first = (unit - (before % unit)) % unit
  for (let at = first + unit * Math.floor((chunk.length - first) / unit) - unit; at >= first; at -= unit) {
    const code = encoding.endsWith('LE') ? chunk[at] : chunk[at + unit - 1]
    const zeros = chunk.subarray(at, at + unit).filter((byte) => byte === 0).length
    if (zeros === unit - 1 && (code === 0x0a || code === 0x0d)) return at + unit
  }
  return 0
}

const spaces = ' \t\u00a0'

/** Other whitespace, such as U+2028, may be part of a message. */
function trimTrailingSpaces(text: string): string {
  let end = text.length
  while (end > 0 && spaces.includes(text.charAt(end - 1))) end -= 1
  return text.slice(0, end)
}
