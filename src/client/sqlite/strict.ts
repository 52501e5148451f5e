// The strict setting: it gives every driver the same pragmas and text, and refuses what would still split replicas.
// python/diseq/_replica_strict.py is its counterpart.
import type { Entry } from '../connect/index.ts'
import { ReplicaError } from './errors.ts'
import { schemaProblems } from './schema.ts'
import { busyTimeoutMs, isBusy, type Sql } from './sql.ts'

/** Those that change what a statement does, and whose default a driver or a build of SQLite may choose. */
const pragmas = [
  'foreign_keys = ON',
  'recursive_triggers = OFF',
  'ignore_check_constraints = OFF',
  'legacy_alter_table = OFF',
  'reverse_unordered_selects = OFF',
  'count_changes = OFF',
  'full_column_names = OFF',
  'short_column_names = ON',
]

export class Strictness {
  readonly #sql: Sql
  #checkedVersion: unknown

  /** Configures the connection. */
  constructor(sql: Sql) {
    this.#sql = sql
    if (sql.row('PRAGMA encoding')?.encoding !== 'UTF-8') throw refusal('the database is not in UTF-8')
    this.#useWal()
    for (const pragma of pragmas) sql.db.exec(`PRAGMA ${pragma}`)
    const hasOtherLike = () => sql.row("SELECT 1 WHERE 'a' NOT LIKE 'A' OR 'é' LIKE 'É'") !== undefined
    // This pragma also makes LIKE non-deterministic, and so invalid in an index, even if it changes nothing.
    if (hasOtherLike()) sql.db.exec('PRAGMA case_sensitive_like = OFF')
    if (hasOtherLike()) throw refusal('SQLite cannot reset LIKE during a query; finish every query first')
  }

  /** Cheap unless the schema has changed. @throws ReplicaError `bad-database` */
  check(): void {
    const version = this.#sql.row('PRAGMA schema_version')?.schema_version
    const problems = version === this.#checkedVersion ? [] : schemaProblems(this.#sql, true)
    if (this.#sql.row('PRAGMA defer_foreign_keys')?.defer_foreign_keys)
      problems.push('foreign keys must not be deferred')
    if (problems.length > 0) throw refusal(problems.join('; '))
    this.#checkedVersion = version
  }

  /** Runs the user's code. A savepoint ends with its transaction, so it reveals a commit that is followed by `BEGIN`. */
  guard(work: () => void): void {
    this.#sql.db.exec('SAVEPOINT diseq_guard')
    work()
    try {
      this.#sql.db.exec('RELEASE diseq_guard')
    } catch (error) {
      if (!String(error).includes('no such savepoint')) throw error
      throw refusal('apply and init must not commit or roll back; use a savepoint')
    }
  }

  /** SQLite ignores the busy timeout when two connections switch at once, so an empty transaction does the waiting. */
  #useWal(): void {
    for (const endMs = performance.now() + busyTimeoutMs; ; ) {
      try {
        this.#sql.db.exec('PRAGMA main.journal_mode = WAL')
        return
      } catch (error) {
        if (!isBusy(error) || performance.now() > endMs) throw error
        this.#sql.db.exec('BEGIN IMMEDIATE; ROLLBACK')
      }
    }
  }
}

/** Node 22 and many SQL functions cut text at a NUL, so it is replaced as an invalid byte is. */
export function withoutNul(entry: Entry): Entry {
  if (!entry.content.includes(0) && !entry.namespace.includes('\0')) return entry
  const replaced = (text: string) => text.replaceAll('\0', '\ufffd')
  const copy = { ...entry, namespace: replaced(entry.namespace), text: replaced(entry.text) }
  return Object.defineProperty(copy, 'json', {
    get: () => entry.json,
    set: (value: unknown) => Reflect.set(entry, 'json', value),
    configurable: true,
  })
}

function refusal(why: string): ReplicaError {
  return new ReplicaError('bad-database', `strict: ${why}`)
}
