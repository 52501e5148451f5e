// Replaces SQLite's functions whose result can differ between replicas, including those of later versions, by ones that
// throw. Unlike an authorizer, this also covers column defaults and arguments that come from data.
// python/diseq/_replica/functions.py is its counterpart.
import { connectionLike } from './connections.ts'
import type { DriverDatabase, SqliteValue } from './ports.ts'
import { Sql } from './sql.ts'

/** Their result depends only on their arguments, or on what the rules have done since the last outcome was stored. */
const allowed = new Set(
  `-> ->> abs acos acosh asin asinh atan atan2 atanh avg ceil ceiling changes char coalesce concat concat_ws cos cosh
  count cume_dist degrees dense_rank exp first_value floor format glob group_concat hex if ifnull iif instr lag
  last_insert_rowid last_value lead length like likelihood likely ln log log10 log2 lower ltrim max median min mod
  nth_value ntile nullif octet_length percent_rank percentile percentile_cont percentile_disc pi pow power printf quote
  radians rank replace round row_number rtrim sign sin sinh soundex sqrt string_agg substr substring subtype sum tan
  tanh total trim trunc typeof unhex unicode unistr unistr_quote unlikely upper zeroblob`.split(/\s+/),
)
const jsonFunction =
  /^jsonb?(_(array(_insert|_length)?|error_position|extract|group_(array|object)|insert|object|patch|pretty|quote|remove|replace|set|type|valid))?$/
const timeFunctions = ['date', 'time', 'datetime', 'julianday', 'unixepoch', 'strftime', 'timediff']
/** Deterministic, so that indexes and generated columns may use them. Each driver has its own name for bigints. */
const options = { deterministic: true, varargs: true, useBigIntArguments: true, safeIntegers: true }

/** The program's own functions stay, even if they have the name of a built-in one. */
export function replaceFunctions(sql: Sql): void {
  const db = sql.db as DriverDatabase
  const refuse = (name: string, why: string) =>
    db.function(name, options, () => {
      throw new Error(`${name}() ${why}`)
    })
  let scratch: Sql | undefined
  const builtIn = sql.rows('SELECT name FROM pragma_function_list GROUP BY name HAVING min(builtin)')
  for (const name of Array.from(builtIn, (row) => String(row.name))) {
    if (timeFunctions.includes(name))
      db.function(name, options, (...values) => {
        scratch ??= new Sql(connectionLike(db, ':memory:'))
        return timeWithoutClock(scratch, name, values)
      })
    else if (!allowed.has(name) && !jsonFunction.test(name)) refuse(name, 'may differ between replicas')
  }
  if (foldsNonAscii(sql))
    for (const name of ['lower', 'upper'])
      refuse(name, 'folds non-ASCII letters in this SQLite, unlike in others; use a build without ICU')
}

/** It fails on a connection that an earlier replica has used, whose `lower` already throws. */
function foldsNonAscii(sql: Sql): boolean {
  try {
    return sql.row("SELECT 1 WHERE lower('É') != 'É'") !== undefined
  } catch {
    return true
  }
}

/** In a generated column, SQLite itself refuses to read the clock or the time zone. */
function timeWithoutClock(scratch: Sql, name: string, values: SqliteValue[]): unknown {
  const [table, columns] = [`${name}${values.length}`, values.map((_, at) => `a${at}`)]
  if (!scratch.has(table))
    scratch.db.exec(
      `CREATE TABLE ${table} (${['id INTEGER PRIMARY KEY', ...columns]}, result AS (${name}(${columns})))`,
    )
  try {
    // While the rules run, a whole number may be bound as INTEGER.
    const parameters = values.map((value) => (typeof value === 'number' ? 'CAST(? AS REAL)' : '?'))
    scratch.prepared(`REPLACE INTO ${table} VALUES (${[1, ...parameters]})`).run(...values)
    const row = scratch.row(`SELECT result, typeof(result) AS type FROM ${table}`)
    return row?.type === 'integer' ? BigInt(Number(row.result)) : row?.result
  } catch (error) {
    if (!String(error).includes('non-deterministic')) throw error
    throw new Error(
      `${name}() would read the clock or the time zone; use the message's time, and validate dates`,
    )
  }
}
