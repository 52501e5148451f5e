// Strict JSON parsing that refuses ambiguous input. `JSON.parse` silently accepts duplicate fields and rounds
// 1.00000000000000001 to 1, so two parsers could disagree about the same file.
import type { Decoded } from './reader.ts'

/** Maximum length of a number literal; no useful number is longer. */
const maxNumberLength = 100

/** Parses JSON. Escapes, whitespace, field order, notation (1e3 for 1000) and a byte order mark do not affect the
 *  result. Refuses duplicate fields and numbers that a double cannot represent exactly. Runs in linear time and memory,
 *  and never throws. */
export function parseStrictJson(text: string | Uint8Array): Decoded<unknown> {
  try {
    // Callers may pass a file's raw bytes.
    const json = (typeof text === 'string' ? text : new TextDecoder().decode(text)).replace(/^\ufeff/, '')
    const value: unknown = JSON.parse(json)
    // A duplicate field contributes two colons to the input, but only one to the re-serialized value.
    if (colonsIn(json) !== colonsIn(JSON.stringify(value))) throw new Error('duplicate field')
    return { ok: true, value }
  } catch (error) {
    // The text is not JSON, or nested deeper than the stack allows.
    return { ok: false, reason: `invalid JSON: ${(error as Error).message}` }
  }
}

/** Counts the colons outside strings in valid JSON. Scans character by character, because a regular expression
 *  overflows the stack on a long string. @throws if `JSON.parse` cannot represent a number exactly. */
function colonsIn(json: string): number {
  let count = 0
  for (let at = 0; at < json.length; at += 1) {
    const character = json[at] ?? ''
    if (character === ':') count += 1
    else if (character === '"') {
      while (json[++at] !== '"') if (json[at] === '\\') at += 1
    } else if (character >= '-' && character < ':') {
      const start = at
      while ('+-.0123456789Ee'.includes(json[at + 1] ?? ' ')) at += 1
      // Short numbers need no check: the shortest one that parsing rounds to an integer is 1e-324, with six characters.
      if (at - start >= 5) requireExact(json.slice(start, at + 1))
    }
  }
  return count
}

function requireExact(number: string): void {
  if (number.length > maxNumberLength || digitsOf(number) !== digitsOf(`${+number}`))
    throw new Error('a number has too much precision')
}

/** The significant digits: 12 for -0.0120e5. */
function digitsOf(number: string): string {
  return number.replace(/^[-0.]+|\.|[0.]*(e.*)?$/gi, '')
}
