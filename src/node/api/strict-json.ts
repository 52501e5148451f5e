// A strict JSON parser for the original DISEQ's routes that matches serde: integers must be in plain form (120, not
// 120.0 or 1.2e2), duplicate fields are refused, unknown fields and trailing text are ignored, and a struct may be
// given as an array of its fields. `JSON.parse` cannot do this. It builds the value in one pass. Only unknown fields
// can nest, and their depth is bounded. They may hold millions of values, so they are skipped in steps.
import type { Steps } from '../../util/steps.ts'

/** A body's fields, in order. Each is a byte array or a u32. */
export type BodyShape = Readonly<Record<string, 'bytes' | 'u32'>>
export type BodyOf<S extends BodyShape> = {
  readonly [K in keyof S]: S[K] extends 'bytes' ? Uint8Array : number
}

export type JsonRead<T> =
  | { readonly ok: true; readonly value: T }
  /** `syntax`: not JSON (400). `shape`: valid JSON of the wrong shape (422). `size`: a byte array exceeded the limit,
   *  and parsing stopped there. `reason`: a one-sentence message. */
  | { readonly ok: false; readonly fault: Fault; readonly reason: string }

type Fault = 'syntax' | 'shape' | 'size'

/** serde_json's own recursion limit. */
const maxDepth = 128
const shortTextBytes = 12
const skippedPerStep = 1_024
const maxU32 = 0xffff_ffff
const utf8 = new TextDecoder('utf-8', { fatal: true })
/** Holds a short array until its length is known, which saves an allocation. */
const scratch = new Uint8Array(4_096)
const numberForm = /^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?$/

const quote = 0x22
const comma = 0x2c
const colon = 0x3a
const backslash = 0x5c
const openList = 0x5b
const closeList = 0x5d
const openObject = 0x7b
const closeObject = 0x7d
const zero = 0x30
const nine = 0x39

/** Parses a body that is an object of `shape`, or an array of its fields in order. Yields only if unknown fields hold many values.
 *  @param maxBytes maximum length of each byte array. */
export function* jsonBodySteps<S extends BodyShape>(
  body: Uint8Array,
  shape: S,
  maxBytes = body.length,
): Steps<JsonRead<BodyOf<S>>> {
  try {
    return { ok: true, value: yield* new StrictReader(body, maxBytes).struct(shape) }
  } catch (error) {
    return refusalOf(error)
  }
}

/** Reads a body that is an array of bytes. */
export function readJsonBytes(body: Uint8Array, maxBytes = body.length): JsonRead<Uint8Array> {
  try {
    return { ok: true, value: new StrictReader(body, maxBytes).byteArray('the body') }
  } catch (error) {
    return refusalOf(error)
  }
}

/** JSON schema of the bodies that `jsonBodySteps` accepts, for the OpenAPI document. `lengths`: the sizes of
 *  fixed-length byte fields. */
export function schemaOfShape(
  shape: BodyShape,
  lengths: Readonly<Record<string, number>> = {},
): Record<string, unknown> {
  const schemas = {
    bytes: { type: 'array', items: { type: 'integer', minimum: 0, maximum: 255 } },
    u32: { type: 'integer', format: 'int64', minimum: 0, maximum: maxU32 },
  }
  const fields = Object.entries(shape).map(([name, kind]) => {
    const length = lengths[name]
    return [
      name,
      length === undefined ? schemas[kind] : { ...schemas[kind], minItems: length, maxItems: length },
    ]
  })
  return { type: 'object', required: Object.keys(shape), properties: Object.fromEntries(fields) }
}

/** Thrown and caught in this file. */
class JsonFault extends Error {
  readonly fault: Fault
  constructor(fault: Fault, reason: string) {
    super(reason)
    this.fault = fault
  }
}

function refusalOf(error: unknown): JsonRead<never> {
  if (error instanceof JsonFault) return { ok: false, fault: error.fault, reason: error.message }
  throw error
}

class StrictReader {
  readonly #bytes: Uint8Array
  readonly #arrayMaxBytes: number
  #at = 0
  #skippedCount = 0

  constructor(bytes: Uint8Array, arrayMaxBytes: number) {
    this.#bytes = bytes
    this.#arrayMaxBytes = arrayMaxBytes
  }

