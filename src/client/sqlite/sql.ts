// The replica's own queries on a connection.
import type { SqliteDatabase, SqliteStatement, SqliteValue } from './ports.ts'

/** Integers are bigints if the user has configured the connection that way. */
export type Row = Readonly<Record<string, SqliteValue | bigint>>

/** Selects the application's tables by their `name`. */
export const ofApplication = `name NOT GLOB 'sqlite_*'
  AND name NOT IN ('diseq_state', 'diseq_outcomes', 'diseq_requests', 'diseq_rules', 'diseq_keys')`

export function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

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

  rows(sql: string, ...values: SqliteValue[]): Iterable<Row> {
    const statement = this.prepared(sql) as { iterate?(...values: SqliteValue[]): Iterable<Row> }
    if (statement.iterate === undefined) throw wrongDriver()
    return statement.iterate(...values)
  }

  /** The first column of the first row. */
  value(sql: string, ...values: SqliteValue[]): Row[string] | undefined {
    return Object.values(this.row(sql, ...values) ?? {})[0]
  }

  /** Most pragmas run when they are compiled, so their statements cannot be reused. */
  pragma(text: string): Row[string] | undefined {
    return Object.values(this.db.prepare(`PRAGMA ${text}`).get() ?? {})[0]
  }

  has(table: string): boolean {
    return this.row('SELECT 1 FROM main.sqlite_master WHERE name = ?', table) !== undefined
  }

  get isInTransaction(): boolean {
    const isOpen = this.db.isTransaction ?? this.db.inTransaction
    if (isOpen === undefined) throw wrongDriver()
    return isOpen
  }

  /** Reads one state of the database, although other processes commit, and keeps no change. */
  snapshot<T>(read: () => T): T {
    this.db.exec('SAVEPOINT diseq_snapshot')
    try {
      return read()
    } finally {
      if (this.isInTransaction) this.db.exec('ROLLBACK TO diseq_snapshot; RELEASE diseq_snapshot')
    }
  }

  /** Fails instead of waiting for a lock, because SQLite's wait blocks the whole thread. */
  atOnce<T>(work: () => T): T {
    const timeoutMs = this.pragma('busy_timeout')
    this.pragma('busy_timeout = 0')
    try {
      return work()
    } finally {
      this.pragma(`busy_timeout = ${timeoutMs}`)
    }
  }
}

function wrongDriver(): TypeError {
  return new TypeError('db: expected a connection of node:sqlite or better-sqlite3')
}
