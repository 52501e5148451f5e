// Reads CSV as spreadsheets save it, and turns each row into a JSON object whose keys are the header's cells. Every value
// stays a string, because "007" and "1,234" are not for an importer to interpret.
import { pipeline, Readable } from 'node:stream'
import { CsvError, type Options, parse } from 'csv-parse'
import { parse as parseAll } from 'csv-parse/sync'
import { UsageError } from '../../errors.ts'
import { plural } from '../../format.ts'
import { type Line, lineBytesMax, textOf } from '../../text-lines.ts'

const usualDelimiters = [',', ';', '\t', '|']
/** The header must end within this much text. */
const headLength = 256 * 1024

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

/** Skips rows whose cells are all empty, which spreadsheets write for formatted rows. @throws UsageError */
export async function* csvRowsOf(
  bytes: AsyncIterable<Uint8Array>,
  path: string,
  delimiter: string | undefined,
): AsyncGenerator<Line> {
  let header: readonly string[] | undefined
  for await (const { cells, line } of recordsOf(bytes, path, delimiter)) {
    const trimmed = cells.map((cell) => cell.trim())
    if (trimmed.every((cell) => cell === '')) continue
    const problem = header === undefined ? headerProblemOf(trimmed) : rowProblemOf(trimmed, header)
    if (problem !== undefined) throw new UsageError(`${path}, line ${line}: ${problem}`)
    if (header === undefined) header = trimmed
    else yield { text: objectOf(header, cells), line }
  }
}

async function* recordsOf(
  bytes: AsyncIterable<Uint8Array>,
  path: string,
  chosen: string | undefined,
): AsyncGenerator<{ readonly cells: readonly string[]; readonly line: number }> {
  const pieces = textOf(bytes, path)
  let head = ''
  while (head.length < headLength) {
    const { done, value } = await pieces.next()
    if (done === true) break
    head += value.text
  }
  // Excel's way to name the delimiter.
  const [hint = '', named] = /^"?sep=(.)"?(?:\r\n|\n|\r)/i.exec(head) ?? []
  head = head.slice(hint.length)
  async function* texts(): AsyncGenerator<string> {
    yield head
    for await (const { text } of pieces) yield text
  }
  // The parser's own count is off after a CRLF within a cell, and it drops parsed records when it fails.
  let nextLine = hint === '' ? 1 : 2
  const lines: number[] = []
  const delimiter = chosen ?? named ?? delimitersOf(head, path)
  const laterNames = headerIn(head, delimiter).slice(1)
  const parser = parse({
    ...dialect,
    delimiter,
    // The header shows whether a space is part of the delimiter, as in "order, item".
    ltrim: laterNames.length > 0 && laterNames.every((name) => name.startsWith(' ')),
    on_record: (cells: string[]) => {
      lines.push(nextLine)
      nextLine += 1 + (cells.join().match(/\r\n|\n|\r/g)?.length ?? 0)
      return cells
    },
  })
  // A failure destroys the parser, whose iteration then throws it.
  pipeline(Readable.from(texts(), { highWaterMark: 1 }), parser, () => undefined)
  try {
    for await (const cells of parser) yield { cells, line: lines.shift() as number }
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
    throw new UsageError(`${path}, line ${nextLine}: ${causes[error.code] ?? error.message}`)
  }
}

/** The delimiter that the header has outside quotes. A header without one gets them all, so that a title above the
 *  real header is not taken for the name of a single column. @throws UsageError if it has several. */
function delimitersOf(head: string, path: string): string[] {
  const found = usualDelimiters.filter((delimiter) => headerIn(head, delimiter).length > 1)
  if (found.length <= 1) return found.length === 0 ? usualDelimiters : found
  const list = found.map((delimiter) => JSON.stringify(delimiter)).join(' and ')
  throw new UsageError(`${path}: the header contains ${list}; name the one between columns with --delimiter`)
}

/** Empty if the header's quotes do not fit the delimiter. */
function headerIn(head: string, delimiter: string | string[]): readonly string[] {
  try {
    return parseAll(head, { ...dialect, delimiter, skip_records_with_empty_values: true, to: 1 })[0] ?? []
  } catch {
    return []
  }
}

function headerProblemOf(names: readonly string[]): string | undefined {
  const seen = new Set<string>()
  const repeated = names.find((name) => name !== '' && seen.size === seen.add(name).size)
  return repeated && `two columns are named ${JSON.stringify(repeated)}; the first row must be a header`
}

function rowProblemOf(cells: readonly string[], header: readonly string[]): string | undefined {
  const remedy = 'the first row must be a header that names every column'
  if (cells.length !== header.length)
    return `${plural(cells.length, 'cell')}, but the header has ${header.length}; ${remedy}${header.length === 1 ? ' (for a single column, pass --delimiter)' : ''}`
  const unnamed = cells.findIndex((cell, at) => cell !== '' && header[at] === '')
  if (unnamed >= 0) return `column ${unnamed + 1} has a value but no name; ${remedy}`
  return cells.every((cell, at) => cell === header[at])
    ? 'the header is repeated, as in files that were joined; delete this line'
    : undefined
}

/** Joins the text itself, because an object would reorder keys that are numbers. */
function objectOf(header: readonly string[], cells: readonly string[]): string {
  const members = header.flatMap((name, at) =>
    name === '' ? [] : `${JSON.stringify(name)}:${JSON.stringify(cells[at])}`,
  )
  return `{${members.join(',')}}`
}
