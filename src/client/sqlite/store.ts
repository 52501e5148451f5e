// A replica's tables in the user's SQLite database. python/diseq/_replica_store.py reads and writes the same ones.
// Every decision is made from the tables within one transaction, so processes may share the file, and die at any point.
import { signedLifeBlocks } from '../signing/sender-verdict.ts'
import type { Entry, SignedMessage } from '../connect/index.ts'
import { toHex } from '../../crypto/portable/hex.ts'
import { type Subject, subjectOf } from '../consumer/cursor.ts'
import { firstValidBlock } from '../consumer/delivery.ts'
import type { Cursor } from '../consumer/index.ts'
import { assert } from '../../util/assert.ts'
import type { Digest } from './compare.ts'
import { canSyncDirectoryOf } from './directory-sync.ts'
import { ReplicaError } from './errors.ts'
import { canonicalJson, firstDigest, nextDigest, type Outcome } from './outcomes.ts'
import type { SqliteDatabase } from './ports.ts'
import { schemaProblems } from './schema.ts'
import { busyTimeoutMs, Sql } from './sql.ts'
import { Strictness } from './strict.ts'

const schema = `
  CREATE TABLE IF NOT EXISTS diseq_state (height INTEGER NOT NULL, cursor TEXT, is_applying INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS diseq_outcomes (number INTEGER PRIMARY KEY, height INTEGER NOT NULL,
    time INTEGER NOT NULL, id TEXT NOT NULL, outcome TEXT NOT NULL, digest BLOB NOT NULL);
  CREATE TABLE IF NOT EXISTS diseq_requests (sender TEXT NOT NULL, key TEXT NOT NULL, id TEXT NOT NULL UNIQUE,
    namespace TEXT NOT NULL, data BLOB NOT NULL, timestamp INTEGER NOT NULL, expires_at INTEGER NOT NULL,
    number INTEGER, PRIMARY KEY (sender, key))`
/** The most outcomes that one call parses, and that one call searches. Each takes milliseconds. */
const outcomesPerRead = 256
const outcomesPerSearch = 50_000
const endedTransaction =
  '; the transaction has ended, so rebuild the database if apply committed or wrote after a rollback'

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

interface Application {
  readonly apply: (entry: Entry) => unknown
  readonly init: () => void
  readonly subject: Subject
  readonly from: number
  readonly to: number
  readonly strict: boolean | undefined
}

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

/** Whether a block could have the request long before its `expiresAt`. Nodes may forget it while it is still valid. */
export function isLongLived({ blocksLeft }: StoredRequest): boolean {
  return blocksLeft > signedLifeBlocks
}

/** The first block that may have the request. */
export function firstBlockOf(request: StoredRequest): number {
  return isLongLived(request) ? 1 : firstValidBlock(request.message.expiresAt)
}

export class Store {
  readonly #db: SqliteDatabase
  readonly #apply: (entry: Entry) => unknown
  readonly #sql: Sql
  readonly #to: number
  readonly #strictness: Strictness | undefined

