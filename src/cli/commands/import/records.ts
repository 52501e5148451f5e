// Splits CSV and TSV into cells, and finds the delimiter.
import { finished } from 'node:stream/promises'
import { CsvError, type Options, parse } from 'csv-parse'
import { parse as parseAll } from 'csv-parse/sync'
import { UsageError } from '../../errors.ts'
import { type Line, lineBytesMax, textOf } from '../../text-lines.ts'
import type { FileText } from './file-text.ts'
import type { Layout } from './layout.ts'
import type { Doubt } from './row.ts'

export interface CellRecord {
  readonly cells: readonly string[]
  readonly line: number
  /** It ends the file without a line end. */
  readonly isOpen?: boolean
  /** Why an open record has no cells. */
  readonly problem?: string
}

const usualDelimiters = [',', ';', '\t', '|']
/** The header must end within this much text. */
const headLength = 256 * 1024
const sampleRecords = 20

const dialect: Options = {
  record_delimiter: ['\r\n', '\n', '\r'],
  relax_column_count: true,
  max_record_size: lineBytesMax,
}

const quoteRule = 'enclose a cell that has a quote in quotes, and double the inner one'
const causes: Readonly<Record<string, string>> = {
  CSV_QUOTE_NOT_CLOSED: 'a quote is never closed',
  CSV_MAX_RECORD_SIZE: 'the row is too long, or a quote is never closed',
  CSV_INVALID_CLOSING_QUOTE: `text follows a closing quote; ${quoteRule}`,
  INVALID_OPENING_QUOTE: `a quote is inside a cell; ${quoteRule}, or check --delimiter`,
}

interface Delimiting {
  /** Undefined for a single column. */
  readonly delimiter: string | undefined
  readonly doubt?: Doubt | undefined
}

/** @throws UsageError, also while iterating. */
export async function tableOf(
  text: FileText,
  layout: Layout,
): Promise<Delimiting & { readonly records: AsyncGenerator<CellRecord> }> {
  const pieces = textOf(text, text.path)
  const start = await headOf(pieces)
  // Excel's way to name the delimiter.
  const [hint = '', named] = /^"?sep=(.)"?(?:\r\n|\n|\r)/i.exec(start) ?? []
  const head = start.slice(hint.length)
  async function* texts(): AsyncGenerator<string> {
    yield head
    for await (const piece of pieces) yield piece.text
  }
  const isTsv = layout.format === 'tsv'
  const stated = layout.delimiter ?? named ?? (isTsv ? '\t' : undefined)
  const { delimiter, doubt }: Delimiting =
    stated === undefined ? delimiterOf(head, text.path) : { delimiter: stated }
  // A single column gets them all, so that a title above the real header is not taken for its name.
  const delimiters = delimiter === undefined ? usualDelimiters : [delimiter]
  const laterNames =
    layout.columns === undefined ? (sampleOf(head, { delimiter: delimiters })[0] ?? []).slice(1) : []
  // The header shows whether a space is part of the delimiter, as in "order, item".
  const ltrim = laterNames.length > 0 && laterNames.every((name) => name.startsWith(' '))
  const options = { delimiter: delimiters, ...(isTsv ? { quote: false } : { ltrim }) }
  return { delimiter, doubt, records: recordsOf(texts(), options, text.path, hint === '' ? 1 : 2) }
}

/** The delimiter that splits most of the first lines into the same number of cells, if there is one. */
export async function apparentDelimiterOf(text: FileText): Promise<string | undefined> {
  const head = await headOf(textOf(text, text.path))
  // JSON objects have commas too, and are the same messages as lines.
  if (head.startsWith('{')) return undefined
  return usualDelimiters.find((delimiter) => {
    const records = sampleOf(head, { delimiter, relax_quotes: true })
    // A single line may be a header whose rows are still to come, unless it is punctuated like a sentence.
    if (records.length === 1) return head.includes(delimiter) && !head.includes(`${delimiter} `)
    const byWidth = Map.groupBy(records, (cells) => cells.length)
    return byWidth.entries().some(([width, alike]) => width > 1 && alike.length > records.length / 2)
  })
}

