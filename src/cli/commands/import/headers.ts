// Tells a table's header from its rows. Whatever looks doubtful here is left to the user, and never reinterpreted.
import type { CellRecord } from './records.ts'
import type { Doubt } from './row.ts'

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
  return /\p{Nd}/u.test(cell) && !/\p{L}|^_/u.test(cell.replace(valueWords, ''))
}

export function repeatedNameIn(names: readonly string[]): string | undefined {
  const seen = new Set<string>()
  return names.find((name) => name !== '' && seen.size === seen.add(name).size)
}

const columnsAdviceOf = (names: readonly string[]) =>
  `if the file has no header, name its columns with --columns ${names.map((_, at) => `NAME${at + 1}`).slice(0, 30)}`

/** Why the first record cannot be taken for the header, with the line that shows it.
 *  @param isStated whether the user has said that it is the header. */
export function headerProblemOf({ cells: names, line }: CellRecord, isStated: boolean): string | undefined {
  const columns = columnsAdviceOf(names)
  const value = isStated ? undefined : names.find(isValue)
  if (value !== undefined)
    return `line ${line}: the first row has the number or date ${JSON.stringify(value)}, so it may not be a header; ${columns}; if this row does name them, pass --header; if it is a title, delete it`
  const repeated = repeatedNameIn(names)
  return (
    repeated && `line ${line}: two columns are named ${JSON.stringify(repeated)}; rename one, or ${columns}`
  )
}

/** Why the first record may not be the header, although it can be one.
 *  @param records the first that have a value, with trimmed cells. */
export function headerDoubtOf(records: readonly CellRecord[]): Doubt | undefined {
  const { cells: names, line } = records[0] as CellRecord
  const second = secondHeaderIn(records)
  if (second !== undefined)
    return {
      cause: `line ${second.line}: this looks like a second header`,
      remedy: `keep one row of names, without a title or units, or import joined files separately; if this row is data, pass --header if line ${line} names the columns, or else --columns`,
    }
  const isRepeat = repeatTestOf(names)
  const rows = records.filter(({ cells }) => !isRepeat(cells))
  const data = names.find((name, column) =>
    resemblesData(name, rows.map(({ cells }) => cells[column] ?? '').filter(Boolean)),
  )
  if (data === undefined) return undefined
  return {
    cause: `line ${line}: ${JSON.stringify(data)} looks like data, so the first row may not be a header`,
    remedy: `${columnsAdviceOf(names)}; if this row does name them, pass --header`,
  }
}

/** Why a table may have a header, although `--columns` has given it these names. */
export function columnsDoubtOf(names: readonly string[], records: readonly CellRecord[]): Doubt | undefined {
  const header = secondHeaderIn([{ cells: names, line: 0 }, ...records])
  return (
    header && {
      cause: `line ${header.line}: this looks like a header`,
      remedy:
        'if it is one, omit --columns or delete this line; if it is data, add a header to the file and pass --header instead of --columns',
    }
  )
}

/** Whether a name is an address or a database's literal, recurs in its column, or has the form of the ids or quantities
 *  below it, as "ORD-1001" or "12 kg" may. */
function resemblesData(name: string, below: readonly string[]): boolean {
  if (/^(null|\\N|true|false)$|\S@\S+\.\w|:\/\//i.test(name) || below.includes(name)) return true
  // Random ids mix their letters and digits differently, but have one length.
  const isAlike = (cell: string) =>
    formOf(cell) === formOf(name) || (name.length >= 16 && cell.length === name.length && /\d/.test(cell))
  return /\d/.test(name) && below.filter(isAlike).length > below.length / 2
}

const formOf = (cell: string) => cell.replace(/\p{L}+/gu, 'a').replace(/\d+([.,]\d+)*/g, '0')

/** What a column of numbers says where it has none. */
const missingValue = /^([-–?]+|n\.?\/?a\.?|nan|-?inf(inity)?|null|\\N|none|unknown|tbd|#.+)$/i

/** A row of names or units above columns of numbers or dates. One such column is weak evidence, because a row may have a
 *  remark there, so it counts only where headers are usual: in the second row, or below an empty line or "Account:". */
function secondHeaderIn(records: readonly CellRecord[]): CellRecord | undefined {
  const names = (records[0] as CellRecord).cells
  const strayOf = strayRowTestOf(names, true)
  const hasLabel = names[0]?.endsWith(':') === true && !names.at(-1)?.endsWith(':')
  return records.find(({ cells, line }, at) => {
    const [above, below] = [records[at - 1], records.slice(at + 1, at + 6)]
    if (above === undefined || below.length === 0 || cells.length !== names.length) return false
    if (cells.some(isValue) || strayOf(cells, at === 1) !== undefined) return false
    const labels = cells.filter(
      (cell, column) => cell !== '' && below.every((row) => isValue(row.cells[column] ?? '')),
    )
    if (labels.every((cell) => missingValue.test(cell))) return false
    const areNames =
      cells.every((cell, column) => /\p{L}/u.test(cell) || names[column] === '') &&
      repeatedNameIn(cells) === undefined
    const isUsualPlace = hasLabel || line > above.line + 1 || (at === 1 && below.length > 1)
    return (areNames || at === 1) && (isUsualPlace || labels.length > 1)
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

const totalLabel = /^((grand |sub-?)?totals?|sum|summe|gesamt|totale|totaal):?$/i

/** Reads "1,250.50" and "1.250,50 €" alike. It is 0 for any other text. */
const amountOf = (cell: string) =>
  Number(cell.replace(/[^\d.,-]|[.,](?=\d{3}(?!\d))/g, '').replace(',', '.')) || 0

/** Returns a function that takes each row's trimmed cells in turn, and says if they are a spreadsheet's total. The label
 *  alone would not show that, because a payee can be named "Total". */
export function totalRowTest(): (cells: readonly string[]) => string | undefined {
  const sums: number[] = []
  let rows = 0
  return (cells) => {
    const amounts = cells.map(amountOf)
    const isSum = (amount: number, column: number) =>
      amount !== 0 && Math.abs(amount - (sums[column] ?? 0)) < 0.01
    if (rows > 1 && amounts.some(isSum) && cells.some((cell) => totalLabel.test(cell)))
      return 'this row is the total of the rows above it; delete this line'
    for (const [column, amount] of amounts.entries()) sums[column] = (sums[column] ?? 0) + amount
    rows += 1
    return undefined
  }
}
