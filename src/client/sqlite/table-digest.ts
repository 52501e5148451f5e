// A digest of tables. docs/reference/replica-formats.md defines it, and test/vectors/replica-tables.json has examples.
import { sha256 } from '#crypto'
import { toHex } from '../../core/crypto/portable/hex.ts'
import type { SqliteDatabase, SqliteValue } from './ports.ts'
import { ofApplication, quoted, Sql } from './sql.ts'

const encoder = new TextEncoder()

/** A hash of the names, values and types in these tables, by default all of the application's. It does not depend on the
 *  driver, on the order of rows or columns, or on empty tables. It reads and sorts every row, without generated columns.
 *  @throws RangeError for an unknown table. */
export function digestTables(db: SqliteDatabase, tables?: readonly string[]): string {
  const sql = new Sql(db)
  // A virtual table's shadow tables, such as a full-text index, depend on where transactions ended.
  const kinds = "schema = 'main' AND type IN ('table', 'virtual')"
  const all = namesIn(sql, `pragma_table_list WHERE ${kinds} AND ${ofApplication}`)
  const unknown = tables?.find((name) => !all.includes(name))
  if (unknown !== undefined) throw new RangeError(`tables: the application has no table ${quoted(unknown)}`)
  const wanted = all.filter((name) => tables?.includes(name) ?? true)
  return continued('0'.repeat(64), sql, wanted)
}

/** Adds what decides later results: the counters of AUTOINCREMENT, and the version of the rules, unless it is 1.
 *  `digestTables` itself cannot cover them, because the audits in old logs must keep their outcomes. */
export function digestState(sql: Sql): string {
  const counters = sql.has('sqlite_sequence') ? ['sqlite_sequence'] : []
  const rules = sql.row('SELECT 1 FROM diseq_rules WHERE version != 1') ? ['diseq_rules'] : []
  return continued(digestTables(sql.db), sql, [...counters, ...rules])
}

function continued(start: string, sql: Sql, tables: readonly string[]): string {
  let digest = start
  for (const table of tables)
    for (const line of linesOf(sql, table)) digest = toHex(sha256(encoder.encode(digest + line)))
  return digest
}

/** SQLite encodes all but REAL values, so that no driver converts them. Its text for a REAL depends on its version. */
function* linesOf(sql: Sql, table: string): Generator<string> {
  const columns = namesIn(sql, "pragma_table_info(?, 'main')", table).map(quoted)
  const cells = columns.map(
    (name, at) =>
      `CASE typeof(${name}) WHEN 'real' THEN ${name} ELSE typeof(${name}) || hex(${name}) END AS c${at}`,
  )
  const order = columns.map((_, at) => at + 1)
  let isFirst = true
  for (const row of sql.rows(`SELECT ${cells.join()} FROM main.${quoted(table)} ORDER BY ${order.join()}`)) {
    if (isFirst) yield [quoted(table), ...columns].join()
    isFirst = false
    yield Object.values(row).map(cellOf).join()
  }
}

function cellOf(value: unknown): string {
  if (typeof value !== 'number') return String(value)
  const bytes = new Uint8Array(8)
  // -0 and 0 sort as equal, so they must have one encoding.
  new DataView(bytes.buffer).setFloat64(0, value === 0 ? 0 : value)
  return `real${toHex(bytes)}`
}

function namesIn(sql: Sql, source: string, ...values: SqliteValue[]): string[] {
  return Array.from(sql.rows(`SELECT name FROM ${source} ORDER BY name`, ...values), ({ name }) =>
    String(name),
  )
}
