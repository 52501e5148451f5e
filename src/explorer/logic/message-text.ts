// Formats message data for display. The data is untrusted, so the result is always plain text, truncated if long.
import { bytesToHex } from '../../core/codec/index.ts'
import { hexToBytes } from '../../util/hex.ts'
import { escapeInvisible, isPrintable } from '../../util/visible-text.ts'
import { describeTransaction } from './ethereum.ts'
import { formatJson } from './json-text.ts'

export const formats = ['auto', 'text', 'json', 'hex', 'ethereum'] as const
export type Format = (typeof formats)[number]

export interface FormattedData {
  /** The format that was used. */
  readonly format: Exclude<Format, 'auto'>
  readonly text: string
  /** Number of bytes truncated. */
  readonly hiddenBytes: number
}

/** Uses the requested format, or falls back to one that fits the data. */
export function formatData(data: Uint8Array, format: Format, maxBytes: number): FormattedData {
  const shown = data.subarray(0, maxBytes)
  const hiddenBytes = data.length - shown.length
  if (format === 'auto' || format === 'ethereum') {
    const transaction = describeTransaction(data)
    if (transaction !== undefined) return { format: 'ethereum', text: transaction, hiddenBytes: 0 }
  }
  const read = format === 'hex' ? undefined : textOf(shown, hiddenBytes > 0)
  // Tabs and line breaks are visible as they are. A carriage return on its own is not.
  const text = read?.replaceAll(/(?:[^\t\n\r]|\r(?!\n))+/g, escapeInvisible)
  if (text === undefined) return { format: 'hex', text: bytesToHex(shown), hiddenBytes }
  if (format !== 'text' && hiddenBytes === 0) {
    const json = formatJson(text)
    if (json !== undefined) return { format: 'json', text: json, hiddenBytes }
  }
  return { format: 'text', text, hiddenBytes }
}

/** A single-line preview for tables. */
export function previewOf(data: Uint8Array, format: Format, maxCharacters = 80): string {
  if (data.length === 0) return '(empty)'
  const { text, hiddenBytes } = formatData(data, format, maxCharacters * 4)
  const line = text.replaceAll(/\s+/gu, ' ')
  if (line.trim() === '') return '(whitespace)'
  const characters = [...line]
  if (characters.length <= maxCharacters && hiddenBytes === 0) return line
  return `${characters.slice(0, maxCharacters - 1).join('')}…`
}

/** Undefined if the bytes are not UTF-8 or contain control characters. */
function textOf(bytes: Uint8Array, isTruncated: boolean): string | undefined {
  // Truncation may split a character of up to four bytes.
  for (let end = bytes.length; end >= Math.max(0, bytes.length - (isTruncated ? 3 : 0)); end -= 1) {
    try {
      const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes.subarray(0, end))
      return isPrintable(text) ? text : undefined
    } catch {
      // Retry with one byte less.
    }
  }
  return undefined
}

/** Parses user input as hex (0x is optional), or else as UTF-8 text. */
export function bytesOfInput(text: string): Uint8Array {
  const hex = /^\s*(?:0x)?((?:[0-9a-f]{2})+)\s*$/i.exec(text)?.[1]
  return hex === undefined ? new TextEncoder().encode(text) : hexToBytes(hex.toLowerCase())
}
