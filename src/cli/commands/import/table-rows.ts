// Turns each row of CSV or TSV into a JSON object whose keys are the columns' names. Every value stays a string, because
// "007" and "1,234" are not for an importer to interpret.
import { UsageError } from '../../errors.ts'
import { plural } from '../../format.ts'
import type { FileText } from './file-text.ts'
import { columnsDoubtOf, headerDoubtOf, headerProblemOf, strayRowTestOf, totalRowTest } from './headers.ts'
import type { Layout } from './layout.ts'
import { type CellRecord, hasUsualDelimiter, tableOf } from './records.ts'
import type { Doubt, Row } from './row.ts'

export interface Table {
  readonly columns: readonly string[]
  readonly delimiter: string | undefined
  readonly doubts: readonly Doubt[]
}

/** How many of the first records are searched for a header below a title. */
const startRecords = 20

const trimmedOf = (cells: readonly string[]) => cells.map((cell) => cell.trim())

/** @throws UsageError */
export async function* tableRowsOf(
  text: FileText,
  layout: Layout,
  onTable?: (table: Table) => void,
): AsyncGenerator<Row> {
  const { path } = text
  const { delimiter, doubt, records: all } = await tableOf(text, layout)
  const records = filledRecordsOf(all, layout, path)
  const start: CellRecord[] = []
  while (start.length < startRecords) {
    const { done, value } = await records.next()
    if (done === true) break
    start.push(value)
  }
  if (start.length === 0) return
  const hasHeader = layout.columns === undefined
  const trimmedStart = start.map((record) => ({ ...record, cells: trimmedOf(record.cells) }))
  const names = layout.columns ?? headerOf(trimmedStart[0] as CellRecord, layout, path)
  const doubts = [doubt, namesDoubtOf(trimmedStart, layout)].filter((each) => each !== undefined)
  onTable?.({ columns: names.filter((name) => name !== ''), delimiter, doubts })
  const strayOf = strayRowTestOf(names, hasHeader)
  const totalOf = totalRowTest()
  const objectOf = writerOf(names)
  const rowOf = ({ cells, line, isOpen = false, problem }: CellRecord, isFirst: boolean): Row => {
    const trimmed = trimmedOf(cells)
    const misfit = misfitOf(trimmed, names, hasHeader)
    const cause = strayOf(trimmed, isFirst) ?? totalOf(trimmed) ?? misfit
    const message = problem ?? (cause && `${path}, line ${line}: ${cause}`)
    if (misfit !== undefined && !isOpen) throw new UsageError(message)
    return { text: objectOf(cells), line, isOpen, problem: message }
  }
  for (const [at, record] of start.slice(hasHeader ? 1 : 0).entries()) yield rowOf(record, at === 0)
  for await (const record of records) yield rowOf(record, false)
}

/** Skips rows whose cells are all empty, which spreadsheets write for formatted rows. */
async function* filledRecordsOf(
  records: AsyncIterable<CellRecord>,
  { isQuotingUnknown }: Layout,
  path: string,
): AsyncGenerator<CellRecord> {
  for await (const record of records) {
    // Only a quote at the start of a cell can be CSV's, so the two readings agree on all other rows.
    if (isQuotingUnknown && record.cells.some((cell) => cell.startsWith('"')))
      throw new UsageError(
        `${path}, line ${record.line}: a cell starts with a quote; pass --format tsv if quotes are data, as databases write them, or --format csv if they enclose cells, as spreadsheets write them`,
      )
    if (record.problem !== undefined || record.cells.some((cell) => cell.trim() !== '')) yield record
  }
}

function namesDoubtOf(start: readonly CellRecord[], { columns, header }: Layout): Doubt | undefined {
  if (columns !== undefined) return columnsDoubtOf(columns, start)
  return header ? undefined : headerDoubtOf(start)
}

function headerOf(first: CellRecord, layout: Layout, path: string): readonly string[] {
  const { cells: names, line, problem } = first
  if (problem !== undefined) throw new UsageError(problem)
  if (layout.isQuotingUnknown && names.length === 1 && hasUsualDelimiter(names[0] as string))
    throw new UsageError(
      `${path}, line ${line}: the first row has no tab; pass --format tsv if it names a single column, or --format csv if another character separates columns; if it is a title, delete it`,
    )
  const cause = headerProblemOf(first, layout.header === true)
  if (cause !== undefined) throw new UsageError(`${path}, ${cause}`)
  return names
}

function misfitOf(
  cells: readonly string[],
  names: readonly string[],
  hasHeader: boolean,
): string | undefined {
  if (cells.length !== names.length) {
    const counts = `${plural(cells.length, 'cell')}, but ${hasHeader ? 'the header' : '--columns'} has ${names.length}`
    if (cells.length < names.length) return `${counts}; complete the row, or delete it if it is not data`
    const remedy = hasHeader ? 'delete any title above the header' : 'name every column'
    return `${counts}; ${remedy}, or ${names.length === 1 ? 'pass --delimiter tab for a single column' : 'correct this row'}`
  }
  const unnamed = cells.findIndex((cell, at) => cell !== '' && names[at] === '')
  if (unnamed < 0) return undefined
  const remedy = hasHeader
    ? 'name it in the header, delete any title above the header, or pass --columns if the file has no header'
    : 'name it in --columns'
  return `column ${unnamed + 1} has a value but no name; ${remedy}`
}

/** Joins the text itself, because an object would reorder keys that are numbers. */
function writerOf(names: readonly string[]): (cells: readonly string[]) => string {
  const keys = names.flatMap((name, at) => (name === '' ? [] : { key: JSON.stringify(name), at }))
  return (cells) => `{${keys.map(({ key, at }) => `${key}:${JSON.stringify(cells[at] ?? '')}`).join(',')}}`
}