  constructor(db: SqliteDatabase, { apply, init, subject, from, to, strict }: Application) {
    this.#db = db
    this.#to = to
    this.#sql = new Sql(db)
    this.#apply = apply
    this.#requireNoTransaction()
    if (Number(this.#sql.row('PRAGMA busy_timeout')?.timeout) === 0)
      db.exec(`PRAGMA busy_timeout = ${busyTimeoutMs}`)
    if (Array.isArray(this.#sql.row('SELECT 1')))
      throw new TypeError('db: expected a connection without the option returnArrays')
    this.#strictness = strict ? new Strictness(this.#sql) : undefined
    // A request that is sent and then lost in a power failure would be signed again. FULL does not sync the deletion of
    // a rollback journal, which is the commit, and on macOS a plain fsync leaves the data in the drive's cache.
    // With EXTRA, every such commit fails with SQLITE_IOERR_DIR_FSYNC if the file system cannot sync a directory.
    const canSync = canSyncDirectoryOf(String(this.#sql.row('PRAGMA database_list')?.file))
    db.exec(`PRAGMA synchronous = ${canSync ? 'EXTRA' : 'FULL'}; PRAGMA fullfsync = ON`)
    // OFF ignores a rollback. MEMORY does not, and needs no writable directory either.
    if (this.#sql.row('PRAGMA journal_mode')?.journal_mode === 'off')
      db.exec('PRAGMA main.journal_mode = MEMORY')
    if (!this.#exists()) this.#transaction(() => this.#exists() || this.#create(init))
    this.#strictness?.check()
    const problems = strict === undefined ? schemaProblems(this.#sql, false) : []
    if (problems.length > 0)
      console.warn(
        `diseq: replicas on different drivers may diverge unnoticed: ${problems.join('; ')}. Agree on the option strict with the other members, or pass strict: false`,
      )
    if (strict !== false && this.#sql.row("SELECT 1 WHERE lower('É') != 'É'"))
      console.warn(
        'diseq: this SQLite changes the case of non-ASCII letters, as builds with ICU do; rules that use lower, upper or LIKE diverge from replicas on other builds',
      )
    const { cursor } = this.position()
    if (!this.isSuperseded(cursor) && !isOfSubject(cursor, subject))
      this.#transaction(() => this.#changeSubject(subject, from))
    this.#checkStart(from)
  }

  position(): { readonly height: number; readonly cursor: Cursor | undefined } {
    const { height, cursor, is_applying: isApplying } = this.#sql.row('SELECT * FROM diseq_state') ?? {}
    if (Number(isApplying) !== 0)
      throw new ReplicaError(
        'bad-database',
        'apply or init has ended its transaction, so the database may be inconsistent; rebuild it',
      )
    return { height: Number(height), cursor: cursor ? JSON.parse(String(cursor)) : undefined }
  }

  /** Whether an earlier run, or another worker, has moved on to the namespaces that follow block `to`. */
  isSuperseded(cursor: Cursor | undefined): boolean {
    return cursor !== undefined && cursor.from > this.#to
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
      number && this.#sql.row(`SELECT number, digest FROM diseq_outcomes WHERE number = ${nearest}`, number)
    return row
      ? { number: Number(row.number), digest: toHex(row.digest as Uint8Array) }
      : { number: 0, digest: toHex(firstDigest) }
  }

  /** Some of the next outcomes, or undefined if there are none yet. @throws ReplicaError `pruned` */
  outcomesAfter<Result>(after: number): Applied<Result>[] | undefined {
    const sql =
      'SELECT number, height, time, id, outcome FROM diseq_outcomes WHERE number >= ? ORDER BY number LIMIT 1'
    const found: Applied<Result>[] = []
    this.#sql.atOnce(() => {
      for (let number = after + 1; found.length < outcomesPerRead; number++) {
        const row = this.#sql.row(sql, number)
        if (row === undefined) return
        if (Number(row.number) !== number)
          throw new ReplicaError('pruned', `the outcome of message ${number} is pruned`)
        const [height, time, id] = [Number(row.height), Number(row.time), String(row.id)]
        found.push({ number, height, time, id, outcome: JSON.parse(String(row.outcome)) })
      }
    })
    return found.length > 0 ? found : undefined
  }

  /** It has its outcome only if it was in the table when the message was applied; otherwise see `search`. */
  request(sender: string, key: string): StoredRequest | undefined {
    const row = this.#sql.atOnce(() =>
      this.#sql.row(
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
    const row = this.#sql.row(sql, request.id, firstBlockOf(request))
    return row?.id === request.id ? String(row.outcome) : undefined
  }

  /** One step of a search of all outcomes: the outcome, or the number after which to go on, or null at the end. */
  searchAfter(id: string, after: number): string | number | null {
    const sql =
      'SELECT number, id, outcome FROM diseq_outcomes WHERE number > ? AND (id = ? OR +number >= ?) ORDER BY number LIMIT 1'
    const row = this.#sql.row(sql, after, id, after + outcomesPerSearch)
    if (row === undefined) return null
    return row.id === id ? String(row.outcome) : Number(row.number)
  }

  /** The last block whose outcomes may be missing, because they are pruned or precede the first block; or 0. */
  missingHeight(): number {
    const oldest = this.#sql.row('SELECT number, height FROM diseq_outcomes ORDER BY number LIMIT 1')
    return Number(oldest?.number) > 1 ? Number(oldest?.height) : (this.position().cursor?.from ?? 1) - 1
  }

  /** Does nothing if the key or the id is taken, or if the message has spent half its life waiting for a lock.
   *  @param signedAt the last applied block when it was signed. */
  addRequest(sender: string, key: string, signed: SignedMessage, signedAt: number): void {
    const { id, namespace = '', data, timestamp, expiresAt } = signed
    const insert = this.#sql.prepared(
      'INSERT OR IGNORE INTO diseq_requests VALUES (?, ?, ?, ?, ?, ?, ?, NULL)',
    )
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
        this.#sql.row(`${columns} WHERE time >= ? ORDER BY number LIMIT 1`, beforeMs) ??
        this.#sql.row(`${columns} ORDER BY number DESC LIMIT 1`)
      const [number, height] = [Number(kept?.number ?? 0), Number(kept?.height ?? 0)]
      // Only the blocks up to the last deleted outcome are known to precede that time.
      const last = this.#sql.row(`${columns} WHERE number = ?`, number - 1)
      if (last === undefined) return
      this.#sql
        .prepared(
          `DELETE FROM diseq_requests WHERE expires_at < ? OR id IN
           (SELECT id FROM diseq_outcomes o CROSS JOIN diseq_requests USING (id) WHERE o.number < ?)`,
        )
        .run(Math.min(Number(last.height) + 1, height), number)
      this.#sql.prepared('DELETE FROM diseq_outcomes WHERE number < ?').run(number)
    }, 'at-once')
  }

  /** The numbers, the digest and the keys continue, so all members must change their namespaces at the same block. */
  #changeSubject(subject: Subject, from: number): void {
    const { height, cursor } = this.position()
    if (cursor === undefined || this.isSuperseded(cursor) || isOfSubject(cursor, subject)) return
    const { namespace, namespaces = [namespace], ...position } = cursor
    // After a failure of `apply`, the cursor is that of the last applied message, which may be in any block up to `from`.
    if (from !== height + 1 || cursor.next.height + Math.sign(cursor.next.index) > from)
      throw new ReplicaError(
        'bad-database',
        `the database has applied other namespaces, ${JSON.stringify(namespaces)}, up to block ${height}; to change them, stop every replica at one block with the option to, and pass the next block as from; or rebuild into a new file`,
      )
    this.#sql
      .prepared('UPDATE diseq_state SET cursor = ?')
      .run(JSON.stringify({ ...position, ...subject, from, next: { height: from, index: 0 } }))
  }

  #checkStart(from: number): void {
    const { cursor } = this.position()
    const stored = cursor?.from ?? from
    if (stored === from || this.isSuperseded(cursor)) return
    const sentence = `from is ${from}, but the database reads its namespaces from block ${stored}; pass that, or rebuild into a new file`
    if (this.#strictness) throw new ReplicaError('bad-database', sentence)
    console.warn(`diseq: ${sentence}`)
  }

  #exists(): boolean {
    return this.#sql.row("SELECT 1 FROM sqlite_master WHERE name = 'diseq_state'") !== undefined
  }

  #create(init: () => void): void {
    this.#db.exec(`${schema}; INSERT INTO diseq_state VALUES (0, NULL, 1)`)
    this.#guarded(() => {
      init()
      if (!this.#isInTransaction() || !this.#exists()) throw this.#markInconsistent('init')
    })
    this.#strictness?.check()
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
    if (this.isSuperseded(stored.cursor)) return
    const last = this.#sql.row('SELECT number, digest FROM diseq_outcomes ORDER BY number DESC LIMIT 1')
    const number = Number(last?.number ?? 0)
    if (logOf(stored.cursor ?? cursor) !== logOf(cursor) || number < cursor.number - 1 - entries.length)
      throw new ReplicaError(
        'bad-database',
        'the database belongs to other namespaces or another chain, or has lost outcomes',
      )
    // Another process may have applied some of them.
    const fresh = entries.filter((entry) => entry.number > number)
    if (fresh.length === 0 && height <= stored.height) return
    assert(
      fresh.every((entry, at) => entry.number === number + 1 + at),
      'each message is applied once, in order',
    )
    // A request counts as expired once its last block is applied.
    assert(
      (fresh[0]?.height ?? height) > stored.height,
      'a block that is applied in full has no further message',
    )
    // If `apply` commits, this mark stays, and keeps its messages from being applied twice.
    this.#db.exec('UPDATE diseq_state SET is_applying = 1')
    const insert = this.#sql.prepared('INSERT INTO diseq_outcomes VALUES (?, ?, ?, ?, ?, ?)')
    const link = this.#sql.prepared('UPDATE diseq_requests SET number = ? WHERE id = ?')
    let digest = (last?.digest as Uint8Array | undefined) ?? firstDigest
    this.#guarded(() => {
      for (const entry of fresh) {
        const outcome = this.#outcomeOf(entry)
        digest = nextDigest(digest, entry.id, outcome)
        insert.run(entry.number, entry.height, entry.time, entry.id, outcome, digest)
        if (entry.expiresAt !== undefined) link.run(entry.number, entry.id)
      }
      this.#requireAllWritten(number, fresh)
    })
    const advance = this.#sql.prepared('UPDATE diseq_state SET height = ?, cursor = ?, is_applying = 0')
    advance.run(height, JSON.stringify(cursor))
  }

  #outcomeOf(entry: Entry): string {
    try {
      const outcome = this.#apply(entry)
      if (!this.#isInTransaction()) throw this.#markInconsistent('apply')
      // A later message may undo the problem, and replicas cut their pages differently.
      this.#strictness?.check()
      return canonicalJson(outcome ?? null)
    } catch (cause) {
      // A full disk ends the transaction too, and needs no rebuild, so the database is not marked.
      const isEnded = !(cause instanceof ReplicaError) && !this.#isInTransaction()
      throw failureAt(entry, cause, isEnded ? endedTransaction : '')
    }
  }

  #guarded(work: () => void): void {
    if (this.#strictness) this.#strictness.guard(work)
    else work()
  }

  /** A rollback that is followed by `BEGIN` undoes the mark of the page, or the outcomes before its message. */
  #requireAllWritten(after: number, entries: readonly Entry[]): void {
    const sql =
      'SELECT is_applying, (SELECT count(*) FROM diseq_outcomes WHERE number > ?) AS count FROM diseq_state'
    const { is_applying: isMarked, count } = this.#sql.row(sql, after) ?? {}
    if (isMarked && Number(count) === entries.length) return
    throw failureAt(entries.at(-Number(count)) as Entry, this.#markInconsistent('apply'))
  }

  /** Writes may have been committed without their outcomes, so the database must not be used again. */
  #markInconsistent(name: string): ReplicaError {
    if (this.#isInTransaction()) this.#db.exec('ROLLBACK')
    if (this.#exists()) this.#db.exec('UPDATE diseq_state SET is_applying = 1')
    return new ReplicaError('bad-database', `${name} must not commit or roll back; use a savepoint`)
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
    if (start === 'at-once') this.#sql.atOnce(begin)
    else begin()
    try {
      work()
      this.#db.exec('COMMIT')
    } finally {
      if (this.#isInTransaction()) this.#db.exec('ROLLBACK')
    }
  }
}

function failureAt(entry: Entry, cause: unknown, advice = ''): ReplicaError {
  const place = `message ${entry.number} (block ${entry.height}, index ${entry.index}, id ${entry.id})`
  return new ReplicaError('apply-failed', `apply failed at ${place}: ${String(cause)}${advice}`, {
    cause,
    entry,
  })
}

/** A database without a cursor fits any subject. */
function isOfSubject(cursor: Cursor | undefined, subject: Subject): boolean {
  if (cursor === undefined) return true
  const { namespace, namespaces } = cursor
  return JSON.stringify(subjectOf(namespaces ? { namespaces } : { namespace })) === JSON.stringify(subject)
}

function logOf({ checkpoint, namespace, namespaces, from }: Cursor): string {
  return JSON.stringify([checkpoint.genesis, namespace, namespaces, from])
}
