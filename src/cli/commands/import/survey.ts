// The first reading of the file, which finds everything that is wrong with it before anything is sent.
import { checkMessage } from '../../../client/json/outgoing.ts'
import { UsageError } from '../../errors.ts'
import { formatCount } from '../../format.ts'
import { markRows } from './nonces.ts'
import type { Row } from './row.ts'
import { RowDigest, type State } from './state.ts'

/** Describes the rows that are to be final. An open last row is not among them, unless an earlier run has sent it. */
export interface Survey {
  readonly rows: number
  /** The first `markRows`. */
  readonly start: readonly Row[]
  readonly last: Row | undefined
  /** The largest row that has not been sent yet. */
  readonly largest: { readonly row: Row; readonly sizeBytes: number } | undefined
  /** The last row, if it is held back because it may still grow. */
  readonly open?: Row
}

/** @throws UsageError for a bad row, or if the rows that `state` has sent are not the first of the file. */
export async function surveyOf(
  rows: AsyncIterable<Row>,
  { path, state, onRow }: { path: string; state: State | undefined; onRow: () => void },
): Promise<Survey> {
  const sent = state?.sent ?? state?.final ?? new RowDigest().prefix()
  const changed = () =>
    new UsageError(
      `${path}: its first ${formatCount(sent.rows)} rows were sent, and are no longer the same; use the first run's options, restore the rows and only append, or put the new rows in a file of their own, with the header if there is one`,
    )
  const digest = new RowDigest()
  let survey: Survey = { rows: 0, start: [], last: undefined, largest: undefined }
  for await (const row of rows) {
    if (digest.rows < sent.rows) {
      digest.add(row.text)
      if (digest.rows === sent.rows && digest.prefix().digest !== sent.digest) throw changed()
      survey = including(survey, row, 0)
    } else survey = row.isOpen ? { ...survey, open: row } : including(survey, row, checkedSize(row, path))
    onRow()
  }
  if (digest.rows < sent.rows) throw changed()
  if (survey.rows === 0 && (survey.open === undefined || survey.open.problem !== undefined))
    throw new UsageError(survey.open?.problem ?? `${path} has no rows`)
  return survey
}

/** The survey of a file whose last row is known to be whole. @throws UsageError if that row is bad. */
export function completed({ open, ...survey }: Survey, path: string): Survey {
  return open === undefined ? survey : including(survey, open, checkedSize(open, path))
}

function including({ rows, start, largest }: Survey, row: Row, sizeBytes: number): Survey {
  return {
    rows: rows + 1,
    start: rows < markRows ? [...start, row] : start,
    last: row,
    largest: sizeBytes > (largest?.sizeBytes ?? 0) ? { row, sizeBytes } : largest,
  }
}

function checkedSize({ text, line, problem }: Row, path: string): number {
  if (problem !== undefined) throw new UsageError(problem)
  const data = Buffer.from(text)
  try {
    checkMessage({ data })
    return data.length
  } catch (error) {
    throw new UsageError(`${path}, line ${line}: ${(error as Error).message}`)
  }
}
