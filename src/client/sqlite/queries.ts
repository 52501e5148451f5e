// What callers read from a replica's tables. python/diseq/_replica/queries.py is its counterpart.
import { toHex } from '../../core/crypto/portable/hex.ts'
import type { Cursor } from '../consumer/index.ts'
import type { Digest } from './compare.ts'
import { badDatabase, ReplicaError } from './errors.ts'
import { repeatOutcome } from './keys.ts'
import { firstDigest, type Outcome } from './outcomes.ts'
import type { Sql } from './sql.ts'
import { digestState } from './table-digest.ts'

/** The most outcomes that one call parses, which takes milliseconds. */
const outcomesPerRead = 256

/** An item of `Replica.outcomes`. */
export interface Applied<Result = Outcome> {
  /** The message's number. Pass it as `after` to resume. */
  readonly number: number
  /** The height of its block. */
  readonly height: number
  /** That block's time, in milliseconds since the Unix epoch. */
  readonly time: number
  /** The hash of the message. */
  readonly id: string
  /** What `apply` returned. */
  readonly outcome: Result
}

/** The last block that is applied in full, and the cursor. */
export function positionIn(sql: Sql): { readonly height: number; readonly cursor: Cursor | undefined } {
  const { height, cursor, is_applying: isApplying } = sql.row('SELECT * FROM diseq_state') ?? {}
  if (Number(isApplying) !== 0)
    throw badDatabase(
      'apply or init has ended its transaction, so the database may be inconsistent; rebuild it',
    )
  return { height: Number(height), cursor: cursor ? JSON.parse(String(cursor)) : undefined }
}

/** After this message, or the nearest one that is retained. */
export function digestIn(sql: Sql, number: number = Number.MAX_SAFE_INTEGER): Digest {
  const nearest =
    'max((SELECT min(number) FROM diseq_outcomes), min(?, (SELECT max(number) FROM diseq_outcomes)))'
  const row = number && sql.row(`SELECT number, digest FROM diseq_outcomes WHERE number = ${nearest}`, number)
  return row
    ? { number: Number(row.number), digest: toHex(row.digest as Uint8Array) }
    : { number: 0, digest: toHex(firstDigest) }
}

/** The same, with the digest of the tables if that message is the last. */
export function digestWithTablesIn(sql: Sql, number: number): Digest {
  return sql.snapshot(() => {
    const found = digestIn(sql, number)
    return found.number === digestIn(sql).number ? { ...found, tables: digestState(sql) } : found
  })
}

/** Some of the next outcomes without repeats, and the last number read; undefined if there are none yet.
 *  @throws ReplicaError `pruned` */
export function outcomesAfter<Result>(
  sql: Sql,
  after: number,
): { items: Applied<Result>[]; last: number } | undefined {
  const query =
    'SELECT number, height, time, id, outcome FROM diseq_outcomes WHERE number > ? ORDER BY number LIMIT ?'
  const rows = [...sql.rows(query, after, outcomesPerRead)]
  if (rows[0] === undefined) return undefined
  if (Number(rows[0].number) !== after + 1)
    throw new ReplicaError('pruned', `the outcome of message ${after + 1} is pruned`)
  const items = rows
    .filter(({ outcome }) => outcome !== repeatOutcome)
    .map((row) => ({
      number: Number(row.number),
      height: Number(row.height),
      time: Number(row.time),
      id: String(row.id),
      outcome: JSON.parse(String(row.outcome)),
    }))
  return { items, last: after + rows.length }
}
