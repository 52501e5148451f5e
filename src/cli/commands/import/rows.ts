// Turns the bytes of a file into rows, each of which becomes one message.
import { UsageError } from '../../errors.ts'
import { type Line, linesOf, messageLinesOf } from '../../text-lines.ts'
import { arrayRowsOf } from './array-rows.ts'
import { FileText } from './file-text.ts'
import { isTable, type Layout } from './layout.ts'
import { apparentDelimiterOf } from './records.ts'
import type { Row } from './row.ts'
import { type Table, tableRowsOf } from './table-rows.ts'

/** @throws UsageError that names the line. */
export async function* rowsOf(
  bytes: AsyncIterable<Uint8Array>,
  path: string,
  layout: Layout,
  onTable?: (table: Table) => void,
): AsyncGenerator<Row> {
  const text = new FileText(bytes, path, layout.encoding)
  if (layout.format === 'json') return yield* arrayRowsOf(text)
  const rows = isTable(layout) ? tableRowsOf(text, layout, onTable) : lineRowsOf(text, layout)
  for await (const row of rows)
    yield row.isOpen && text.cut === 'character'
      ? { ...row, problem: `${path}, line ${row.line}: the last character is cut off, or needs --encoding` }
      : row
}

/** Spreadsheets name their tab-separated exports .txt. @throws UsageError if the file's first lines look like a table. */
export async function refuseTable(
  bytes: AsyncIterable<Uint8Array>,
  path: string,
  layout: Layout,
): Promise<void> {
  const delimiter = await apparentDelimiterOf(new FileText(bytes, path, layout.encoding))
  if (delimiter === undefined) return
  const table =
    delimiter === '\t'
      ? '--format csv if a spreadsheet wrote it, --format tsv if a database did'
      : '--format csv if it is one'
  throw new UsageError(
    `${path}, line 1: the file looks like a table with ${JSON.stringify(delimiter)} between its columns; pass ${table}, or --format lines to send each line as it is`,
  )
}

async function* lineRowsOf(text: FileText, { format }: Layout): AsyncGenerator<Row> {
  const { path } = text
  try {
    for await (const lines of (format === 'lines' ? messageLinesOf : linesOf)(text, path))
      for (const line of lines) {
        const isOpen = line.line === text.openLine
        if (format === 'lines') yield { ...line, isOpen }
        else if (line.text.trim() !== '') yield jsonRowOf(line, isOpen, path)
      }
  } catch (error) {
    // The writer may have stopped between the two characters of a CRLF.
    if (text.cut !== 'line end' || !(error instanceof UsageError)) throw error
    yield { text: '', line: text.openLine as number, isOpen: true, problem: error.message }
  }
}

/** Keeps the text, because parsing and writing it again would round large numbers. */
function jsonRowOf({ text, line }: Line, isOpen: boolean, path: string): Row {
  const json = text.trim()
  try {
    // Of all JSON values, only a number can be cut off and still be valid.
    return { text: json, line, isOpen: typeof JSON.parse(json) === 'number' && isOpen }
  } catch (error) {
    const array = json.startsWith('[') ? '; if the file is one array, pass --format json' : ''
    const problem = `${path}, line ${line}: expected one JSON value on each line (${(error as Error).message})${array}`
    if (!isOpen) throw new UsageError(problem)
    return { text: json, line, isOpen, problem }
  }
}
