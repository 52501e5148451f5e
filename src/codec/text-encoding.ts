// Character encoding detection and decoding for user input: files, standard input, request bodies. UTF-16 and UTF-8
// with a byte order mark (BOM), as saved on Windows, decode to the same text as plain UTF-8. Legacy encodings are
// ambiguous, so they are never guessed: the input is refused with an error that names them.
import type { Decoded } from './reader.ts'

export type TextEncoding = 'UTF-8' | 'UTF-16LE' | 'UTF-16BE' | 'UTF-32LE' | 'UTF-32BE'

/** Code unit size in bytes. */
export const unitBytesOf: Readonly<Record<TextEncoding, 1 | 2 | 4>> = {
  'UTF-8': 1,
  'UTF-16LE': 2,
  'UTF-16BE': 2,
  'UTF-32LE': 4,
  'UTF-32BE': 4,
}

/** Byte order marks. UTF-32 comes first, because the UTF-16LE mark is a prefix of the UTF-32LE one. */
const marks: readonly (readonly [TextEncoding, readonly number[]])[] = [
  ['UTF-32LE', [0xff, 0xfe, 0, 0]],
  ['UTF-32BE', [0, 0, 0xfe, 0xff]],
  ['UTF-8', [0xef, 0xbb, 0xbf]],
  ['UTF-16LE', [0xff, 0xfe]],
  ['UTF-16BE', [0xfe, 0xff]],
]

/** Magic numbers of file formats that users mistake for text. */
const otherFormats: readonly (readonly [string, readonly number[]])[] = [
  ['text in GB18030', [0x84, 0x31, 0x95, 0x33]],
  ['a ZIP archive, such as a spreadsheet or document', [0x50, 0x4b, 0x03, 0x04]],
  ['an old Office document', [0xd0, 0xcf, 0x11, 0xe0]],
  ['gzip-compressed data', [0x1f, 0x8b]],
  ['zstd-compressed data', [0x28, 0xb5, 0x2f, 0xfd]],
  ['a PDF', [0x25, 0x50, 0x44, 0x46, 0x2d]],
]

/** Sample size for encoding detection. */
const sampleBytes = 4_096

/** Matches printable text. Binary data and UTF-16 in the wrong byte order contain other characters. */
const cleanText = /^[^\p{Cn}\p{Co}\p{Cs}\p{Cc}]*$/u

/** Detects a text's encoding from its first bytes, and returns it with the BOM's size. Defaults to UTF-8. */
export function encodingOf(start: Uint8Array): { encoding: TextEncoding; markBytes: number } {
  for (const [encoding, mark] of marks) {
    if (beginsWith(start, mark)) return { encoding, markBytes: mark.length }
  }
  return { encoding: unmarkedEncodingOf(start.subarray(0, sampleBytes)), markBytes: 0 }
}

/** Decodes text and strips its BOM. On failure, the reason names the encoding or line and suggests a fix. */
export function decodeText(bytes: Uint8Array): Decoded<string> {
  const { encoding, markBytes } = encodingOf(bytes)
  return decodeAs(bytes.subarray(markBytes), encoding)
}

/** Decodes bytes without a BOM in the given encoding.
 *  @param firstLine the number of their first line, for error messages. */
export function decodeAs(bytes: Uint8Array, encoding: TextEncoding, firstLine = 1): Decoded<string> {
  const text = textIn(bytes, encoding)
  if (text !== undefined) return { ok: true, value: text }
  const other = otherFormats.find(([, first]) => beginsWith(bytes, first))
  if (other !== undefined && firstLine === 1) return { ok: false, reason: `not text but ${other[0]}` }
  if (encoding === 'UTF-8') return { ok: false, reason: reasonOf(bytes, firstLine) }
  return { ok: false, reason: `starts as ${encoding} but is not valid in that encoding; save it as UTF-8` }
}

/** Converts text to UTF-8 without a BOM, for byte-oriented parsers. Returns the input unchanged if it is already in
 *  that form, or is not text, in which case the parser refuses it. */
export function toUtf8(bytes: Uint8Array): Uint8Array {
  const { encoding, markBytes } = encodingOf(bytes.subarray(0, sampleBytes))
  if (encoding === 'UTF-8') return markBytes === 0 ? bytes : bytes.subarray(markBytes)
  const text = textIn(bytes.subarray(markBytes), encoding)
  return text === undefined ? bytes : new TextEncoder().encode(text)
}

/** Turns CRLF and CR into LF. */
export function withPlainLineEnds(text: string): string {
  return text.includes('\r') ? text.replace(/\r\n?/g, '\n') : text
}

/** Normalizes pasted hex: trims whitespace, strips `0x` and converts to lower case. The caller validates the digits. */
export function plainHex(text: string): string {
  return text.trim().replace(/^0x/i, '').toLowerCase()
}

