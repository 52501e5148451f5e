// Serializes large replies in short steps, into memory outside the JavaScript heap.
import { createHash } from 'node:crypto'
import { type Pace, paced, type Steps } from '../../util/steps.ts'

/** Characters per step. */
const pieceLength = 32 * 1024
const numbersPerPiece = 4_096

/** A list item that is already serialized. */
export class JsonText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** The text of `JSON.stringify`, in pieces. An iterator is written as an array, so its items can be made on demand. */
export function* jsonPieces(value: unknown): Generator<string, void> {
  if (isFlat(value)) yield JSON.stringify(value)
  else if (Array.isArray(value) && typeof value[0] === 'number' && typeof value.at(-1) === 'number')
    yield* numberPieces(value)
  else if (isList(value)) yield* listPieces(value)
  else {
    let separator = '{'
    for (const [name, field] of Object.entries(value as object)) {
      if (field === undefined) continue
      yield `${separator}${JSON.stringify(name)}:`
      yield* jsonPieces(field)
      separator = ','
    }
    yield '}'
  }
}

function* listPieces(items: Iterable<unknown>): Generator<string, void> {
  let [text, separator] = ['[', '']
  for (const item of items) {
    text += separator
    separator = ','
    if (item instanceof JsonText || isFlat(item)) {
      text += item instanceof JsonText ? item.text : (JSON.stringify(item) ?? 'null')
      if (text.length < pieceLength) continue
      yield text
    } else {
      yield text
      yield* jsonPieces(item)
    }
    text = ''
  }
  yield `${text}]`
}

function* numberPieces(numbers: readonly unknown[]): Generator<string, void> {
  for (let at = 0; at < numbers.length; at += numbersPerPiece)
    yield (at === 0 ? '[' : ',') + JSON.stringify(numbers.slice(at, at + numbersPerPiece)).slice(1, -1)
  yield ']'
}

function isList(value: unknown): value is Iterable<unknown> {
  return Array.isArray(value) || (Symbol.iterator in Object(value) && 'next' in Object(value))
}

/** Like `items.map`, but converts each item only when it is written. */
export function* onDemand<T, R>(
  items: readonly T[],
  convert: (item: T, index: number) => R,
): Generator<R, void> {
  let index = 0
  for (const item of items) yield convert(item, index++)
}

/** Whether a value has no parts that could be long lists. */
function isFlat(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || 'toJSON' in value) return true
  if (Symbol.iterator in value && isList(value)) return false
  for (const name in value) {
    const field = (value as Record<string, unknown>)[name]
    if (typeof field === 'object' && field !== null) return false
  }
  return true
}

/** Joins pieces of text, as UTF-8, and pieces that are already bytes. */
export function bytesOf(pieces: Iterable<string | Uint8Array>, pace: Pace): Promise<Buffer> {
  return paced(joined(pieces), pace)
}

export function jsonBytes(value: unknown, pace: Pace): Promise<Buffer> {
  return bytesOf(jsonPieces(value), pace)
}

function* joined(pieces: Iterable<string | Uint8Array>): Steps<Buffer> {
  const chunks: Uint8Array[] = []
  let text = ''
  for (const piece of pieces) {
    const isText = typeof piece === 'string'
    if (isText) text += piece
    if (isText && text.length < pieceLength) continue
    chunks.push(Buffer.from(text))
    if (!isText) chunks.push(piece)
    text = ''
    yield
  }
  if (chunks.length === 0) return Buffer.from(text)
  chunks.push(Buffer.from(text))
  const whole = Buffer.allocUnsafe(chunks.reduce((sum, { length }) => sum + length, 0))
  let end = 0
  for (const part of chunks.flatMap((chunk) => partsOf(chunk))) {
    whole.set(part, end)
    end += part.length
    yield
  }
  return whole
}

/** Views of consecutive parts that are small enough to copy, hash or compress in one step. */
export function partsOf(bytes: Uint8Array): Uint8Array[] {
  const partBytes = 128 * 1024
  return Array.from({ length: Math.ceil(bytes.length / partBytes) }, (_, at) =>
    bytes.subarray(at * partBytes, (at + 1) * partBytes),
  )
}

/** SHA-256 in hex. */
export async function digestOf(bytes: Uint8Array, pace: Pace): Promise<string> {
  const hash = createHash('sha256')
  for (const part of partsOf(bytes)) {
    if (pace.isDue()) await pace.pause()
    hash.update(part)
  }
  return hash.digest('hex')
}
