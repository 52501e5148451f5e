// Writes a replica's tables. python/diseq/_replica/store.py writes the same ones. Every decision is made from the tables
// within one transaction, so processes may share the file, and die at any point.
import { assert } from '../../util/assert.ts'
import type { Entry } from '../connect/index.ts'
import { type Subject, subjectOfSelection } from '../consumer/cursor.ts'
import type { Cursor } from '../consumer/index.ts'
import { Connections, checkpoint, requireUsable } from './connections.ts'
import { badDatabase, ReplicaError } from './errors.ts'
import { firstDigest, nextDigest } from './outcomes.ts'
import type { SqliteDatabase } from './ports.ts'
import { positionIn } from './queries.ts'
import { type Program, Rules } from './rules.ts'
import { firstTables, laterTables, requireSameStart } from './schema.ts'
import { Sql } from './sql.ts'

const checkpointRetryMs = 250
const endedTransaction =
  '; the transaction has ended, so rebuild the database if apply committed or wrote after a rollback'

interface Application extends Program {
  readonly open: (() => SqliteDatabase) | undefined
  readonly subject: Subject
  readonly from: number
  readonly to: number
}

interface PageEnd {
  /** The last block that is read in full. */
  readonly height: number
  readonly cursor: Cursor
}

export class Store {
  readonly #connections: Connections
  readonly #rules: Rules
  readonly #to: number
  #sql: Sql
  #isClosed = false
  #checkpointTimer: ReturnType<typeof setTimeout> | undefined

