/** Whether `JSON.parse` accepts the text. */
export function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

/** Length of the shortest machine-generated value, a peer id. Longer ones are keys, signatures and encoded bytes. */
const machineValueLength = 40

/** Extracts the JSON from an email or chat message. Returns the text unchanged if it is already JSON or contains
 *  none. A reply that also quotes JSON counts with its own lines. */
export function originalJson(text: string): string {
  if (isJson(text)) return text
  return jsonIn(text) ?? jsonIn(text.replace(/^>.*$/gm, '')) ?? text
}

function jsonIn(text: string): string | undefined {
  const unquoted = text.replace(/^(?:[>|] ?)+/gm, '')
  const object = unquoted.slice(unquoted.indexOf('{'), unquoted.lastIndexOf('}') + 1)
  const straight = object.includes('"') ? object : object.replace(/[“”„]/g, '"')
  const found = straight.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[^"]+/gs, (part) =>
    part.startsWith('"') ? unwrapped(part) : part.replace(/[\p{Zs}\u200b\ufeff]/gu, ' '),
  )
  return isJson(found) ? found : undefined
}

/** Removes line breaks that an email client inserted into a string. Names are wrapped at spaces, keys anywhere. */
function unwrapped(string: string): string {
  if (!string.includes('\n')) return string
  const joined = string.replace(/\s*\n\s*/g, '')
  return joined.length > machineValueLength && !/\s/.test(joined) ? joined : string.replace(/\s*\n\s*/g, ' ')
}