  *struct<S extends BodyShape>(shape: S): Steps<BodyOf<S>> {
    const first = this.#peek()
    const fields = new Map<string, Uint8Array | number>()
    if (first === openObject) yield* this.#fieldsByName(shape, fields)
    else if (first === openList) this.#fieldsInOrder(shape, fields)
    else throw this.#otherThan('an object', 'the body')
    return Object.fromEntries(fields) as BodyOf<S>
  }

  byteArray(name: string): Uint8Array {
    if (this.#peek() !== openList) throw this.#otherThan('an array of bytes', name)
    this.#at += 1
    // A byte takes at least a digit and a comma.
    const countMax = Math.min(this.#arrayMaxBytes, (this.#bytes.length - this.#at + 1) >> 1)
    const bytes = countMax <= scratch.length ? scratch : new Uint8Array(countMax)
    let count = 0
    const itemName = () => `${name}[${count}]`
    while (this.#hasItem(closeList, count === 0)) {
      if (count === this.#arrayMaxBytes)
        throw new JsonFault('size', `The body is too large: ${name} has more than ${count} bytes.`)
      bytes[count] = this.#integer(255, itemName)
      count += 1
    }
    return bytes.slice(0, count)
  }

  *#fieldsByName(shape: BodyShape, fields: Map<string, Uint8Array | number>): Steps<void> {
    this.#at += 1
    for (let isFirst = true; this.#hasItem(closeObject, isFirst); isFirst = false) {
      const name = this.#fieldName()
      const kind = Object.hasOwn(shape, name) ? shape[name] : undefined
      if (kind === undefined) yield* this.#skipValue()
      else if (fields.has(name)) throw this.#shape(`duplicate field "${name}"`)
      else fields.set(name, this.#field(kind, name))
    }
    for (const name of Object.keys(shape)) {
      if (!fields.has(name)) throw this.#shape(`missing field "${name}"`)
    }
  }

  #fieldsInOrder(shape: BodyShape, fields: Map<string, Uint8Array | number>): void {
    this.#at += 1
    for (const [name, kind] of Object.entries(shape)) {
      if (!this.#hasItem(closeList, fields.size === 0)) throw this.#shape(`missing field "${name}"`)
      fields.set(name, this.#field(kind, name))
    }
    if (this.#hasItem(closeList, false))
      throw this.#syntax('the array has more entries than there are fields')
  }

  #field(kind: 'bytes' | 'u32', name: string): Uint8Array | number {
    return kind === 'bytes' ? this.byteArray(name) : this.#integer(maxU32, () => name)
  }

  /** Reads an unsigned integer in plain form. `name` is called only for an error. */
  #integer(max: number, name: () => string): number {
    const bytes = this.#bytes
    const first = this.#peek()
    if (!isDigit(first)) throw this.#otherThan(`an integer from 0 to ${max}`, name())
    const start = this.#at
    let at = start
    let value = 0
    for (let digit = bytes[at]; isDigit(digit); digit = bytes[++at]) value = value * 10 + (digit - zero)
    const next = bytes[at]
    const isPlain = next !== 0x2e && next !== 0x65 && next !== 0x45 && (first !== zero || at === start + 1)
    if (!isPlain || value > max) throw this.#otherThan(`an integer from 0 to ${max}`, name())
    this.#at = at
    return value
  }

  /** Whether an array or object has another item. Consumes the preceding comma or the closing bracket. */
  #hasItem(close: number, isFirst: boolean): boolean {
    const next = this.#peek()
    if (next === close) {
      this.#at += 1
      return false
    }
    if (isFirst) return true
    if (next !== comma) throw this.#syntax('expected a comma or the end of the list')
    this.#at += 1
    if (this.#peek() === close) throw this.#syntax('trailing comma')
    return true
  }

  #fieldName(): string {
    if (this.#peek() !== quote) throw this.#syntax('expected a field name')
    const name = this.#string()
    if (this.#peek() !== colon) throw this.#syntax('expected a colon')
    this.#at += 1
    return name
  }

  #string(): string {
    const start = this.#at
    const hasEscapes = this.#skipString()
    const plain = hasEscapes ? undefined : this.#shortAscii(start + 1, this.#at - 1)
    if (plain !== undefined) return plain
    try {
      const text = utf8.decode(this.#bytes.subarray(start, this.#at))
      return hasEscapes ? (JSON.parse(text) as string) : text.slice(1, -1)
    } catch {
      // A bad escape or invalid UTF-8 means that the text is not JSON.
      this.#at = start
      throw this.#syntax('malformed string')
    }
  }

  /** Reads up to and including the closing quote. Returns whether there were escapes. */
  #skipString(): boolean {
    let hasEscapes = false
    for (this.#at += 1; this.#at < this.#bytes.length; this.#at += 1) {
      const byte = this.#bytes[this.#at] ?? 0
      if (byte === quote) {
        this.#at += 1
        return hasEscapes
      }
      if (byte < 0x20) throw this.#syntax('control character in a string')
      if (byte !== backslash) continue
      hasEscapes = true
      this.#at += 1
    }
    throw this.#syntax('unterminated string')
  }

  /** Skips the value of an unknown field without recursion. */
  *#skipValue(): Steps<void> {
    const open: number[] = []
    do {
      this.#skippedCount += 1
      if (this.#skippedCount % skippedPerStep === 0) yield
      const first = this.#peek()
      if (first === openList || first === openObject) {
        if (open.length === maxDepth) throw this.#syntax(`values are nested more than ${maxDepth} deep`)
        open.push(first === openList ? closeList : closeObject)
        this.#at += 1
        if (this.#entersItem(open, true)) continue
      } else this.#skipScalar(first)
      while (open.length > 0 && !this.#entersItem(open, false));
    } while (open.length > 0)
  }

  /** Advances to the next item of the innermost open array or object. At its end, closes it and returns false. */
  #entersItem(open: number[], isFirst: boolean): boolean {
    const close = open.at(-1) ?? closeList
    if (!this.#hasItem(close, isFirst)) {
      open.pop()
      return false
    }
    if (close === closeObject) this.#fieldName()
    return true
  }

  #skipScalar(first: number | undefined): void {
    if (first === quote) {
      this.#string()
      return
    }
    const word = this.#word()
    if (word !== 'null' && word !== 'true' && word !== 'false' && !numberForm.test(word)) {
      throw this.#syntax('expected a JSON value')
    }
    this.#at += word.length
  }

  /** Text up to the next whitespace, bracket, comma or colon. */
  #word(): string {
    let end = this.#at
    while (end < this.#bytes.length && isWordByte(this.#bytes[end] ?? 0)) end += 1
    return (
      this.#shortAscii(this.#at, end) ?? Buffer.from(this.#bytes.subarray(this.#at, end)).toString('latin1')
    )
  }

  /** Fast path for short ASCII; undefined for other text. An unknown field may hold millions of short values, and a
   *  decoder is ten times slower for each. */
  #shortAscii(start: number, end: number): string | undefined {
    if (end - start > shortTextBytes) return undefined
    let text = ''
    for (let at = start; at < end; at += 1) {
      const byte = this.#bytes[at] ?? 0
      if (byte >= 0x80) return undefined
      text += String.fromCharCode(byte)
    }
    return text
  }

  /** Error for an unexpected value: `shape` if it is valid JSON, otherwise `syntax`. */
  #otherThan(wanted: string, name: string): JsonFault {
    const first = this.#peek()
    const start = this.#at
    if (first !== openList && first !== openObject) this.#skipScalar(first)
    this.#at = start
    return this.#shape(`${name} must be ${wanted}`)
  }

  /** Returns the next non-whitespace byte. Reaching the end of the body is a syntax error. */
  #peek(): number {
    for (; this.#at < this.#bytes.length; this.#at += 1) {
      const byte = this.#bytes[this.#at] ?? 0
      if (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) return byte
    }
    throw this.#syntax('unexpected end of input')
  }

  #syntax(what: string): JsonFault {
    return new JsonFault('syntax', `The body is not valid JSON: ${what}, at byte ${this.#at}.`)
  }

  #shape(what: string): JsonFault {
    return new JsonFault(
      'shape',
      `The body does not match this route's schema: ${what}, at byte ${this.#at}.`,
    )
  }
}

function isDigit(byte: number | undefined): byte is number {
  return byte !== undefined && byte >= zero && byte <= nine
}

function isWordByte(byte: number): boolean {
  if (byte <= 0x20 || byte === comma || byte === colon || byte === quote) return false
  return byte !== openList && byte !== closeList && byte !== openObject && byte !== closeObject
}