  constructor(db: SqliteDatabase, application: Application) {
    const { open, subject, from, to, firstVersion } = application
    const given = new Sql(db)
    requireUsable(given)
    requireSameStart(given, firstVersion)
    this.#to = to
    this.#connections = new Connections(given, open)
    this.#sql = this.#connections.own
    try {
      this.#rules = new Rules(this.#sql, application, open !== undefined || this.#sql === given)
      if (!this.#sql.has('diseq_rules')) this.#transaction(() => this.#create(from, firstVersion))
      const { cursor } = positionIn(this.#sql)
      this.#rules.requireKnown()
      if (!this.isSuperseded(cursor) && !isOfSubject(cursor, subject))
        this.#transaction(() => this.#changeSubject(subject, from))
      this.#checkStart(from)
      this.#connections.protectGiven()
    } catch (error) {
      this.close()
      throw error
    }
  }

  /** For reading: the replica's connection, and the program's once that is closed. */
  get sql(): Sql {
    return this.#sql
  }

  close(): void {
    if (!this.#isClosed) this.#connections.close()
    clearTimeout(this.#checkpointTimer)
    this.#isClosed = true
    this.#sql = this.#connections.given
  }

  /** By the tables as they are now. Null once the replica has stopped, because its rules then have no connection. */
  ownerOf(sender: string): string | null {
    return this.#isClosed ? null : this.#sql.snapshot(() => this.#rules.ownerOf(sender))
  }

  /** Whether an earlier run, or another worker, has moved on to the namespaces that follow block `to`. */
  isSuperseded(cursor: Cursor | undefined): boolean {
    return cursor !== undefined && cursor.from > this.#to
  }

  /** Applies a page. If a message stops the replica, it ends up just before that message, however pages were cut. */
  commit(entries: readonly Entry[], end: PageEnd): void {
    try {
      this.#transaction(() => this.#applyPage(entries, end), 'at-once')
    } catch (error) {
      const failed = error instanceof ReplicaError ? error.entry : undefined
      if (failed !== undefined) this.#commitBefore(failed, entries)
      throw error
    }
  }

  /** Keeps the last outcome, from which the digest continues. Keys stay, because members prune at different times. */
  prune(beforeMs: number): void {
    const kept = `coalesce((SELECT number FROM diseq_outcomes WHERE time >= ? ORDER BY number LIMIT 1),
      (SELECT max(number) FROM diseq_outcomes))`
    const prune = this.#sql.prepared(`DELETE FROM diseq_outcomes WHERE number < ${kept}`)
    this.#transaction(() => prune.run(beforeMs), 'at-once')
  }

  /** The numbers, the digest and the keys continue, so all members must change their namespaces at the same block. */
  #changeSubject(subject: Subject, from: number): void {
    const { height, cursor } = positionIn(this.#sql)
    if (cursor === undefined || this.isSuperseded(cursor) || isOfSubject(cursor, subject)) return
    const { namespace, namespaces = [namespace], ...position } = cursor
    // After a failure of `apply`, the cursor is that of the last applied message, which may be in any block up to `from`.
    if (from !== height + 1 || cursor.next.height + Math.sign(cursor.next.index) > from)
      throw badDatabase(
        `the database has applied other namespaces, ${JSON.stringify(namespaces)}, up to block ${height}; to change them, stop every replica at one block with the option to, and pass the next block as from; or rebuild into a new file`,
      )
    this.#sql
      .prepared('UPDATE diseq_state SET cursor = ?')
      .run(JSON.stringify({ ...position, ...subject, from, next: { height: from, index: 0 } }))
  }

  #checkStart(from: number): void {
    const { cursor } = positionIn(this.#sql)
    const first = Number(this.#sql.value('SELECT first_height FROM diseq_state'))
    // A step that later namespaces have superseded is done only if the database began no later than the step.
    const stored = this.isSuperseded(cursor) ? Math.max(first, from) : (cursor?.from ?? first)
    if (stored !== from)
      throw badDatabase(
        `from is ${from}, but the database reads its namespaces from block ${stored}; pass that, or rebuild into a new file`,
      )
  }

  /** Creates the tables, or those that an earlier release lacks. Another process may have been faster. */
  #create(from: number, version: number): void {
    const sql = this.#sql
    if (sql.has('diseq_rules')) return
    const isNew = !sql.has('diseq_state')
    if (isNew) sql.db.exec(`${firstTables}; ${laterTables(from, version)}`)
    // Earlier releases did not record the first block, and a cursor has only that of its namespaces.
    else sql.db.exec(laterTables(positionIn(sql).cursor ? 1 : from, 0))
    // An earlier database that is refused stays as it was.
    this.#rules.requireKnown()
    if (!isNew) return
    this.#runRules(() => {
      this.#rules.init()
      if (!sql.isInTransaction || !sql.has('diseq_state')) throw this.#markInconsistent('init')
      this.#rules.check()
    })
    sql.db.exec('UPDATE diseq_state SET is_applying = 0, first_version = (SELECT version FROM diseq_rules)')
  }

  #runRules(work: () => void): void {
    this.#connections.withoutGiven(() => this.#rules.run(work))
  }

  #commitBefore(failed: Entry, entries: readonly Entry[]): void {
    const before = entries.slice(0, entries.indexOf(failed))
    const cursor = before.at(-1)?.cursor
    try {
      this.#rules.reset()
      if (cursor) this.#transaction(() => this.#applyPage(before, { height: failed.height - 1, cursor }))
    } catch {
      // The first failure is the one to report, and the next start applies these messages.
    }
  }

