// The nonces that tell equal rows apart. They derive from a file's first rows, so that a copy is recognized without a state
// file: `nonce` from the first eight, and `laterNonce` from the next eight, one of which survives a corrected row.
import { randomInt } from 'node:crypto'
import { type Nonces, RowDigest } from './state.ts'

/** More rows would miss corrected copies, and fewer would refuse other files that only start alike. */
const nonceRows = 8

/** How many of a file's first rows the functions below need. */
export const markRows = 2 * nonceRows

/** A row, with the timestamps that an import of the same file may have given it. */
export interface Mark {
  readonly text: string
  readonly timestamps: readonly number[]
}

/** The nonce of the row at `index`. It is never 0, which counts as none. */
export function timestampOf({ nonce, laterNonce = nonce }: Nonces, index: number): number {
  return 1 + (((index < nonceRows ? nonce : laterNonce) + index) % 0xffff_ffff)
}

/** For a new import of a file that starts with these rows. */
export function noncesOf(texts: readonly string[]): Nonces {
  const [first, later] = candidatesOf(texts)
  const laterNonce = later.at(-1)
  return { nonce: first.at(-1) as number, ...(laterNonce === undefined ? {} : { laterNonce }) }
}

/** For rows that repeat those of an earlier import, and are new events all the same. */
export function randomNonces(): Nonces {
  return { nonce: randomInt(2 ** 32) }
}

/** The rows by which an earlier import of any of these starts is recognized, even if the file was shorter then. */
export function marksOf(starts: readonly (readonly string[])[]): Mark[] {
  const marks = starts.flatMap((texts) =>
    candidatesOf(texts).flatMap((nonces, part) => {
      const index = part * nonceRows
      return nonces.map((nonce) => ({
        text: texts[index] as string,
        timestamp: timestampOf({ nonce }, index),
      }))
    }),
  )
  return Array.from(
    Map.groupBy(marks, ({ text }) => text),
    ([text, alike]) => ({ text, timestamps: [...new Set(alike.map(({ timestamp }) => timestamp))] }),
  )
}

/** A single later row is too little to call a file a copy. */
function candidatesOf(texts: readonly string[]): [first: number[], later: number[]] {
  const of = (rows: readonly string[], counts: readonly number[]) =>
    counts
      .filter((count) => count <= rows.length)
      .map((count) => Number.parseInt(new RowDigest().prefix(rows.slice(0, count)).digest.slice(0, 8), 16))
  return [of(texts, [1, 2, 4, nonceRows]), of(texts.slice(nonceRows), [2, 4, nonceRows])]
}