function beginsWith(bytes: Uint8Array, first: readonly number[]): boolean {
  return bytes.length >= first.length && first.every((byte, at) => bytes[at] === byte)
}

/** Detects an encoding without a BOM. ASCII characters produce zero bytes in every encoding except UTF-8. */
function unmarkedEncodingOf(start: Uint8Array): TextEncoding {
  if (!start.includes(0)) return 'UTF-8'
  for (const encoding of ['UTF-32LE', 'UTF-32BE'] as const) {
    if (start.length >= 8 && cleanTextIn(start, encoding) !== undefined) return encoding
  }
  const [little, big] = (['UTF-16LE', 'UTF-16BE'] as const).map((encoding) => {
    const text = start.length < 4 ? undefined : cleanTextIn(start, encoding)
    return { encoding, length: text?.length ?? 0, ascii: text?.match(/[\0-\x7f]/g)?.length ?? 0 }
  }) as [Candidate, Candidate]
  const likely = little.ascii > big.ascii ? little : big
  if (likely.ascii === 0) return 'UTF-8'
  // Choose UTF-16 if the result is mostly ASCII, or if the bytes are invalid or contain control characters as UTF-8.
  const asUtf8 = textIn(start, 'UTF-8')
  const isPlain = 4 * likely.ascii >= 3 * likely.length
  const isOdd = asUtf8 === undefined || /[^\P{Cc}\0\t\n\f\r]/u.test(asUtf8)
  return isPlain || isOdd ? likely.encoding : 'UTF-8'
}

interface Candidate {
  readonly encoding: TextEncoding
  readonly length: number
  readonly ascii: number
}

/** Undefined if the sample is invalid in that encoding or contains unprintable characters. */
function cleanTextIn(sample: Uint8Array, encoding: TextEncoding): string | undefined {
  const unit = unitBytesOf[encoding]
  const whole = sample.subarray(0, sample.length - (sample.length % unit))
  // The sample may end in the middle of a surrogate pair.
  const text = textIn(whole, encoding) ?? (unit === 2 ? textIn(whole.subarray(0, -2), encoding) : undefined)
  return text !== undefined && cleanText.test(text.replace(/[\t\n\f\r]/g, '')) ? text : undefined
}

function textIn(bytes: Uint8Array, encoding: TextEncoding): string | undefined {
  try {
    if (unitBytesOf[encoding] === 4) return textOfUtf32(bytes, encoding === 'UTF-32LE')
    return new TextDecoder(encoding, { fatal: true, ignoreBOM: true }).decode(bytes)
  } catch {
    // Not in that encoding, so the caller tries the next.
    return undefined
  }
}

/** @throws RangeError for an invalid character. */
function textOfUtf32(bytes: Uint8Array, isLittleEndian: boolean): string {
  if (bytes.length % 4 !== 0) throw new RangeError('cut off')
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const characters: string[] = []
  for (let at = 0; at < bytes.length; at += 4) {
    const character = String.fromCodePoint(view.getUint32(at, isLittleEndian))
    if (!character.isWellFormed()) throw new RangeError('half a pair of surrogates')
    characters.push(character)
  }
  return characters.join('')
}

/** Describes the first line that is not UTF-8, and its text in the most likely encoding. */
function reasonOf(bytes: Uint8Array, firstLine: number): string {
  let line = firstLine
  for (let start = 0; ; line += 1) {
    const length = bytes.subarray(start).findIndex((byte) => byte === 0x0a || byte === 0x0d)
    const content = length < 0 ? bytes.subarray(start) : bytes.subarray(start, start + length)
    if (textIn(content, 'UTF-8') === undefined || length < 0)
      return `line ${line} is not UTF-8${guessOf(content)}`
    start += length + (bytes[start + length] === 0x0d && bytes[start + length + 1] === 0x0a ? 2 : 1)
  }
}

function guessOf(line: Uint8Array): string {
  const convert = (name: string) => `save it as UTF-8, or convert it: iconv -f ${name} -t UTF-8`
  const rest = new TextDecoder('utf-8').decode(line).trim()
  if (/[^\0-\x7f\ufffd]/.test(rest)) return ` throughout: "${shortened(rest)}"; fix the characters marked �`
  const text = new TextDecoder('windows-1252').decode(line).trim()
  const others = text.match(/[^\0-\x7f]/g)?.length ?? 0
  // Text that reads as mostly accented letters in Windows-1252 is not in a Western language: Cyrillic, Greek, Chinese
  // and other encodings use those bytes for their own letters.
  if (!cleanText.test(text) || 2 * others > text.length)
    return ` but in a legacy encoding such as Windows-1251, Shift_JIS or GB18030; ${convert('ENCODING')}`
  return `; it is "${shortened(text)}" if it was saved as Windows-1252 (Latin-1); ${convert('WINDOWS-1252')}`
}

function shortened(text: string): string {
  return text.length <= 40 ? text : `${text.slice(0, 39)}…`
}