  #applyPage(entries: readonly Entry[], { height, cursor }: PageEnd): void {
    const sql = this.#sql
    const stored = positionIn(sql)
    if (this.isSuperseded(stored.cursor)) return
    const last = sql.row('SELECT number, digest FROM diseq_outcomes ORDER BY number DESC LIMIT 1')
    const number = Number(last?.number ?? 0)
    if (logOf(stored.cursor ?? cursor) !== logOf(cursor) || number < cursor.number - 1 - entries.length)
      throw badDatabase('the database belongs to other namespaces or another chain, or has lost outcomes')
    // Another process may have applied some of them, even with later rules.
    this.#rules.requireKnown()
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
    if (fresh.length > 0)
      this.#applyAll(fresh, number, (last?.digest as Uint8Array | undefined) ?? firstDigest)
    const advance = sql.prepared('UPDATE diseq_state SET height = ?, cursor = ?, is_applying = 0')
    advance.run(height, JSON.stringify(cursor))
  }

  #applyAll(entries: readonly Entry[], after: number, lastDigest: Uint8Array): void {
    const sql = this.#sql
    // If `apply` commits, this mark stays, and keeps its messages from being applied twice.
    sql.db.exec('UPDATE diseq_state SET is_applying = 1')
    const insert = sql.prepared('INSERT INTO diseq_outcomes VALUES (?, ?, ?, ?, ?, ?)')
    // Within a page, the last inserted rowid is the previous message's number. This makes it so at the start too.
    if (after > 0)
      sql.prepared('REPLACE INTO diseq_outcomes SELECT * FROM diseq_outcomes WHERE number = ?').run(after)
    else sql.db.exec("INSERT INTO diseq_outcomes VALUES (0, 0, 0, '', '', ''); DELETE FROM diseq_outcomes")
    let digest = lastDigest
    this.#runRules(() => {
      for (const entry of entries) {
        const outcome = this.#outcomeOf(entry)
        digest = nextDigest(digest, entry.id, outcome)
        insert.run(entry.number, entry.height, entry.time, entry.id, outcome, digest)
      }
      this.#requireAllWritten(after, entries)
    })
  }

  #outcomeOf(entry: Entry): string {
    try {
      const outcome = this.#rules.outcomeOf(entry)
      if (!this.#sql.isInTransaction) throw this.#markInconsistent('apply')
      this.#rules.check()
      return outcome
    } catch (cause) {
      if (cause instanceof ReplicaError && cause.code === 'outdated')
        throw new ReplicaError('outdated', `from ${placeOf(entry)} on, ${cause.message}`, { entry })
      // A full disk ends the transaction too, and needs no rebuild, so the database is not marked.
      const isEnded = !(cause instanceof ReplicaError) && !this.#sql.isInTransaction
      throw failureAt(entry, cause, isEnded ? endedTransaction : '')
    }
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
    const sql = this.#sql
    if (sql.isInTransaction) sql.db.exec('ROLLBACK')
    if (sql.has('diseq_state')) sql.db.exec('UPDATE diseq_state SET is_applying = 1')
    return badDatabase(`${name} must not commit or roll back; use a savepoint`)
  }

  #transaction(work: () => unknown, start?: 'at-once'): void {
    const sql = this.#sql
    if (sql.isInTransaction)
      throw badDatabase('the connection has an open transaction; none may span an await')
    const begin = () => sql.db.exec('BEGIN IMMEDIATE')
    if (start === 'at-once') sql.atOnce(begin)
    else begin()
    try {
      work()
      sql.db.exec('COMMIT')
    } finally {
      if (sql.isInTransaction) sql.db.exec('ROLLBACK')
    }
    this.#checkpoint()
  }

  /** Tries until it succeeds, because an idle chain brings no further page. */
  #checkpoint(): void {
    clearTimeout(this.#checkpointTimer)
    if (checkpoint(this.#sql) || this.#isClosed) return
    this.#checkpointTimer = setTimeout(() => {
      try {
        this.#checkpoint()
      } catch {
        // The next page's checkpoint reports a failing disk.
      }
    }, checkpointRetryMs)
  }
}

function placeOf({ number, height, index, id }: Entry): string {
  return `message ${number} (block ${height}, index ${index}, id ${id})`
}

function failureAt(entry: Entry, cause: unknown, advice = ''): ReplicaError {
  const sentence = `apply failed at ${placeOf(entry)}: ${String(cause)}${advice}`
  return new ReplicaError('apply-failed', sentence, { cause, entry })
}

/** A database without a cursor fits any subject. */
function isOfSubject(cursor: Cursor | undefined, subject: Subject): boolean {
  if (cursor === undefined) return true
  const { namespace, namespaces } = cursor
  const stored = namespaces ? subjectOfSelection(namespaces) : { namespace }
  return JSON.stringify(stored) === JSON.stringify(subject)
}

function logOf({ checkpoint, namespace, namespaces, from }: Cursor): string {
  return JSON.stringify([checkpoint.genesis, namespace, namespaces, from])
}
