// The first reading of the file, which finds everything that is wrong with it before anything is sent.
import { checkMessage } from '../../../client/json/outgoing.ts'
import { UsageError } from '../../errors.ts'
import { formatCount } from '../../format.ts'
import type { Line } from '../../text-lines.ts'
import { RowDigest, type State } from './state.ts'

export interface Survey {
  readonly rows: number
  readonly first: Line
  /** The largest row that has not been sent yet. */
  readonly largest: Line | undefined
  /** The nonces that derive from the first 1, 2, 4 and 8 rows. A new import takes the last. So it is among those of a copy
   *  of the file that is longer or was corrected further down, which is then recognized without a state file. */
  readonly nonces: readonly number[]
}

/** More rows would miss corrected copies, and fewer would refuse other files that only start alike. */
const nonceRowsMax = 8

/** @throws UsageError for a bad row, or if the rows that `state` has sent are not the first of the file. */
export async function surveyOf(
  rows: AsyncIterable<Line>,
  { path, state, onRow }: { path: string; state: State | undefined; onRow: () => void },
): Promise<Survey> {
  const sent = state?.sent ?? state?.final ?? new RowDigest().prefix()
  const changed = () =>
    new UsageError(
      `${path}: its first ${formatCount(sent.rows)} rows were sent, and are no longer the same; restore them and only append, or put the new rows in a file of their own`,
    )
  const digest = new RowDigest()
  const nonces: number[] = []
  let first: Line | undefined
  let largest: { readonly row: Line; readonly sizeBytes: number } | undefined
  for await (const row of rows) {
    first ??= row
    digest.add(row.text)
    if (digest.rows <= nonceRowsMax && digest.rows === 2 ** nonces.length)
      nonces.push(Number.parseInt(digest.prefix().digest.slice(0, 8), 16))
    if (digest.rows === sent.rows && digest.prefix().digest !== sent.digest) throw changed()
    if (digest.rows > sent.rows) {
      const sizeBytes = checkedData(row, path).length
      if (sizeBytes > (largest?.sizeBytes ?? 0)) largest = { row, sizeBytes }
    }
    onRow()
  }
  if (digest.rows < sent.rows) throw changed()
  if (first === undefined) throw new UsageError(`${path} has no rows`)
  return { rows: digest.rows, first, largest: largest?.row, nonces }
}

function checkedData({ text, line }: Line, path: string): Uint8Array {
  const data = Buffer.from(text)
  try {
    checkMessage({ data })
    return data
  } catch (error) {
    throw new UsageError(`${path}, line ${line}: ${(error as Error).message}`)
  }
}
