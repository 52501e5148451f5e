// Decides what a run will send, from the file, its state and the options. It needs no node.
import { Failure, UsageError } from '../../errors.ts'
import { refuseBinary } from './file-text.ts'
import { type Layout, type LayoutOptions, newLayout, resumedLayout, unrecordedLayout } from './layout.ts'
import { markRows } from './nonces.ts'
import type { Row } from './row.ts'
import { refuseTable, rowsOf } from './rows.ts'
import type { Snapshot } from './snapshot.ts'
import type { State } from './state.ts'
import { type Survey, surveyOf } from './survey.ts'
import type { Table } from './table-rows.ts'

export interface Plan {
  readonly file: Snapshot
  readonly stored: State | undefined
  readonly layout: Layout
  readonly table: Table | undefined
  readonly survey: Survey
}

/** Reads and checks the whole file.
 *  @param options `mayAsk` if the user will confirm a new import, which settles the table's doubts.
 *  @throws UsageError */
export async function planOf(
  file: Snapshot,
  { path: statePath, stored }: { readonly path: string; readonly stored: State | undefined },
  options: LayoutOptions & { readonly mayAsk?: boolean | undefined },
  onRow: () => void,
): Promise<Plan> {
  const { path } = file
  refuseBinary((await file.read().next()).value ?? new Uint8Array(), path)
  const layout =
    stored === undefined
      ? newLayout(path, options)
      : resumedLayout(stored.layout ?? unrecordedLayout(path, options), options, statePath)
  const isFormatFromName = stored === undefined && options.format === undefined
  if (isFormatFromName && layout.format === 'lines') await refuseTable(file.read(), path, layout)
  let table: Table | undefined
  const rows = rowsOf(file.read(), path, layout, (found) => {
    const [doubt] = found.doubts
    if (doubt !== undefined && stored === undefined && !options.mayAsk)
      throw new UsageError(`${path}, ${doubt.cause}; ${doubt.remedy}`)
    table = found
  })
  const survey = await surveyOf(rows, { path, state: stored, onRow })
  const onlyRow = survey.rows === 1 ? survey.last : undefined
  if (isFormatFromName && layout.format === 'jsonl' && onlyRow?.text.match(/^\[\s*\{/))
    throw new UsageError(
      `${path}, line ${onlyRow.line}: the file is one array; pass --format json to send each element, or --format jsonl to send it as one message`,
    )
  return { file, stored, layout, table, survey }
}

/** The second reading: the rows that `survey` counts. */
export async function* plannedRowsOf({ file, layout }: Plan, survey: Survey): AsyncGenerator<Row> {
  let rows = 0
  for await (const row of rowsOf(file.read(), file.path, layout)) {
    // Whatever the user has said, a row that the writer has continued since was not whole.
    if (row.isOpen && (await file.hasGrown()))
      throw new Failure(`${file.path} changed while it was being read`)
    yield row
    if (++rows === survey.rows) return
  }
}

/** The first rows of the file in each way that an earlier import may have read them: this run's, and those of release
 *  0.10.0, which took any first row for a header, and any unknown name for lines. */
export async function startsOf({ file, layout }: Plan): Promise<string[][]> {
  const { delimiter } = layout
  const layouts: Layout[] = [
    layout,
    { format: 'csv', header: true },
    ...(delimiter === undefined ? [] : [{ format: 'csv', header: true, delimiter } as const]),
    { format: 'jsonl' },
    { format: 'lines' },
  ]
  const starts: string[][] = []
  for (const each of layouts) {
    const texts: string[] = []
    starts.push(texts)
    try {
      for await (const { text } of rowsOf(file.read(), file.path, { ...each, encoding: layout.encoding }))
        if (texts.push(text) === markRows) break
    } catch (error) {
      // An earlier import can have sent only the rows before one that its layout refuses.
      if (!(error instanceof UsageError)) throw error
    }
  }
  return starts
}

/** The error with which a run ends if it has held back the last row. */
export function heldBackFailure({ line, problem }: Row, path: string): Failure {
  return new Failure(
    problem === undefined
      ? `${path}, line ${line}: the last row is held back, because it has no line end and may still be being written; if it is whole, pass --complete`
      : `${problem}; this last row has no line end, so it is held back until the file is complete`,
  )
}
