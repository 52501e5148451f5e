// A replica's tables in the user's SQLite database. python/diseq/_replica_store.py reads and writes the same ones.
// Every decision is made from the tables within one transaction, so processes may share the file, and die at any point.
import type { Entry, SignedMessage } from '../connect/index.ts'
import { toHex } from '../crypto/portable/hex.ts'
import type { Cursor } from '../light/index.ts'
import type { Digest } from './compare.ts'
import { ReplicaError } from './errors.ts'
import { canonicalJson, firstDigest, nextDigest } from './outcomes.ts'
import type { SqliteDatabase, SqliteStatement, SqliteValue } from './ports.ts'

const schema = `
  CREATE TABLE IF NOT EXISTS diseq_state (height INTEGER NOT NULL, cursor TEXT, is_applying INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS diseq_outcomes (number INTEGER PRIMARY KEY, height INTEGER NOT NULL,
    time INTEGER NOT NULL, id TEXT NOT NULL, outcome TEXT NOT NULL, digest BLOB NOT NULL);
  CREATE TABLE IF NOT EXISTS diseq_requests (sender TEXT NOT NULL, key TEXT NOT NULL, id TEXT NOT NULL UNIQUE,
    namespace TEXT NOT NULL, data BLOB NOT NULL, timestamp INTEGER NOT NULL, expires_at INTEGER NOT NULL,
    number INTEGER, PRIMARY KEY (sender, key))`
const synchronousFull = 2
const busyTimeoutMs = 5_000

/** Integers are bigints if the user has configured the connection that way. */
type Row = Readonly<Record<string, SqliteValue | bigint | null>>

export interface StoredRequest {
  readonly message: Omit<SignedMessage, 'id'>
  /** As canonical JSON, once the message is applied. */
  readonly outcome: string | undefined
  readonly hasExpired: boolean
}

interface PageEnd {
  /** The last block that is read in full. */
  readonly height: number
  readonly cursor: Cursor
}

/** Whether another connection has held a lock for too long. Drivers agree only on SQLite's own text. */
export function isBusy(error: unknown): boolean {
  return Object(error).message === 'database is locked'
}

export class Store {
  readonly #db: SqliteDatabase
  readonly #apply: (entry: Entry) => unknown
  readonly #statements = new Map<string, SqliteStatement>()

  constructor(db: SqliteDatabase, apply: (entry: Entry) => unknown, init: () => void) {
    this.#db = db
    this.#apply = apply
    this.#requireNoTransaction()
    if (Number(this.#row('PRAGMA busy_timeout')?.timeout) === 0)
      db.exec(`PRAGMA busy_timeout = ${busyTimeoutMs}`)
    // A request that is sent and then lost in a power failure would be signed again.
    const synchronous = Number(this.#row('PRAGMA synchronous')?.synchronous)
    db.exec(`PRAGMA synchronous = ${Math.max(synchronousFull, synchronous)}`)
    if (!this.#exists()) this.#transaction(() => this.#exists() || this.#create(init))
  }

  position(): { readonly height: number; readonly cursor: Cursor | undefined } {
    const { height, cursor, is_applying: isApplying } = this.#row('SELECT * FROM diseq_state') ?? {}
    if (Number(isApplying) !== 0)
      throw new ReplicaError(
        'bad-database',
        'apply or init has ended its transaction, so the database may be inconsistent; rebuild it',
      )
    return { height: Number(height), cursor: cursor ? JSON.parse(String(cursor)) : undefined }
  }

  /** Applies a page. If `apply` fails, the replica ends up just before that message, however pages were cut. */
  commit(entries: readonly Entry[], end: PageEnd): void {
    try {
      this.#transaction(() => this.#applyPage(entries, end))
    } catch (error) {
      const failed = error instanceof ReplicaError ? error.entry : undefined
      if (failed !== undefined) this.#commitBefore(failed, entries)
      throw error
    }
  }

  /** After this message, or the nearest one that is retained. */
  digest(number: number): Digest {
    const nearest =
      'max((SELECT min(number) FROM diseq_outcomes), min(?, (SELECT max(number) FROM diseq_outcomes)))'
    const row =
      number && this.#row(`SELECT number, digest FROM diseq_outcomes WHERE number = ${nearest}`, number)
    return row
      ? { number: Number(row.number), digest: toHex(row.digest as Uint8Array) }
      : { number: 0, digest: toHex(firstDigest) }
  }

  request(sender: string, key: string): StoredRequest | undefined {
    const row = this.#row(
      `SELECT data, namespace, timestamp, expires_at, outcome,
         r.number IS NULL AND expires_at <= (SELECT height FROM diseq_state) AS has_expired
       FROM diseq_requests r LEFT JOIN diseq_outcomes o ON o.number = r.number AND o.id = r.id
       WHERE sender = ? AND key = ?`,
      sender,
      key,
    )
    if (row === undefined) return undefined
    const message = {
      data: row.data as Uint8Array,
      namespace: String(row.namespace),
      timestamp: Number(row.timestamp),
      expiresAt: Number(row.expires_at),
    }
    return { message, outcome: row.outcome?.toString(), hasExpired: Boolean(row.has_expired) }
  }

  /** Does nothing if the key or the id is taken. */
  addRequest(
    sender: string,
    key: string,
    { id, namespace = '', data, timestamp, expiresAt }: SignedMessage,
  ): void {
    const insert = this.#prepared('INSERT OR IGNORE INTO diseq_requests VALUES (?, ?, ?, ?, ?, ?, ?, NULL)')
    this.#transaction(() => insert.run(sender, key, id, namespace, data, timestamp, expiresAt))
  }

  /** Keeps the last outcome, from which the digest continues. A request goes with its outcome. */
  prune(beforeMs: number): void {
    const columns = 'SELECT number, height FROM diseq_outcomes'
    this.#transaction(() => {
      const kept =
        this.#row(`${columns} WHERE time >= ? ORDER BY number LIMIT 1`, beforeMs) ??
        this.#row(`${columns} ORDER BY number DESC LIMIT 1`)
      const [number, height] = [Number(kept?.number ?? 0), Number(kept?.height ?? 0)]
      this.#prepared('DELETE FROM diseq_outcomes WHERE number < ?').run(number)
      const where = 'number < ? OR number IS NULL AND expires_at < ?'
      this.#prepared(`DELETE FROM diseq_requests WHERE ${where}`).run(number, height)
    })
  }

  #exists(): boolean {
    return this.#row("SELECT 1 FROM sqlite_master WHERE name = 'diseq_state'") !== undefined
  }

