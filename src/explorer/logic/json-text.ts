// Pretty-prints JSON without changing any value. Parsing and serializing it again would round large numbers and drop
// duplicate keys.
import { isJson } from '../../util/json.ts'

/** Matches strings, empty containers, punctuation and literals. */
const tokens = /"(?:[^"\\]|\\.)*"|\[\s*\]|\{\s*\}|[[\]{},:]|[^\s[\]{},:"]+/g
/** Bounds the indentation: 16 KB of nested brackets would expand to 130 MB. */
const depthMax = 50

/** Undefined if the text is not a JSON object or array, or is nested too deeply. */
export function formatJson(text: string): string | undefined {
  if (!/^\s*[[{]/.test(text) || !isJson(text)) return undefined
  let formatted = ''
  let depth = 0
  const newLine = () => `\n${'  '.repeat(depth)}`
  for (const token of text.match(tokens) ?? []) {
    if (token === '[' || token === '{') {
      depth += 1
      if (depth > depthMax) return undefined
      formatted += token + newLine()
    } else if (token === ']' || token === '}') {
      depth -= 1
      formatted += newLine() + token
    } else if (token === ',') formatted += token + newLine()
    else if (token === ':') formatted += ': '
    else formatted += /^[[{]/.test(token) ? token.replaceAll(/\s/g, '') : token
  }
  return formatted
}
