// Formats the names of namespaces and validators, which are untrusted and may contain any character.
import { escaped, escapeInvisible } from '../../util/visible-text.ts'

/** These characters are drawn, but all alike: unassigned and private ones as a box, and other spaces like the ordinary one. */
const indistinct = /[\p{Cn}\p{Co}\p{Cs}]|(?! )\p{Zs}/gu
const wholeLengthMax = 24
const rightToLeft = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u

/** Abbreviates a long name for tables. Rollup namespaces have up to 60 digits, mostly zeros. */
export function shortName(name: string): string {
  const letters = Array.from(name)
  if (letters.length <= wholeLengthMax) return visibleName(name)
  // Keeps a rollup namespace on one line on a phone.
  const [startLength, endLength] = /^(0x)?0{10}/.test(name) ? [4, 6] : [10, 10]
  return visibleName(`${letters.slice(0, startLength).join('')}…${letters.slice(-endLength).join('')}`)
}

export function shortId(id: string): string {
  return `${id.slice(0, 8)}…${id.slice(-6)}`
}

/** Makes distinct names look distinct: escapes invisible characters, and shows leading, trailing and repeated spaces as ␣.
 *  Right-to-left names are isolated from the surrounding text. */
export function visibleName(name: string): string {
  const text = escapeInvisible(name)
    .replaceAll(indistinct, escaped)
    .replaceAll(/^ | $|(?<= ) /g, '␣')
  return rightToLeft.test(text) ? `\u2068${text}\u2069` : text
}
