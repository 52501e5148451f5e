// `diseq follow --raw`: each message's data as one line.
import type { Context } from '../../command.ts'
import { exitCodes } from '../../errors.ts'
import { formatData, formatOutput } from '../../format.ts'

export type RawFormat = (
  data: Uint8Array,
  position: { readonly height: number; readonly index: number },
) => string

/** Data that is not one line of text is quoted or in hex. A program would take that for the data, so outside a terminal
 *  it is an error. The command still goes on, or anybody could stop a reader with one message. */
export function rawFormatOf(context: Context): RawFormat {
  return (data, { height, index }) => {
    const text = Buffer.from(data).toString()
    // Readers of lines drop a byte order mark.
    const isLine = !/^\ufeff|\n/.test(text) && Buffer.from(formatOutput(text)).equals(data)
    if (isLine) return text
    if (context.terminal.columns === undefined) {
      context.terminal.note(
        `diseq: message ${height}/${index} is not one line of text, so its line is not its data; use --json`,
      )
      context.exitCode = exitCodes.failed
    }
    return formatData(data, Infinity)
  }
}
