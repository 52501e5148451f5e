// The replica's own queries on the user's connection.
import type { SqliteDatabase, SqliteStatement, SqliteValue } from './ports.ts'

/** Integers are bigints if the user has configured the connection that way. */
export type Row = Readonly<Record<string, SqliteValue | bigint | null>>

/** Selects the application's rows of `sqlite_master`. */
export const ofApplication =
  "name NOT GLOB 'sqlite_*' AND name NOT IN ('diseq_state', 'diseq_outcomes', 'diseq_requests')"

export const busyTimeoutMs = 5_000
/** Another worker usually holds the lock for one commit, so the first pauses are short. */
export const busyPauseMs = (attempt: number) => Math.min(2 ** attempt, 50)
export const locked =
  'the database is locked by another connection, or by a query that was not read to its end'

/** Drivers agree only on SQLite's own text. The second is that of better-sqlite3 while an iterator is open. */
const busyTexts = ['database is locked', 'This database connection is busy executing a query']

/** Whether another connection's lock, or an unfinished query, is in the way. */
export function isBusy(error: unknown): boolean {
  return busyTexts.includes(Object(error).message)
}

/** False if the database is busy. */
export function unlessBusy(work: () => void): boolean {
  try {
    work()
    return true
  } catch (error) {
    if (isBusy(error)) return false
    throw error
  }
}

export class Sql {
  readonly db: SqliteDatabase
  readonly #statements = new Map<string, SqliteStatement>()

  constructor(db: SqliteDatabase) {
    this.db = db
  }

  prepared(sql: string): SqliteStatement {
    const cached = this.#statements.get(sql)
    if (cached !== undefined) return cached
    const statement = this.db.prepare(sql)
    this.#statements.set(sql, statement)
    return statement
  }

  row(sql: string, ...values: SqliteValue[]): Row | undefined {
    return (this.prepared(sql).get(...values) ?? undefined) as Row | undefined
  }

  /** Fails instead of waiting for a lock, because SQLite's wait blocks the whole thread. */
  atOnce<T>(work: () => T): T {
    // This pragma runs when it is compiled, so its statements cannot be reused.
    const pragma = (value = '') => this.db.prepare(`PRAGMA busy_timeout ${value}`).get() as Row
    const { timeout } = pragma()
    pragma('= 0')
    try {
      return work()
    } finally {
      pragma(`= ${timeout}`)
    }
  }
}