export const hasUsualDelimiter = (text: string) => usualDelimiters.some((each) => text.includes(each))

async function headOf(pieces: AsyncIterator<Line>): Promise<string> {
  let head = ''
  while (head.length < headLength) {
    const { done, value } = await pieces.next()
    if (done === true) break
    head += value.text
  }
  return head
}

async function* recordsOf(
  texts: AsyncIterable<string>,
  options: Options,
  path: string,
  firstLine: number,
): AsyncGenerator<CellRecord> {
  // The parser's own count is off after a CRLF within a cell, and it drops its queue of records when it fails.
  let line = firstLine
  const records: CellRecord[] = []
  const parser = parse({
    ...dialect,
    ...options,
    on_record: (cells: string[]) => {
      records.push({ cells, line })
      line += 1 + (cells.join().match(/\r\n|\n|\r/g)?.length ?? 0)
      return null
    },
  })
  const ended = finished(parser.resume()).catch((error: unknown) => error)
  const problemOf = (error: unknown) => {
    if (!(error instanceof CsvError)) throw error
    return `${path}, line ${line}: ${causes[error.code] ?? error.message}`
  }
  let isOpen = false
  for await (const text of texts) {
    const error = await new Promise((resolve) => parser.write(text, resolve))
    yield* records.splice(0)
    if (error) throw new UsageError(problemOf(error))
    isOpen = !text.endsWith('\n') && !text.endsWith('\r')
  }
  parser.end()
  const error = await ended
  if (error && isOpen) records.push({ cells: [], line, problem: problemOf(error) })
  yield* records.map((record, at) => ({ ...record, isOpen: isOpen && at === records.length - 1 }))
  if (error && !isOpen) throw new UsageError(problemOf(error))
}

/** The delimiter that the first row has outside quotes. If it has several, as in "item;price, net", it is the one that
 *  fits the next rows, and in doubt if several do. @throws UsageError if none does. */
function delimiterOf(head: string, path: string): Delimiting {
  const found = usualDelimiters.filter((delimiter) => (sampleOf(head, { delimiter })[0]?.length ?? 0) > 1)
  if (found.length <= 1) return { delimiter: found[0] }
  const wholeLines = head.slice(0, Math.max(head.lastIndexOf('\n'), head.lastIndexOf('\r')) + 1)
  const fitting = found.filter((delimiter) => {
    const [first, ...others] = sampleOf(wholeLines, { delimiter, relax_quotes: true })
    return others.every((cells) => cells.length === first?.length)
  })
  if (fitting.length === 1) return { delimiter: fitting[0] }
  const line = head.slice(0, head.search(/\S/)).split(/\r\n|\n|\r/).length
  const cause = `line ${line}: the first row contains ${found.map((each) => JSON.stringify(each)).join(' and ')}`
  const remedy = `name the one between columns with ${found.map(delimiterOptionOf).join(' or ')}`
  if (fitting.length === 0) throw new UsageError(`${path}, ${cause}; ${remedy}`)
  // Cells often contain a comma, as in "12,5".
  return { delimiter: fitting.find((delimiter) => delimiter !== ','), doubt: { cause, remedy } }
}

const delimiterOptionOf = (delimiter: string) =>
  `--delimiter ${delimiter === '\t' ? 'tab' : `"${delimiter}"`}`

/** The first records that have a value, up to one whose quotes do not fit the delimiter. */
function sampleOf(head: string, options: Options): readonly (readonly string[])[] {
  const records: string[][] = []
  const on_record = (cells: string[]) => {
    records.push(cells)
    return cells
  }
  try {
    parseAll(head, {
      ...dialect,
      ...options,
      skip_records_with_empty_values: true,
      to: sampleRecords,
      on_record,
    })
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
  }
  return records
}
