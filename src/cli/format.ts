// Formats values for terminal output.
import { escapeControls, escapeInvisible, isPrintable } from '../util/visible-text.ts'

/** Rows with their columns aligned. */
export function table(rows: readonly (readonly string[])[]): string {
  const widths = rows[0]?.slice(0, -1).map((_, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)))
  return rows.map((row) => row.map((cell, at) => cell.padEnd(widths?.[at] ?? 0)).join('  ')).join('\n')
}

/** Local time, to the millisecond. */
export function formatTime(timeMs: number): string {
  const date = new Date(timeMs)
  const two = (value: number) => String(value).padStart(2, '0')
  const day = `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())}`
  return `${day} ${formatClock(timeMs)}`
}

/** Local time of day, to the millisecond. */
export function formatClock(timeMs: number): string {
  const date = new Date(timeMs)
  const two = (value: number) => String(value).padStart(2, '0')
  const millis = String(date.getMilliseconds()).padStart(3, '0')
  return `${two(date.getHours())}:${two(date.getMinutes())}:${two(date.getSeconds())}.${millis}`
}

export function formatBytes(sizeBytes: number): string {
  if (sizeBytes < 1024) return `${sizeBytes} B`
  const units = ['KiB', 'MiB', 'GiB']
  let value = sizeBytes / 1024
  let unit = 0
  for (; value >= 1024 && unit < units.length - 1; unit++) value /= 1024
  return `${value.toFixed(1)} ${units[unit]}`
}

export function formatCount(count: number): string {
  return count.toLocaleString('en-US')
}

export function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

/** Formats untrusted text, which could otherwise forge lines, move the cursor or hide characters. */
export const formatText = escapeInvisible

/** Escapes the control characters in any output, except line feeds and tabs. Also needed for JSON, which leaves many of them
 *  unescaped. It stays valid: they occur only in strings, where the escapes are equivalent. */
export function formatOutput(text: string): string {
  return text.replace(/[^\n\t]+/g, escapeControls)
}

/** Shell-quotes a word, for commands that users copy. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`
}

/** The namespace column, between a message's position and its data. */
export function formatNamespace(namespace: string | undefined): string {
  return namespace === undefined ? '' : ` [${formatText(namespace)}]`
}

/** A message's data as text if it is printable UTF-8, otherwise as hex; truncated to `maxLength` characters. */
export function formatData(data: Uint8Array, maxLength = 60): string {
  const text = printableText(data)
  const shown =
    text === undefined ? `0x${Buffer.from(data).toString('hex')}` : formatText(JSON.stringify(text))
  return shown.length <= maxLength ? shown : `${shown.slice(0, maxLength - 1)}…`
}

function printableText(data: Uint8Array): string | undefined {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(data)
    return isPrintable(text) ? text : undefined
  } catch {
    // Not UTF-8.
    return undefined
  }
}

/** JSON for a file that is passed on. It is ASCII, because consoles and mail programs recode other characters. */
export function asciiJson(value: unknown): string {
  return JSON.stringify(value).replace(
    /[\u007f-\uffff]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
