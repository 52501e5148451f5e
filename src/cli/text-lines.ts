// Reads standard input or a file line by line, as it arrives.
import { decodeText, encodingOf, firstBadLine, notTextReason } from '../state/home/text.ts'
import { UsageError } from './errors.ts'

export interface Line {
  readonly text: string
  /** One-based. */
  readonly line: number
}

/** Longer than any message in hex. Bounds the memory used by input without line breaks. */
export const lineBytesMax = 16 * 1024 * 1024

const stdin = 'standard input'

/** Yields a stream's text in pieces that end with a line feed, or with the stream. It drops a byte order mark at the
 *  start of any line, because `cat` leaves one for each file that it joins.
 *  @param source names the stream in errors.
 *  @throws UsageError for a line that is not text, or longer than `lineBytesMax`, after yielding all lines before it. */
export async function* textOf(input: AsyncIterable<Uint8Array>, source = stdin): AsyncGenerator<Line> {
  let line = 1
  function* decode(bytes: Uint8Array): Generator<Line> {
    const decoded = decodeText(bytes, 'UTF-8')
    if (!decoded.ok) {
      yield* decode(bytes.subarray(0, firstBadLine(bytes).offset))
      throw new UsageError(`${source}: ${notTextReason('UTF-8', line)}`)
    }
    if (decoded.value !== '') yield { text: decoded.value.replaceAll('\n\ufeff', '\n'), line }
    for (let at = bytes.indexOf(0x0a); at >= 0; at = bytes.indexOf(0x0a, at + 1)) line += 1
  }
  let parts: Uint8Array[] = []
  let sizeBytes = 0
  for await (const chunk of asUtf8(input, source)) {
    const end = chunk.lastIndexOf(0x0a) + 1
    if (end > 0) {
      yield* decode(Buffer.concat([...parts, chunk.subarray(0, end)]))
      parts = []
      sizeBytes = 0
    }
    parts.push(chunk.subarray(end))
    sizeBytes += chunk.length - end
    if (sizeBytes > lineBytesMax)
      throw new UsageError(`${source}, line ${line}: longer than ${lineBytesMax} bytes`)
  }
  yield* decode(Buffer.concat(parts))
}

/** Yields a stream's lines in groups as they arrive, so that slow input is not delayed. A line ends with LF or CRLF,
 *  which is optional on the last line. All else is data. @throws as `textOf` */
export async function* linesOf(input: AsyncIterable<Uint8Array>, source = stdin): AsyncGenerator<Line[]> {
  for await (const { text, line } of textOf(input, source)) {
    const texts = text.split(/\r?\n/)
    if (text.endsWith('\n')) texts.pop()
    // Text whose lines end with CR would otherwise be taken for one long line.
    else if (text.includes('\r'))
      throw new UsageError(
        `${source}, line ${line}: has a carriage return but no line feed; end each line with LF or CRLF`,
      )
    yield texts.map((each, at) => ({ text: each, line: line + at }))
  }
}

/** `linesOf` for input in which each line is a message. An empty line may be an empty message or mere spacing, so it is
 *  refused, unless only empty lines follow it. */
export async function* messageLinesOf(
  input: AsyncIterable<Uint8Array>,
  source = stdin,
): AsyncGenerator<Line[]> {
  let firstEmpty = Infinity
  for await (const lines of linesOf(input, source)) {
    firstEmpty = Math.min(firstEmpty, lines.find(({ text }) => text === '')?.line ?? Infinity)
    yield lines.filter(({ line }) => line < firstEmpty)
    if (lines.some(({ text, line }) => line > firstEmpty && text !== ''))
      throw new UsageError(
        `${source}, line ${firstEmpty}: the line is empty; remove empty lines, for example with "grep ."`,
      )
  }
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

/** Converts a stream that starts with the byte order mark of UTF-16, and passes any other through. */
async function* asUtf8(input: AsyncIterable<Uint8Array>, source: string): AsyncGenerator<Uint8Array> {
  let start: Uint8Array = new Uint8Array()
  let convert: ((chunk?: Uint8Array) => Uint8Array) | undefined
  for await (const chunk of input) {
    if (convert !== undefined) yield convert(chunk)
    else {
      start = Buffer.concat([start, chunk])
      // A single line feed, as typed at a prompt, must not wait for a second byte.
      if (start.length < 2 && start[0] !== 0x0a) continue
      convert = converterOf(encodingOf(start), source)
      yield convert(start)
    }
  }
  yield convert?.() ?? start
}

/** The result takes each chunk, and then nothing for the end of the stream. */
function converterOf(
  encoding: ReturnType<typeof encodingOf>,
  source: string,
): (chunk?: Uint8Array) => Uint8Array {
  if (encoding === 'UTF-8') return (chunk = new Uint8Array()) => chunk
  const decoder = new TextDecoder(encoding, { fatal: true })
  return (chunk) => {
    try {
      return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }))
    } catch {
      throw new UsageError(`${source}: ${notTextReason(encoding, 1)}`)
    }
  }
}
