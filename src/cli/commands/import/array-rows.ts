// Reads the elements of a JSON array as a stream. Each keeps its text, because parsing and writing it again would round
// large numbers.
import Tokenizer from '@streamparser/json/tokenizer.js'
import TokenType from '@streamparser/json/utils/types/tokenType.js'
import { UsageError } from '../../errors.ts'
import { lineBytesMax } from '../../text-lines.ts'
import type { FileText } from './file-text.ts'
import type { Row } from './row.ts'

const byteOrderMark = Buffer.from('\ufeff')

/** @throws UsageError that names the line. */
export async function* arrayRowsOf(text: FileText): AsyncGenerator<Row> {
  const splitter = new ArraySplitter(text.path)
  for await (const bytes of text) yield* splitter.write(bytes)
  splitter.end()
}

/** The tokenizer finds the array's own commas and brackets, and `JSON.parse` checks the text between them. */
class ArraySplitter {
  readonly #path: string
  readonly #tokenizer = new Tokenizer()
  readonly #rows: Row[] = []
  #stage: 'before' | 'first' | 'later' | 'after' = 'before'
  #depth = 0
  /** The bytes after the last separator, with the offset and the line at which they start. */
  #rest: Buffer = Buffer.alloc(0)
  #offset = 0
  #line = 1

  constructor(path: string) {
    this.#path = path
    this.#tokenizer.onToken = ({ token, offset }) => this.#onToken(token, offset)
    this.#tokenizer.onError = (error) => {
      if (error instanceof UsageError) throw error
      throw this.#refusal(
        this.#depth === 0 ? this.#notAnArray() : `the element is not valid JSON (${error.message})`,
      )
    }
  }

  /** Returns the elements that end in these bytes. */
  write(piece: Uint8Array): Row[] {
    const isMarked = this.#offset + this.#rest.length === 0 && byteOrderMark.equals(piece.subarray(0, 3))
    const bytes = piece.subarray(isMarked ? 3 : 0)
    this.#rest = Buffer.concat([this.#rest, bytes])
    this.#tokenizer.write(bytes)
    if (this.#rest.length > lineBytesMax)
      throw this.#refusal(`the element is longer than ${lineBytesMax} bytes`)
    return this.#rows.splice(0)
  }

  end(): void {
    if (this.#depth > 0)
      throw this.#refusal('the file ends before the array is closed; wait until it is complete')
    this.#tokenizer.end()
  }

  #onToken(token: TokenType, offset: number): void {
    const isOutside = this.#depth === 0
    if (isOutside && (this.#stage !== 'before' || token !== TokenType.LEFT_BRACKET))
      throw this.#refusal(this.#notAnArray())
    if (token === TokenType.LEFT_BRACKET || token === TokenType.LEFT_BRACE) this.#depth += 1
    if (token === TokenType.RIGHT_BRACKET || (token === TokenType.RIGHT_BRACE && this.#depth > 1))
      this.#depth -= 1
    const isLast = this.#depth === 0
    if (!isOutside && !isLast && !(this.#depth === 1 && token === TokenType.COMMA)) return
    const before = this.#rest.toString('utf8', 0, offset - this.#offset)
    const isEmptyArray = isLast && this.#stage === 'first' && before.trim() === ''
    if (!isOutside && !isEmptyArray) this.#rows.push(this.#elementOf(before))
    this.#line += lineEndsIn(before)
    this.#rest = this.#rest.subarray(offset + 1 - this.#offset)
    this.#offset = offset + 1
    this.#stage = isOutside ? 'first' : isLast ? 'after' : 'later'
  }

  #elementOf(text: string): Row {
    if (text.trim() === '') throw this.#refusal('an element is missing; delete the extra comma')
    try {
      JSON.parse(text)
    } catch (error) {
      throw this.#refusal(`the element is not valid JSON (${(error as Error).message})`)
    }
    return { text: onOneLine(text.trim()), line: this.#lineOf(text) }
  }

  /** JSON Lines would make one message of a whole array, so it is not proposed for an object around one. */
  #notAnArray(): string {
    const text = this.#rest.toString().trim()
    const isWrapper =
      this.#stage === 'before' && text.startsWith('{') && text.includes('[') && !text.includes('\n{')
    const joined = this.#stage === 'after' ? 'import joined arrays from separate files, or ' : ''
    return isWrapper
      ? 'expected one JSON array of rows, but found an object; delete the text around the array that holds the rows'
      : `expected one JSON array of rows; ${joined}pass --format jsonl if each line is one row`
  }

  /** The line of the first character that is not whitespace. */
  #lineOf(text: string): number {
    return this.#line + lineEndsIn(text.slice(0, text.length - text.trimStart().length))
  }

  #refusal(problem: string): UsageError {
    return new UsageError(`${this.#path}, line ${this.#lineOf(this.#rest.toString())}: ${problem}`)
  }
}

const lineEndsIn = (text: string) => text.match(/\r\n|\n|\r/g)?.length ?? 0

/** Indentation belongs to the file, so an element that spans lines becomes the message that a compact file would give. */
function onOneLine(json: string): string {
  return lineEndsIn(json) === 0 ? json : json.replace(/("[^"\\]*(?:\\.[^"\\]*)*")|\s+/gs, '$1')
}
