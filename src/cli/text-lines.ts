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
 *  delayed. A line ends with LF, CRLF or CR (optional on the last line), and trailing spaces are trimmed.
 *  @param onOtherLineEnd is called for a line end that `tail` would count differently: a lone CR, or any in UTF-16 or UTF-32.
 *  @throws UsageError for a line that is not text, or longer than `lineBytesMax`, after yielding all lines before it. */
export async function* linesOf(
  input: AsyncIterable<Uint8Array>,
  onOtherLineEnd = (): void => undefined,
): AsyncGenerator<Line[]> {
  let encoding: TextEncoding | undefined
  let parts: Uint8Array[] = []
  let sizeBytes = 0
  const lines = new LineSplitter(onOtherLineEnd)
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
      yield* lines.split(bytes.subarray(0, end), encoding)
    }
    if (sizeBytes > lineBytesMax) throw lines.tooLong()
  }
  const rest = Buffer.concat(parts)
  if (rest.length === 0) return
  const form = encoding === undefined ? encodingOf(rest) : { encoding, markBytes: 0 }
  yield* lines.split(rest.subarray(form.markBytes), form.encoding)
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
  readonly #onOtherLineEnd: () => void

  constructor(onOtherLineEnd: () => void) {
    this.#onOtherLineEnd = onOtherLineEnd
  }

  tooLong(): UsageError {
    return new UsageError(`standard input, line ${this.#line + 1}: longer than ${lineBytesMax} bytes`)
  }

  /** @param bytes complete lines, or the final line. */
  *split(bytes: Uint8Array, encoding: TextEncoding): Generator<Line[]> {
    if (unitBytesOf[encoding] > 1) this.#onOtherLineEnd()
    const whole = decodeAs(bytes, encoding, this.#line + 1)
    if (whole.ok) return yield this.#linesIn(whole.value)
    // Yield the lines before the bad one, unless the input is an archive or document that only starts like text.
    if (!whole.reason.startsWith('not text')) yield this.#validLinesIn(bytes, encoding)
    throw new UsageError(`standard input: ${whole.reason}; use --file to send raw bytes`)
  }

  #validLinesIn(bytes: Uint8Array, encoding: TextEncoding): Line[] {
    const unit = unitBytesOf[encoding]
    let text = ''
    for (let start = 0, at = 0; at < bytes.length; at += unit) {
      if (!isLineBreak(bytes, at, encoding)) continue
      const line = decodeAs(bytes.subarray(start, at + unit), encoding)
      if (!line.ok) break
      text += line.value
      start = at + unit
    }
    return this.#linesIn(text)
  }

  #linesIn(value: string): Line[] {
    const text = this.#endedWithCr && value.startsWith('\n') ? value.slice(1) : value
    if (/\r[^\n]/.test(this.#endedWithCr ? `\r${value}` : value)) this.#onOtherLineEnd()
    this.#endedWithCr = value.endsWith('\r')
    const texts = text.split(/\r\n|\n|\r/)
    if (texts.at(-1) === '') texts.pop()
    return texts.map((each) => ({ text: trimTrailingSpaces(each), line: ++this.#line }))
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
  for (let at = first + unit * Math.floor((chunk.length - first) / unit) - unit; at >= first; at -= unit)
    if (isLineBreak(chunk, at, encoding)) return at + unit
  return 0
}

function isLineBreak(bytes: Uint8Array, at: number, encoding: TextEncoding): boolean {
  const unit = unitBytesOf[encoding]
  const code = encoding.endsWith('LE') ? bytes[at] : bytes[at + unit - 1]
  if (code !== 0x0a && code !== 0x0d) return false
  return bytes.subarray(at, at + unit).filter((byte) => byte === 0).length === unit - 1
}

const spaces = ' \u00a0'

/** Editors leave these unintentionally. Other whitespace is data: a trailing tab is an empty column of TSV. */
function trimTrailingSpaces(text: string): string {
  let end = text.length
  while (end > 0 && spaces.includes(text.charAt(end - 1))) end -= 1
  return text.slice(0, end)
}
