// Decodes a manifest's records one change at a time.
import { Cursor, keySuffixBytes } from '../leveldb/cursor.ts'

/** How many numbers and then strings an entry of a manifest has, by its tag. See leveldb/db/version_edit.cc. */
const numbersOfTag = [0, 0, 1, 1, 1, 1, 2, 3, 0, 1]
const stringsOfTag = [0, 1, 0, 0, 0, 1, 0, 2, 0, 0]
const tags = { logNumber: 2, lastSequence: 4, deletedTable: 6, newTable: 7 }

export type Edit =
  | { readonly kind: 'first-log' | 'last-sequence' | 'deleted-table'; readonly number: number }
  | {
      readonly kind: 'new-table'
      readonly number: number
      readonly sizeBytes: number
      readonly firstKey: Uint8Array
      readonly lastKey: Uint8Array
    }

/** The changes in one record of a manifest. */
export function* editsOf(fragments: readonly Buffer[]): Generator<Edit, void> {
  for (const edit = new Cursor(Buffer.concat(fragments)); !edit.isAtEnd; ) {
    const tag = edit.varint()
    const [first = 0, number = 0, sizeBytes = 0] = Array.from({ length: numbersOfTag[tag] ?? 0 }, () =>
      edit.varint(),
    )
    const [firstKey = Buffer.of(), lastKey = firstKey] = Array.from({ length: stringsOfTag[tag] ?? 0 }, () =>
      edit.bytes().subarray(0, -keySuffixBytes),
    )
    if (tag === tags.logNumber) yield { kind: 'first-log', number: first }
    if (tag === tags.lastSequence) yield { kind: 'last-sequence', number: first }
    if (tag === tags.deletedTable) yield { kind: 'deleted-table', number }
    if (tag === tags.newTable) yield { kind: 'new-table', number, sizeBytes, firstKey, lastKey }
  }
}
