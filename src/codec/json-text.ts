// Reads JSON text that has only one meaning. `JSON.parse` silently accepts a duplicate field and rounds
// 1.00000000000000001 to 1, so two readers of one file could read two things.
import type { Decoded } from './reader.ts'

/** Most characters of one number; no useful number is longer. */
const maxNumberLength = 100

/** Reads the value of a JSON text. Escapes, blanks, the order of fields, 1e3 for 1000 and a byte order mark change
 *  nothing. Refuses duplicate fields, and numbers that a double does not hold exactly. Takes time and memory in
 *  proportion to the text, and never throws. */
export function parseStrictJson(text: string | Uint8Array): Decoded<unknown> {
  try {
    // Programs may pass the bytes of a file.
    const json = (typeof text === 'string' ? text : new TextDecoder().decode(text)).replace(/^\ufeff/, '')
    const value: unknown = JSON.parse(json)
    // A duplicate field has two colons in the text, but one in the value that was read.
    if (colonsIn(json) !== colonsIn(JSON.stringify(value))) throw new Error('duplicate field')
    return { ok: true, value }
  } catch (error) {
    // The text is not JSON, or nested deeper than the stack allows.
    return { ok: false, reason: `invalid JSON: ${(error as Error).message}` }
  }
}

/** Number of colons between the tokens of a valid JSON text. Compares single characters, because a regular expression
 *  runs out of stack on a long string. @throws if `JSON.parse` does not represent a number exactly. */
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
      // The shortest number that is rounded to an integer is 1e-324.
      if (at - start >= 5) demandExact(json.slice(start, at + 1))
    }
  }
  return count
}

function demandExact(number: string): void {
  if (number.length > maxNumberLength || digitsOf(number) !== digitsOf(`${+number}`))
    throw new Error('a number has too much precision')
}

/** The significant digits: 12 for -0.0120e5. */
function digitsOf(number: string): string {
  return number.replace(/^[-0.]+|\.|[0.]*(e.*)?$/gi, '')
}
