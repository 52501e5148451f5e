// A replica's tables in the user's SQLite database. python/diseq/_replica_store.py reads and writes the same ones.
// Every decision is made from the tables within one transaction, so processes may share the file, and die at any point.
import { signedLifeBlocks } from '../client/index.ts'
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
  readonly id: string
  readonly message: Omit<SignedMessage, 'id'>
  /** As canonical JSON, once the message is applied. */
  readonly outcome: string | undefined
  /** Whether this database, or the one that the request comes from, has applied it. */
  readonly wasApplied: boolean
  /** From the last applied block to the message's `expiresAt`. */
  readonly blocksLeft: number
}

interface PageEnd {
  /** The last block that is read in full. */
  readonly height: number
  readonly cursor: Cursor
}

/** Drivers agree only on SQLite's own text. The second is that of better-sqlite3 while an iterator is open. */
const busyTexts = ['database is locked', 'This database connection is busy executing a query']

/** Whether another connection's lock, or an unfinished query, is in the way. */
export function isBusy(error: unknown): boolean {
  return busyTexts.includes(Object(error).message)
}

/** Whether a block could have the request long before its `expiresAt`. Nodes may forget it while it is still valid. */
export function isLongLived({ blocksLeft }: StoredRequest): boolean {
  return blocksLeft > signedLifeBlocks
}

/** The first block that may have the request. */
export function firstBlockOf(request: StoredRequest): number {
  return isLongLived(request) ? 1 : Math.max(1, request.message.expiresAt - signedLifeBlocks + 1)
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
      this.#transaction(() => this.#applyPage(entries, end), 'at-once')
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

  /** It has its outcome only if it was in the table when the message was applied; otherwise see `search`. */
  request(sender: string, key: string): StoredRequest | undefined {
    const row = this.#atOnce(() =>
      this.#row(
        `SELECT r.id, r.number, data, namespace, timestamp, expires_at, outcome,
         expires_at - (SELECT height FROM diseq_state) AS blocks_left
       FROM diseq_requests r LEFT JOIN diseq_outcomes o ON o.number = r.number AND o.id = r.id
       WHERE sender = ? AND key = ?`,
        sender,
        key,
      ),
    )
    if (row === undefined) return undefined
    const message = {
      data: row.data as Uint8Array,
      namespace: String(row.namespace),
      timestamp: Number(row.timestamp),
      expiresAt: Number(row.expires_at),
    }
    return {
      id: String(row.id),
      message,
      outcome: row.outcome?.toString(),
      wasApplied: row.number !== null,
      blocksLeft: Number(row.blocks_left),
    }
  }

  /** Finds an outcome by id, because a request may come from another database, with no number or a wrong one. It reads
   *  only the outcomes since the request's first block. An index of ids would slow down every page. */
  search(request: StoredRequest): string | undefined {
    const sql =
      'SELECT id, outcome FROM diseq_outcomes WHERE id = ? OR height < ? ORDER BY number DESC LIMIT 1'
    const row = this.#row(sql, request.id, firstBlockOf(request))
    return row?.id === request.id ? String(row.outcome) : undefined
  }

  /** The last block whose outcomes may be missing, because they are pruned or precede the first block; or 0. */
  missingHeight(): number {
    const oldest = this.#row('SELECT number, height FROM diseq_outcomes ORDER BY number LIMIT 1')
    return Number(oldest?.number) > 1 ? Number(oldest?.height) : (this.position().cursor?.from ?? 1) - 1
  }

  /** Does nothing if the key or the id is taken, or if the message has spent half its life waiting for a lock.
   *  @param signedAt the last applied block when it was signed. */
  addRequest(sender: string, key: string, signed: SignedMessage, signedAt: number): void {
    const { id, namespace = '', data, timestamp, expiresAt } = signed
    const insert = this.#prepared('INSERT OR IGNORE INTO diseq_requests VALUES (?, ?, ?, ?, ?, ?, ?, NULL)')
    this.#transaction(() => {
      const isStale = signedAt < expiresAt && this.position().height > (signedAt + expiresAt) / 2
      if (!isStale) insert.run(sender, key, id, namespace, data, timestamp, expiresAt)
    }, 'at-once')
  }

  /** Keeps the last outcome, from which the digest continues. A request goes with the outcome that has its id. */
  prune(beforeMs: number): void {
    const columns = 'SELECT number, height FROM diseq_outcomes'
    this.#transaction(() => {
      const kept =
        this.#row(`${columns} WHERE time >= ? ORDER BY number LIMIT 1`, beforeMs) ??
        this.#row(`${columns} ORDER BY number DESC LIMIT 1`)
      const [number, height] = [Number(kept?.number ?? 0), Number(kept?.height ?? 0)]
      // The giver of a snapshot may have pruned beyond this time, so the requests before `height` need not be old.
      if (this.#row(`${columns} WHERE number < ?`, number) === undefined) return
      this.#prepared(
        `DELETE FROM diseq_requests WHERE expires_at < ? OR id IN
           (SELECT id FROM diseq_outcomes o CROSS JOIN diseq_requests USING (id) WHERE o.number < ?)`,
      ).run(height, number)
      this.#prepared('DELETE FROM diseq_outcomes WHERE number < ?').run(number)
    })
  }

  /** Fails instead of waiting for a lock, because SQLite's wait blocks the whole thread. */
  #atOnce<T>(work: () => T): T {
    // This pragma runs when it is compiled, so its statements cannot be reused.
    const pragma = (value = '') => this.#db.prepare(`PRAGMA busy_timeout ${value}`).get() as Row
    const { timeout } = pragma()
    pragma('= 0')
    try {
      return work()
    } finally {
      pragma(`= ${timeout}`)
    }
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

  #transaction(work: () => unknown, start?: 'at-once'): void {
    this.#requireNoTransaction()
    const begin = () => this.#db.exec('BEGIN IMMEDIATE')
    if (start === 'at-once') this.#atOnce(begin)
    else begin()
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
