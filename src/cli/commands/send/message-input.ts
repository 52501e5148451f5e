// Reads messages from arguments and standard input, and splits them into request-sized groups.
import { statSync } from 'node:fs'
import type { OutgoingMessage } from '../../../client/index.ts'
import { plainHex, readFile } from '../../../state/home/text.ts'
import { UsageError } from '../../errors.ts'
import type { Terminal } from '../../terminal.ts'
import { allOf, lineBytesMax, messageLinesOf } from '../../text-lines.ts'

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

/** Wraps an error that concerns the first message that has no result. */
export class RejectedMessage extends Error {
  constructor(cause: unknown) {
    super('a message was rejected', { cause })
  }
}

/** @throws UsageError */
export function requireNamespace(namespace: string | undefined): void {
  const size = Buffer.byteLength(namespace ?? '-')
  if (size < 1 || size > 64) throw new UsageError(`--namespace: expected 1 to 64 bytes, got ${size}`)
}

/** Yields the data of all messages. Messages that are available at the same time are yielded together.
 *  @throws UsageError with the location of invalid text or hex, after yielding all lines before it. */
export async function* arrivalsOf(
  { data, files, isHex }: MessageSources,
  terminal: Terminal,
): AsyncGenerator<readonly Uint8Array[]> {
  if (data.length + files.length === 0)
    throw new UsageError('nothing to send: pass a message, "-" to read lines from standard input, or --file')
  if (isHex && files.length > 0)
    throw new UsageError('--hex: --file sends raw bytes; for a file of hex lines, use "--hex - < FILE"')
  if (data.includes('-') && data.length + files.length > 1)
    throw new UsageError('"-" (standard input) cannot be combined with other messages')
  if (data[0] !== '-') {
    checkFiles({ data, files })
    yield data.map((text, index) => dataOf(text, { isHex, location: `message ${index + 1}` }))
    for (const path of files)
      yield [path === '-' ? await allOf(terminal.input(), lineBytesMax) : bytesOfFile(path)]
    return
  }
  for await (const lines of messageLinesOf(terminal.input())) {
    const arrived: Uint8Array[] = []
    try {
      for (const { text, line } of lines)
        arrived.push(dataOf(text, { isHex, location: `standard input, line ${line}` }))
    } finally {
      yield arrived
    }
  }
}

/** A shell's pattern after `--file` turns all files but the first into text arguments. @throws UsageError */
function checkFiles({ data: [text], files }: Pick<MessageSources, 'data' | 'files'>): void {
  if (files.indexOf('-') !== files.lastIndexOf('-'))
    throw new UsageError('--file: standard input can be read only once')
  if (files.length > 0 && text !== undefined)
    throw new UsageError(
      `--file cannot be combined with the text "${text}": repeat --file for each file, and send text in a command of its own`,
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

/** Splits messages into groups that each fit in one request. Only those that arrive together are grouped. */
export async function* groupsOf(
  arrivals: AsyncIterable<readonly OutgoingMessage[]> | Iterable<readonly OutgoingMessage[]>,
): AsyncGenerator<readonly OutgoingMessage[]> {
  for await (const arrived of arrivals) {
    let group: OutgoingMessage[] = []
    let sizeBytes = 0
    for (const message of arrived) {
      if (
        group.length === groupMessagesMax ||
        (group.length > 0 && sizeBytes + message.data.length > groupBytesMax)
      ) {
        yield group
        group = []
        sizeBytes = 0
      }
      group.push(message)
      sizeBytes += message.data.length
    }
    if (group.length > 0) yield group
  }
}
