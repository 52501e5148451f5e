// Formats the names of namespaces and validators, which are untrusted and may contain any character.
import { escaped, escapeInvisible } from '../../util/visible-text.ts'

/** These characters are drawn, but all alike: unassigned and private ones as a box, and other spaces like the ordinary one. */
const indistinct = /[\p{Cn}\p{Co}\p{Cs}]|(?! )\p{Zs}/gu
const rightToLeft = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u

/** Abbreviates the leading zeros of a rollup namespace, which has up to 60 digits. Any other part of a name may be the
 *  only one that tells it from its neighbors. */
export function shortName(name: string): string {
  return visibleName(name.replace(/^(0x00|0000)0{10,}/, '$1…'))
}

/** Whether other readers would take this text for a pattern or a list. It may still be the name of a namespace. */
export function looksLikePattern(name: string): boolean {
  return /[*,]/.test(name)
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
