// Shows the names of namespaces and validators. Anybody may choose them, with any characters.

/** Characters that nobody sees, or that change how the text beside them reads. Persian, Indic scripts and emoji need
 *  the two joiners. */
const unseen = /(?!(?<=\P{ASCII})[\u200c\u200d])[\p{C}\p{Zl}\p{Zp}]|(?! )\p{Zs}/gu
const wholeLengthMax = 24
const rightToLeft = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u

/** The ends of a long name, for tables: namespaces of rollups have up to 60 digits, nearly all zeros. */
export function shortName(name: string): string {
  const letters = Array.from(name)
  if (letters.length <= wholeLengthMax) return visibleName(name)
  // So short, a rollup's takes one line on a phone.
  const [startLength, endLength] = /^(0x)?0{10}/.test(name) ? [4, 6] : [10, 10]
  return visibleName(`${letters.slice(0, startLength).join('')}…${letters.slice(-endLength).join('')}`)
}

/** Text in which different names look different: unseen characters stand as escapes, and blanks at the ends or in a row
 *  as ␣. A name that reads from right to left leaves the direction of the sentence around it unchanged. */
export function visibleName(name: string): string {
  const text = name
    .replaceAll(unseen, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`)
    .replaceAll(/^ | $|(?<= ) /g, '␣')
  return rightToLeft.test(text) ? `\u2068${text}\u2069` : text
}
