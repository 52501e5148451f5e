// Reads a message's JSON. test/vectors/message-json.json holds python/diseq/_json.py to the same values and refusals.

/** A result of `readJson`. */
export type Json = null | boolean | number | string | Json[] | { [key: string]: Json }

const depthMax = 64
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Parses JSON to the same value as Python's `read_json`, and never throws. The result is null for invalid JSON or UTF-8,
 *  more than 64 levels, a number beyond ±(2⁵³ − 1), and a string with NUL or an unpaired surrogate. */
export function readJson(data: Uint8Array | string): Json {
  try {
    const text = typeof data === 'string' ? data : decoder.decode(data)
    return text.isWellFormed() && !isTooDeep(text) ? portable(JSON.parse(text)) : null
  } catch {
    return null
  }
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
  if (typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER) throw new RangeError('number')
  if (typeof value === 'string' && (value.includes('\0') || !value.isWellFormed()))
    throw new RangeError('string')
  if (Array.isArray(value)) return value.map(portable)
  if (typeof value === 'object' && value !== null)
    for (const key of Object.keys(value)) {
      portable(key)
      value[key] = portable(value[key] as Json)
    }
  return value === 0 ? 0 : value
}
