// CSV whose text stays text in a spreadsheet. Lines end with LF, like all output: a CR would stick to the last column
// in shell tools.

/** Spreadsheets ignore the quotes around a cell. They run one that looks like a formula, and convert one that looks like a
 *  number, a Boolean or a date: `=1+1`, `007`, `true`, `mar-1`. */
const notPlainText =
  /^\P{L}|^(true|false)\s*$|^(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\p{L}*\P{L}*\d/iu

/** Text that a spreadsheet would change gets a leading apostrophe, and so does text that starts with one. Removing one
 *  leading apostrophe therefore always restores the original. */
export function csvRow(cells: readonly (string | number)[]): string {
  const textOf = (cell: string) => `"${notPlainText.test(cell) ? "'" : ''}${cell.replaceAll('"', '""')}"`
  return cells.map((cell) => (typeof cell === 'number' ? String(cell) : textOf(cell))).join(',')
}
