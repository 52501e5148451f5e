// Reads messages from arguments and standard input, and splits them into request-sized groups.
import { statSync } from 'node:fs'
import type { OutgoingMessage } from '../../../client/index.ts'
import { plainHex, readFile } from '../../../home/text.ts'
import { UsageError } from '../../errors.ts'
import { formatText } from '../../format.ts'
import type { Terminal } from '../../terminal.ts'
import { allOf, lineBytesMax, linesOf } from '../../text-lines.ts'
import { InputPosition } from './input-position.ts'

/** Maximum messages per request: enough to amortize the request overhead, few enough to show progress. */
export const groupMessagesMax = 500
/** Maximum bytes per request. In base64 this is still below 1 MiB, nginx's default limit. */
export const groupBytesMax = 512 * 1024

/** Sources of the messages for `send`. */
interface MessageSources {
  /** One message each, or `-` alone. */
  readonly data: readonly string[]
  /** Files to send verbatim, one message each; `-` is standard input. */
  readonly files: readonly string[]
  /** Whether `data` is hex-encoded. */
  readonly isHex: boolean
}

type ToMessage = (data: Uint8Array) => OutgoingMessage

/** Yields the data of all messages. Messages that are available at the same time are yielded together.
 *  @throws UsageError with the location of invalid text or hex, after yielding all lines before it. */
export async function* arrivalsOf(
  { data, files, isHex }: MessageSources,
  terminal: Terminal,
  position = new InputPosition(),
): AsyncGenerator<readonly Uint8Array[]> {
  if (data.length + files.length === 0)
    throw new UsageError('nothing to send: pass a message, "-" to read lines from standard input, or --file')
  if (isHex && files.length > 0)
    throw new UsageError('--hex: --file sends raw bytes; for a file of hex lines, use "--hex - < FILE"')
  if (data.includes('-') && data.length + files.length > 1)
    throw new UsageError('"-" (standard input) cannot be combined with other messages')
  if (data[0] !== '-') {
    checkFiles({ data, files }, terminal)
    yield data.map((text, index) => dataOf(text, { isHex, location: `message ${index + 1}` }))
    for (const path of files)
      yield [path === '-' ? await allOf(terminal.input(), lineBytesMax) : bytesOfFile(path)]
    return
  }
  for await (const lines of linesOf(terminal.input(), () => position.noteOtherLineEnd())) {
    const arrived: Uint8Array[] = []
    try {
      for (const { text, line } of lines) {
        const isEmpty = /^[ \t\u00a0]*$/.test(text)
        if (!isEmpty) arrived.push(dataOf(text, { isHex, location: `standard input, line ${line}` }))
        position.noteRead(line, { isEmpty })
      }
    } finally {
      yield arrived
    }
  }
}

/** A shell's pattern after `--file` turns all files but the first into text arguments. A program may also send a file's
 *  name on purpose, so that gets only a warning. @throws UsageError if standard input is named twice. */
function checkFiles({ data, files }: Pick<MessageSources, 'data' | 'files'>, terminal: Terminal): void {
  if (files.indexOf('-') !== files.lastIndexOf('-'))
    throw new UsageError('--file: standard input can be read only once')
  const [text] = data
  if (files.length > 0 && text !== undefined)
    terminal.note(
      `Warning: "${formatText(text)}" is sent as text, before the files. To send several files, repeat --file for each.`,
    )
}

function bytesOfFile(path: string): Uint8Array {
  const { size } = statSync(path)
  if (size > lineBytesMax) throw new UsageError(`${path}: ${size} bytes exceeds the maximum message size`)
  return readFile(path)
}

/** The bytes of one argument or line. @param location used in error messages. @throws UsageError for invalid
 *  hex. */
export function dataOf(text: string, { isHex, location }: { isHex: boolean; location: string }): Uint8Array {
  if (!isHex) return new TextEncoder().encode(text)
  const digits = plainHex(text)
  if (digits.length % 2 !== 0 || !/^[0-9a-f]*$/.test(digits)) {
    throw new UsageError(`${location}: --hex expects pairs of hex digits`)
  }
  return new Uint8Array(Buffer.from(digits, 'hex'))
}

/** Splits the data into groups that each fit in one request. Only data that arrives together is grouped. */
export async function* groupsOf(
  arrivals: AsyncIterable<readonly Uint8Array[]> | Iterable<readonly Uint8Array[]>,
  toMessage: ToMessage,
): AsyncGenerator<readonly OutgoingMessage[]> {
  for await (const arrived of arrivals) {
    let group: OutgoingMessage[] = []
    let sizeBytes = 0
    for (const data of arrived) {
      if (
        group.length === groupMessagesMax ||
        (group.length > 0 && sizeBytes + data.length > groupBytesMax)
      ) {
        yield group
        group = []
        sizeBytes = 0
      }
      group.push(toMessage(data))
      sizeBytes += data.length
    }
    if (group.length > 0) yield group
  }
}
