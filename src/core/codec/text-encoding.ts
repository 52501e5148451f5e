// Decodes the text that users bring: files, standard input, request bodies. It is UTF-8, unless a byte order mark (BOM)
// says UTF-16, as PowerShell writes it. No encoding is ever guessed.
import type { Decoded } from './reader.ts'

/** The encoding that a text's first two bytes declare. */
export function encodingOf([first, second]: Uint8Array): 'UTF-8' | 'UTF-16LE' | 'UTF-16BE' {
  if (first === 0xff && second === 0xfe) return 'UTF-16LE'
  return first === 0xfe && second === 0xff ? 'UTF-16BE' : 'UTF-8'
}

/** Decodes text and strips its BOM. On failure, the reason names the line and the fix. */
export function decodeText(bytes: Uint8Array, encoding = encodingOf(bytes)): Decoded<string> {
  const text = textIn(bytes, encoding)
  if (text !== undefined) return { ok: true, value: text }
  return { ok: false, reason: notTextReason(encoding, firstBadLine(bytes).line) }
}

export function notTextReason(encoding: ReturnType<typeof encodingOf>, line: number): string {
  const what = encoding === 'UTF-8' ? `line ${line} is not UTF-8 text` : `not valid ${encoding} text`
  return `${what}, or has a NUL; save it as UTF-8`
}

/** The number and the offset of the first line that is not UTF-8 text. */
export function firstBadLine(bytes: Uint8Array): { line: number; offset: number } {
  for (let line = 1, offset = 0; ; line += 1) {
    const end = bytes.indexOf(0x0a, offset) + 1
    if (end === 0 || textIn(bytes.subarray(offset, end), 'UTF-8') === undefined) return { line, offset }
    offset = end
  }
}

/** Turns CRLF and CR into LF. */
export function withPlainLineEnds(text: string): string {
  return text.includes('\r') ? text.replace(/\r\n?/g, '\n') : text
}

/** Normalizes pasted hex: trims whitespace, strips `0x` and converts to lower case. The caller validates the digits. */
export function plainHex(text: string): string {
  return text.trim().replace(/^0x/i, '').toLowerCase()
}

/** Text has no NUL. Without that rule, UTF-32 and unmarked UTF-16 would decode, to other text. */
function textIn(bytes: Uint8Array, encoding: string): string | undefined {
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
    return text.includes('\0') ? undefined : text
  } catch {
    return undefined
  }
}
