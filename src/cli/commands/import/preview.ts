// Shows what an import will send.
import { formatCount, formatText } from '../../format.ts'
import type { Plan } from './plan.ts'
import type { Survey } from './survey.ts'

const shownLength = 1_000

/** The result of --dry-run --json. */
export function previewOf({ layout, table, stored }: Plan, { rows, start, last }: Survey) {
  return {
    format: layout.format,
    delimiter: table?.delimiter ?? null,
    columns: table?.columns ?? null,
    rows,
    newRows: rows - (stored?.final.rows ?? 0),
    first: start[0]?.text ?? null,
    last: last?.text ?? null,
  }
}

export function previewLines(plan: Plan, survey: Survey): string[] {
  const { format, delimiter, columns, rows, newRows, first, last } = previewOf(plan, survey)
  const fields = {
    format: delimiter === null ? format : `${format}, delimited by ${JSON.stringify(delimiter)}`,
    columns: columns?.map((name) => JSON.stringify(name)).join(', ') ?? null,
    rows: `${formatCount(rows)}${newRows < rows ? `, ${formatCount(newRows)} of them new` : ''}`,
    first: first && shortened(first),
    last: last && shortened(last),
  }
  return Object.entries(fields).flatMap(([name, value]) =>
    value === null ? [] : `${`${name}:`.padEnd(9)}${formatText(value)}`,
  )
}

/** Keeps both ends, because the end shows whether a row is whole. */
function shortened(text: string): string {
  return text.length <= shownLength
    ? text
    : `${text.slice(0, shownLength / 2)} … ${text.slice(-shownLength / 2)}`
}
