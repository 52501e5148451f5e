// The replica's own connection, which alone writes, and the program's, which the rules must not use.
// python/diseq/_replica/connections.py is its counterpart.
import { badDatabase } from './errors.ts'
import type { DriverDatabase, SqliteDatabase } from './ports.ts'
import { busyTimeoutMs, isBusy, Sql, unlessBusy } from './sql.ts'

/** What a program can add to a connection that changes the results of the same SQL. */
const customizations = `SELECT 'the function ' || name FROM pragma_function_list WHERE NOT builtin
  UNION SELECT 'the collation ' || name FROM pragma_collation_list`

const usesProgramsConnection =
  'the rules use the connection that was passed to replicate, which does not see their changes; use their argument db'

/** For each connection of the program: how many running replicas keep it read-only, and its setting before the first. */
const protections = new WeakMap<SqliteDatabase, { count: number; readonly before: number }>()

/** Another connection of the same driver. */
export function connectionLike(db: SqliteDatabase, file: string): DriverDatabase {
  return new (db.constructor as new (file: string) => DriverDatabase)(file)
}

export class Connections {
  /** The replica's connection. It is the program's if the database is in memory, or if `open` returns that. */
  readonly own: Sql
  readonly given: Sql
  #isProtecting = false

  constructor(given: Sql, open: (() => SqliteDatabase) | undefined) {
    const file = fileOf(given)
    const db = open ? open() : file === '' ? given.db : connectionLike(given.db, file)
    this.given = given
    this.own = db === given.db ? given : new Sql(db)
    try {
      requireUsable(this.own)
      if (this.own !== given && (file === '' || fileOf(this.own) !== file))
        throw new TypeError('open: expected a connection to the file of db')
      if (!open && this.own !== given) this.#requireAlike()
      if (file !== '') this.#useWal()
      // OFF ignores a rollback.
      else if (given.pragma('journal_mode') === 'off') given.pragma('main.journal_mode = MEMORY')
    } catch (error) {
      this.close()
      throw error
    }
  }

  /** Makes the program's connection read-only until `close`, because a write there would change only this replica. */
  protectGiven(): void {
    const { given } = this
    if (given === this.own) return
    const protection = protections.get(given.db) ?? { count: 0, before: Number(given.pragma('query_only')) }
    setQueryOnly(given, 1)
    protection.count += 1
    protections.set(given.db, protection)
    this.#isProtecting = true
  }

  close(): void {
    if (this.own !== this.given) (this.own.db as DriverDatabase).close?.()
    const protection = this.#isProtecting ? protections.get(this.given.db) : undefined
    this.#isProtecting = false
    if (protection === undefined || --protection.count > 0) return
    protections.delete(this.given.db)
    if (isOpen(this.given)) setQueryOnly(this.given, protection.before)
  }

  /** Runs the rules. They are synchronous, so whatever uses the program's connection meanwhile is part of them. */
  withoutGiven(rules: () => void): void {
    const { given } = this
    if (given === this.own || !isIdle(given)) {
      rules()
      return
    }
    given.atOnce(() => {
      // The transaction keeps the lock of any read, which `hasRead` then finds.
      given.db.exec('BEGIN')
      try {
        rules()
        if (hasRead(given)) throw badDatabase(usesProgramsConnection)
      } catch (error) {
        if (isWriteOfOther(Object(error).cause ?? error) || hasRead(given))
          throw badDatabase(usesProgramsConnection)
        throw error
      } finally {
        if (given.isInTransaction) given.db.exec('ROLLBACK')
      }
    })
  }

  #requireAlike(): void {
    const [given, own] = [this.given, this.own].map((sql) => [
      ...Array.from(sql.rows(customizations), (row) => String(Object.values(row)[0])),
      `an option that reads integers as ${typeof sql.value('SELECT 1')}`,
    ])
    const extra = given?.find((each) => !own?.includes(each))
    if (extra !== undefined)
      throw badDatabase(
        `db has ${extra}, which the replica's own connection would lack; pass the option open, which returns a new connection with it`,
      )
  }

  /** SQLite ignores the busy timeout when two connections switch at once, so an empty transaction does the waiting. */
  #useWal(): void {
    const { own } = this
    for (const endMs = performance.now() + busyTimeoutMs; ; own.db.exec('BEGIN IMMEDIATE; ROLLBACK')) {
      try {
        if (own.pragma('main.journal_mode = WAL') === 'wal') break
        throw badDatabase('SQLite cannot use WAL mode for this file; put it on a local disk')
      } catch (error) {
        if (!isBusy(error) || performance.now() > endMs) throw error
      }
    }
    // A commit that a power failure undoes is applied again from the log. Checkpoints must reach the disk, even on macOS.
    own.db.exec('PRAGMA synchronous = NORMAL; PRAGMA fullfsync = ON')
  }
}

/** Also gives the connection a busy timeout if it has none. @throws TypeError, ReplicaError */
export function requireUsable(sql: Sql): void {
  if (sql.isInTransaction) throw badDatabase('the connection has an open transaction; none may span an await')
  if (Number(sql.pragma('busy_timeout')) === 0) sql.pragma(`busy_timeout = ${busyTimeoutMs}`)
  if (Array.isArray(sql.row('SELECT 1')))
    throw new TypeError('db: expected a connection without the option returnArrays')
  if (sql.pragma('encoding') !== 'UTF-8') throw badDatabase('the database is not in UTF-8')
}

/** Empties the WAL, which SQLite would replay into any file that later takes the database's name. False if a reader or
 *  another writer is in the way. */
export function checkpoint(sql: Sql): boolean {
  return !hasRead(sql) && Number(sql.atOnce(() => sql.pragma('main.wal_checkpoint(TRUNCATE)'))) === 0
}

function fileOf(sql: Sql): string {
  return String(sql.row('PRAGMA database_list')?.file)
}

/** SQLite applies this pragma when it compiles it, so it also holds if better-sqlite3 refuses to run it during a query. */
function setQueryOnly(sql: Sql, value: number): void {
  unlessBusy(() => sql.db.prepare(`PRAGMA query_only = ${value}`).run())
}

/** The replica holds the write lock, so only another connection can find the database locked or read-only. */
function isWriteOfOther(error: unknown): boolean {
  return isBusy(error) || Object(error).message === 'attempt to write a readonly database'
}

function isOpen(sql: Sql): boolean {
  const { isOpen, open } = sql.db as { isOpen?: boolean; open?: unknown }
  return (isOpen ?? open) === true
}

/** False if the program has closed the connection, or has a transaction or a query open. */
function isIdle(sql: Sql): boolean {
  return isOpen(sql) && !sql.isInTransaction && !hasRead(sql)
}

/** No driver has `sqlite3_txn_state`, but SQLite refuses a checkpoint on a connection that holds a read lock. */
function hasRead(sql: Sql): boolean {
  try {
    sql.db.exec('PRAGMA main.wal_checkpoint(PASSIVE)')
    return false
  } catch (error) {
    return isBusy(error) || Object(error).message === 'database table is locked'
  }
}
