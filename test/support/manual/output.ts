// Compares what a page of the manual shows with what its commands printed. Values that differ from run to run, such as
// hashes, times and heights, match any other.
import { withoutSlowness } from '../slowness.ts'

/** Each has to match the text that stands in the page too. */
const varying = [
  // The status of a network that was busy a moment ago, or is quiet
  '(?:Finality .+? \\w+\\.|Finalizing blocks\\.|Idle\\. Last block .+? ago\\.)(?= )',
  // "e066…c6 1 0": the place of a message
  '(?<=[0-9a-f]{64} )\\d+ \\d+',
  '\\b[0-9a-fA-F]{12,}(?:…|\\b)',
  '\\b12D3KooW\\w*…?',
  '\\b\\d+\\.\\d+\\.\\d+\\.\\d+\\b',
  '\\b\\d{4}-\\d\\d-\\d\\d\\b',
  '\\b\\d\\d:\\d\\d:\\d\\d(?:\\.\\d+)?',
  '\\b\\d+(?:\\.\\d+)? ?(?:ms|s|seconds?|minutes?|B|KB|MB|GB|KiB|MiB|GiB)\\b',
  '\\b[Hh]eight"?:? *\\d+',
  '\\b[Bb]locks? \\d+|\\b\\d+ blocks?',
  '(?<=:|/tcp/)\\d{4,5}\\b',
  '"time"?: ?\\d+',
  '…',
]
const anyVarying = new RegExp(varying.map((pattern) => `(${pattern})`).join('|'), 'g')

/** The lines that the output lacks. They may stand between others, and have to stand in this order. */
export function missingLines(shown: readonly string[], printed: string): string[] {
  const lines = withoutSlowness(printed).split('\n')
  let from = 0
  return shown.filter((line) => {
    if (line.trim() === '…') return false
    const pattern = patternOf(line)
    const at = lines.findIndex((printedLine, index) => index >= from && pattern.test(printedLine))
    if (at < 0) return true
    from = at + 1
    return false
  })
}

function patternOf(line: string): RegExp {
  let pattern = ''
  let from = 0
  for (const match of line.trim().matchAll(anyVarying)) {
    pattern += literal(line.trim().slice(from, match.index))
    const kind = match.slice(1).findIndex((group) => group !== undefined)
    pattern += match[0] === '…' ? '.*' : `(?:${varying[kind]})${match[0].endsWith('…') ? '.*' : ''}`
    from = match.index + match[0].length
  }
  return new RegExp(`^\\s*${pattern}${literal(line.trim().slice(from))}\\s*$`)
}

/** Blanks of any number match each other: columns grow with their values. */
function literal(text: string): string {
  return text.replace(/[.*+?^${}()|[\]\\/]/g, '\\$&').replace(/\s+/g, '\\s+')
}
