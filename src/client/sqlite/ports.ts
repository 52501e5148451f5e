// What a replica needs from SQLite. The user brings the driver, so the library also loads where there is none.

export type SqliteValue = string | number | Uint8Array | null

export interface SqliteStatement {
  run(...values: SqliteValue[]): unknown
  get(...values: SqliteValue[]): unknown
}

/** A connection of `node:sqlite` or better-sqlite3. */
export interface SqliteDatabase {
  /** Runs statements without parameters. */
  exec(sql: string): unknown
  /** Compiles a statement. */
  prepare(sql: string): SqliteStatement
  /** Whether a transaction is open, in `node:sqlite`. */
  readonly isTransaction?: boolean
  /** The same in other drivers. */
  readonly inTransaction?: boolean
}

/** The further methods that both drivers have. Their own types differ too much to require these of the caller. */
export interface DriverDatabase extends SqliteDatabase {
  function(name: string, options: object, run: (...values: SqliteValue[]) => unknown): unknown
  close(): unknown
}
