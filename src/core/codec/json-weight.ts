// Estimates the cost of parsing JSON before parsing it. A 10 MB body blocks the main thread for 80 ms if it is full of
// messages, and for over a second if it is full of brackets.

const quote = 0x22
const backslash = 0x5c
const comma = 0x2c
const openList = 0x5b
const closeList = 0x5d
const openObject = 0x7b
const closeObject = 0x7d

/** Maximum nesting depth of arrays and objects. No request needs a third of it. */
const maxDepth = 32
/** Bytes of a string that are read one by one before each search. */
const scannedBytes = 32

export interface JsonWeight {
  /** Arrays, objects and separating commas counted before the scan stopped. */
  readonly parts: number
  /** Why the text must not be parsed. */
  readonly excess?: string
}

/** Counts a text's structural parts, stopping as soon as a limit is exceeded so that refusal is cheap. Does not
 *  validate the JSON.
 *  @param maxParts maximum total of arrays, objects and commas. */
export function weighJson(text: Uint8Array, maxParts: number): JsonWeight {
  let [depth, parts] = [0, 0]
  for (let at = 0; at < text.length; at += 1) {
    const byte = text[at]
    if (byte === quote) {
      at = endOfString(text, at)
      continue
    }
    if (byte === closeList || byte === closeObject) depth -= 1
    if (byte !== openList && byte !== openObject && byte !== comma) continue
    parts += 1
    if (byte !== comma) depth += 1
    if (depth > maxDepth) return { parts, excess: `it is nested more than ${maxDepth} deep` }
    if (parts > maxParts) return { parts, excess: `it has more than ${maxParts} lists, items and fields` }
  }
  return { parts }
}

/** Index of the closing quote. Strings make up most of a body, and `indexOf` skips them ten times faster. But a call
 *  costs as much as 30 bytes, so a text that is full of quotes must not cause one for each. */
function endOfString(text: Uint8Array, start: number): number {
  for (let at = start + 1; at < text.length;) {
    for (const stop = at + scannedBytes; at < stop; at += text[at] === backslash ? 2 : 1)
      if (text[at] === quote) return at
    const end = text.indexOf(quote, at)
    if (end === -1) break
    let before = end - 1
    while (text[before] === backslash) before -= 1
    if ((end - before) % 2 === 1) return end
    at = end + 1
  }
  return text.length
}
