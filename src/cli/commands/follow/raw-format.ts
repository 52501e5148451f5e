// `diseq follow --raw`: each message's data as one line.
import type { Context } from '../../command.ts'
import { exitCodes } from '../../errors.ts'
import { formatData, formatOutput } from '../../format.ts'

export type RawFormat = (
  shown: { readonly content: Uint8Array; readonly mayBeSplitBlob?: boolean },
  position: { readonly height: number; readonly index: number },
) => string

/** Data that is not one line of text is quoted or in hex. A program would take that for the data, so outside a terminal
 *  it is an error. The command still goes on, or anybody could stop a reader with one message. */
export function rawFormatOf(context: Context): RawFormat {
  return ({ content: data, mayBeSplitBlob }, { height, index }) => {
    const text = Buffer.from(data).toString()
    // Readers of lines drop a byte order mark.
    const isLine = !/^\ufeff|\n/.test(text) && Buffer.from(formatOutput(text)).equals(data)
    if (isLine && !mayBeSplitBlob) return text
    if (context.terminal.columns === undefined) {
      const why = mayBeSplitBlob
        ? 'is empty, and may stand for a split blob; read it with the blob API'
        : 'is not one line of text, so its line is not its data; use --json'
      context.terminal.note(`diseq: message ${height}/${index} ${why}`)
      context.exitCode = exitCodes.failed
    }
    return isLine ? text : formatData(data, Infinity)
  }
}
