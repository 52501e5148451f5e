// Tells a table's header from its rows. Whatever looks doubtful here is refused, and never reinterpreted.
import type { CellRecord } from './records.ts'

const month =
  'jan(uary)?|feb(ruary)?|mar(ch)?|apr(il)?|may|june?|july?|aug(ust)?|sep(t|tember)?|oct(ober)?|nov(ember)?|dec(ember)?'
const weekday = '(mon|tues?|wed(nes)?|thu(rs)?|fri|sat(ur)?|sun)(day)?'
/** The words that numbers, amounts, dates and times contain. */
const valueWords = new RegExp(
  `(?<!\\p{L})(${month}|${weekday}|[ap]m|utc|gmt|usd|eur|gbp|chf)(?!\\p{L})|(?<=\\d)([te](?=[-+]?\\d)|(z|st|nd|rd|th)\\b|[年月日])`,
  'giu',
)

/** Whether a cell is a number or a date, such as "-1,234.50 €" or "4 Jan 2026". "Q1" and "sales 2026" are names. */
function isValue(cell: string): boolean {
  return /\d/.test(cell) && !/\p{L}|^_/u.test(cell.replace(valueWords, ''))
}

export function repeatedNameIn(names: readonly string[]): string | undefined {
  const seen = new Set<string>()
  return names.find((name) => name !== '' && seen.size === seen.add(name).size)
}

/** Why the first record cannot be taken for the header, with the line that shows it.
 *  @param records the first that have a value, with trimmed cells.
 *  @param isStated whether the user has said that it is the header. */
export function headerProblemOf(records: readonly CellRecord[], isStated: boolean): string | undefined {
  const { cells: names, line } = records[0] as CellRecord
  const columns = `if the file has no header, name its columns with --columns ${names.map((_, at) => `NAME${at + 1}`).slice(0, 30)}`
  const second = isStated ? undefined : secondHeaderIn(records)
  if (second !== undefined)
    return `line ${second.line}: this looks like a second header; keep one row of names, without a title or units, or import joined files separately; if this row is data, pass --header if line ${line} names the columns, or else --columns`
  const value = isStated ? undefined : names.find(isValue)
  if (value !== undefined)
    return `line ${line}: the first row has the number or date ${JSON.stringify(value)}, so it may not be a header; ${columns}; if this row does name them, pass --header; if it is a title, delete it`
  const repeated = repeatedNameIn(names)
  return (
    repeated && `line ${line}: two columns are named ${JSON.stringify(repeated)}; rename one, or ${columns}`
  )
}

/** A row of names or units above columns of numbers or dates. One such column is weak evidence, because a row may say "n/a"
 *  there, so it counts only for a full row of names below an empty line or a label such as "Account:". */
function secondHeaderIn(records: readonly CellRecord[]): CellRecord | undefined {
  const names = (records[0] as CellRecord).cells
  const strayOf = strayRowTestOf(names, true)
  const hasLabel = names[0]?.endsWith(':') === true && !names.at(-1)?.endsWith(':')
  return records.find(({ cells, line }, at) => {
    const [above, below] = [records[at - 1], records.slice(at + 1, at + 6)]
    if (above === undefined || below.length === 0 || cells.length !== names.length) return false
    if (cells.some(isValue) || strayOf(cells, at === 1) !== undefined) return false
    const { length: valueColumns } = cells.filter(
      (cell, column) => cell !== '' && below.every((row) => isValue(row.cells[column] ?? '')),
    )
    const areNames =
      cells.every((cell, column) => /\p{L}/u.test(cell) || names[column] === '') &&
      repeatedNameIn(cells) === undefined
    if (!areNames) return at === 1 && valueColumns >= 2 && cells.some((cell) => /[^-]/.test(cell))
    return valueColumns >= (hasLabel || line > above.line + 1 ? 1 : 2)
  })
}

/** Returns a test for rows that consist of these names, in any order or letter case. A joined export may have renamed,
 *  added or dropped a column, so most of the names are enough in a row without a number or a date. */
function repeatTestOf(names: readonly string[]): (cells: readonly string[]) => boolean {
  const known = new Set(names.filter((name) => name !== '').map((name) => name.toLowerCase()))
  return (cells) => {
    const found = cells.map((cell) => cell.toLowerCase()).filter((cell) => known.has(cell))
    if (found.length <= known.size / 2) return false
    const { size } = new Set(found)
    return size === known.size || (size > known.size / 2 && !cells.some(isValue))
  }
}

/** Returns a function that says why a row's trimmed cells are not data. */
export function strayRowTestOf(
  names: readonly string[],
  hasHeader: boolean,
): (cells: readonly string[], isFirst: boolean) => string | undefined {
  const isRepeat = repeatTestOf(names)
  return (cells, isFirst) => {
    if (isRepeat(cells)) {
      if (isFirst && !hasHeader) return 'the file has a header; omit --columns'
      return cells.join().toLowerCase() === names.join().toLowerCase()
        ? 'the header is repeated, as in files that were joined; delete this line'
        : 'this is a header with other columns or another order, as in files that were joined; move this line and the following ones to a file of their own'
    }
    if (isFirst && cells.every((cell) => /^[-=:+]*$/.test(cell)) && cells.some((cell) => cell.length > 1))
      return 'this row only underlines the header; delete this line'
    return cells.length === 1 && /^\(\d+ rows?( affected)?\)$/.test(cells[0] as string)
      ? "this is a query's count of rows; delete this line"
      : undefined
  }
}
