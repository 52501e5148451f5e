// Reads a message's JSON. test/vectors/message-json.json holds python/diseq/_json/read.py to the same values and refusals.

/** A result of `readJson`. */
export type Json = null | boolean | number | string | Json[] | { [key: string]: Json }

const depthMax = 64
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Parses JSON to the same value as Python's `read_json`, and never throws. The result is null for invalid JSON or UTF-8,
 *  more than 64 levels, a number beyond ±(2⁵³ − 1), and a string with NUL or an unpaired surrogate. */
export function readJson(data: Uint8Array | string): Json {
  try {
    return parse(data)
  } catch {
    return null
  }
}

/** Why `readJson` refuses the data, in the same words as Python; undefined if it does not. */
export function jsonErrorOf(data: Uint8Array): string | undefined {
  try {
    parse(data)
    return undefined
  } catch (error) {
    return error instanceof RangeError ? error.message : 'it is not JSON in UTF-8'
  }
}

/** @throws RangeError for JSON that is not portable; another error for anything that is not JSON. */
function parse(data: Uint8Array | string): Json {
  const text = typeof data === 'string' ? data : decoder.decode(data)
  if (!text.isWellFormed()) throw new SyntaxError('unpaired surrogate')
  if (isTooDeep(text)) throw new RangeError(`it is nested more than ${depthMax} levels deep`)
  return portable(JSON.parse(text))
}

/** Judges the text, because each parser has its own limit, which even the discarded value of a duplicate key can reach. */
function isTooDeep(text: string): boolean {
  let depth = 0
  let isInString = false
  for (let at = 0; at < text.length && depth <= depthMax; at++) {
    const character = text[at]
    if (character === '\\') at++
    else if (character === '"') isInString = !isInString
    else if (!isInString && (character === '[' || character === '{')) depth++
    else if (!isInString && (character === ']' || character === '}')) depth--
  }
  return depth > depthMax
}

/** Turns -0 into 0. @throws RangeError for a value that some language or SQLite driver would change. */
function portable(value: Json): Json {
  if (typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER)
    throw new RangeError(
      'it has a number beyond ±(2^53 - 1); send that as a string, or parse the text yourself',
    )
  if (typeof value === 'string' && (value.includes('\0') || !value.isWellFormed()))
    throw new RangeError('it has a string with NUL or an unpaired surrogate')
  if (Array.isArray(value)) return value.map(portable)
  if (typeof value === 'object' && value !== null)
    for (const key of Object.keys(value)) {
      portable(key)
      value[key] = portable(value[key] as Json)
    }
  return value === 0 ? 0 : value
}