  #create(init: () => void): void {
    this.#db.exec(`${schema}; INSERT INTO diseq_state VALUES (0, NULL, 1)`)
    init()
    this.#requireSameTransaction('init')
    this.#db.exec('UPDATE diseq_state SET is_applying = 0')
  }

  #commitBefore(failed: Entry, entries: readonly Entry[]): void {
    const before = entries.slice(0, entries.indexOf(failed))
    const cursor = before.at(-1)?.cursor
    try {
      if (cursor) this.#transaction(() => this.#applyPage(before, { height: failed.height - 1, cursor }))
    } catch {
      // The first failure is the one to report, and the next start applies these messages.
    }
  }

  #applyPage(entries: readonly Entry[], { height, cursor }: PageEnd): void {
    const stored = this.position()
    const last = this.#row('SELECT number, digest FROM diseq_outcomes ORDER BY number DESC LIMIT 1')
    const number = Number(last?.number ?? 0)
    if (logOf(stored.cursor ?? cursor) !== logOf(cursor) || number < cursor.number - 1 - entries.length)
      throw new ReplicaError(
        'bad-database',
        'the database belongs to other namespaces or another chain, or has lost outcomes',
      )
    // Another process may have applied some of them.
    const fresh = entries.filter((entry) => entry.number > number)
    if (fresh.length === 0 && height <= stored.height) return
    // If `apply` commits, this mark stays, and keeps its messages from being applied twice.
    this.#db.exec('UPDATE diseq_state SET is_applying = 1')
    const insert = this.#prepared('INSERT INTO diseq_outcomes VALUES (?, ?, ?, ?, ?, ?)')
    const link = this.#prepared('UPDATE diseq_requests SET number = ? WHERE id = ?')
    let digest = (last?.digest as Uint8Array | undefined) ?? firstDigest
    for (const entry of fresh) {
      const outcome = this.#outcomeOf(entry)
      digest = nextDigest(digest, entry.id, outcome)
      insert.run(entry.number, entry.height, entry.time, entry.id, outcome, digest)
      if (entry.expiresAt !== undefined) link.run(entry.number, entry.id)
    }
    const advance = this.#prepared('UPDATE diseq_state SET height = ?, cursor = ?, is_applying = 0')
    advance.run(height, JSON.stringify(cursor))
  }

  #outcomeOf(entry: Entry): string {
    try {
      const outcome = this.#apply(entry)
      this.#requireSameTransaction('apply')
      return canonicalJson(outcome ?? null)
    } catch (cause) {
      const place = `message ${entry.number} (block ${entry.height}, index ${entry.index}, id ${entry.id})`
      throw new ReplicaError('apply-failed', `apply failed at ${place}: ${String(cause)}`, { cause, entry })
    }
  }

  #requireSameTransaction(name: string): void {
    if (this.#isInTransaction()) return
    if (this.#exists()) this.#db.exec('UPDATE diseq_state SET is_applying = 1')
    throw new ReplicaError('bad-database', `${name} must not commit or roll back; use a savepoint`)
  }

  #requireNoTransaction(): void {
    if (this.#isInTransaction())
      throw new ReplicaError('bad-database', 'the connection has an open transaction; none may span an await')
  }

  #isInTransaction(): boolean {
    const isOpen = this.#db.isTransaction ?? this.#db.inTransaction
    if (isOpen === undefined)
      throw new TypeError('db: expected a connection of node:sqlite or better-sqlite3')
    return isOpen
  }

  #transaction(work: () => unknown): void {
    this.#requireNoTransaction()
    this.#db.exec('BEGIN IMMEDIATE')
    try {
      work()
      this.#db.exec('COMMIT')
    } finally {
      if (this.#isInTransaction()) this.#db.exec('ROLLBACK')
    }
  }

  #row(sql: string, ...values: SqliteValue[]): Row | undefined {
    return (this.#prepared(sql).get(...values) ?? undefined) as Row | undefined
  }

  #prepared(sql: string): SqliteStatement {
    const statement = this.#statements.get(sql) ?? this.#db.prepare(sql)
    this.#statements.set(sql, statement)
    return statement
  }
}

function logOf({ checkpoint, namespace, namespaces, from }: Cursor): string {
  return JSON.stringify([checkpoint.genesis, namespace, namespaces, from])
}
