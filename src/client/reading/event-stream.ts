// A Server-Sent Events parser that follows the HTML standard. Only LF, CR or CRLF ends a line, regardless of the
// line's content or of chunk boundaries.
import { isFragmented } from '../../util/byte-collector.ts'

/** Fields of one event; absent ones are undefined. */
export interface ServerEvent {
  readonly id?: string
  readonly name?: string
  readonly data?: string
  readonly retryMs?: number
}

/** What a line costs besides its characters, so that many short ones cannot exceed the limit's memory. */
const lineOverhead = 32

export class EventReader {
  readonly #maxLength: number
  readonly #onTooLong: () => Error
  /** Decodes UTF-8 and strips a byte order mark. */
  readonly #decoder = new TextDecoder()
  /** Fragments of the incomplete line, and their length. */
  #parts: string[] = []
  #partsLength = 0
  /** Lines of the incomplete event. */
  #lines: string[] = []
  #length = 0
  /** The last chunk ended with CR, so an LF at the start of the next one is part of the same line break. */
  #isAfterReturn = false

  /** @param maxLength maximum characters per event. Beyond that, `after` throws the error from `onTooLong`. */
  constructor(maxLength: number, onTooLong: () => Error) {
    this.#maxLength = maxLength
    this.#onTooLong = onTooLong
  }

  /** Consumes a chunk and returns the events that it completes. An event cut off by the end of the stream is
   *  discarded. */
  after(chunk: Uint8Array): ServerEvent[] {
    let text = this.#decoder.decode(chunk, { stream: true })
    if (text === '') return []
    if (this.#isAfterReturn && text.startsWith('\n')) text = text.slice(1)
    this.#isAfterReturn = text.endsWith('\r')
    const events: ServerEvent[] = []
    const lines = text.split(/\r\n|\r|\n/)
    for (const [at, piece] of lines.entries()) {
      this.#length += piece.length
      if (this.#length > this.#maxLength) throw this.#onTooLong()
      this.#addPart(piece)
      if (at === lines.length - 1) break
      const line = this.#parts.join('')
      this.#parts = []
      this.#partsLength = 0
      if (line !== '') {
        this.#lines.push(line)
        this.#length += lineOverhead
        continue
      }
      if (this.#lines.length > 0) events.push(eventOf(this.#lines))
      this.#lines = []
      this.#length = 0
    }
    return events
  }

  #addPart(piece: string): void {
    this.#parts.push(piece)
    this.#partsLength += piece.length
    if (isFragmented(this.#parts.length, this.#partsLength)) this.#parts = [this.#parts.join('')]
  }
}

function eventOf(lines: readonly string[]): ServerEvent {
  const event: { id?: string; name?: string; retryMs?: number } = {}
  const data: string[] = []
  for (const line of lines) {
    const colon = line.indexOf(':')
    const field = colon < 0 ? line : line.slice(0, colon)
    const value = colon < 0 ? '' : line.slice(line[colon + 1] === ' ' ? colon + 2 : colon + 1)
    if (field === 'data') data.push(value)
    else if (field === 'event') event.name = value
    else if (field === 'id' && !value.includes('\0')) event.id = value
    else if (field === 'retry' && /^\d+$/.test(value)) event.retryMs = Number(value)
  }
  return data.length === 0 ? event : { ...event, data: data.join('\n') }
}
