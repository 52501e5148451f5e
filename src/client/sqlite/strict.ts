// Gives every driver the same settings, and refuses state that a restart would lose or that only a commit would check.
// python/diseq/_replica/strict.py is its counterpart.
import { badDatabase } from './errors.ts'
import { replaceFunctions } from './functions.ts'
import { keepRowids } from './rowids.ts'
import { ofApplication, type Sql } from './sql.ts'

/** The flags that change what a statement does, and whose default a driver or a build of SQLite may choose. */
const flags = Object.entries({
  foreign_keys: 1,
  defer_foreign_keys: 0,
  recursive_triggers: 0,
  ignore_check_constraints: 0,
  legacy_alter_table: 0,
  reverse_unordered_selects: 0,
  count_changes: 0,
  full_column_names: 0,
  short_column_names: 1,
  trusted_schema: 1,
})
const hasOtherLike = "SELECT 1 WHERE 'a' NOT LIKE 'A' OR 'é' LIKE 'É'"

/** Comments, literals and quoted names. */
const inert = /--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|(?:'[^']*')+|"[^"]*"|`[^`]*`|\[[^\]]*\]/g
/** Both act on the whole transaction, so their effect would depend on where a page ends. */
const hazards: readonly (readonly [pattern: RegExp, problem: string])[] = [
  [/(?<!\bnot) deferrable initially deferred\b/, 'has a deferred foreign key'],
  [/\b(conflict |or |raise ?\( ?)rollback\b/, 'can roll back the transaction'],
]

export class Strictness {
  readonly #sql: Sql
  #checkedSchema: unknown
  #mayConfigure: boolean

  /** Configures the connection. @param isShared whether the rules can reach it without passing `notice`. */
  constructor(sql: Sql, isShared: boolean) {
    this.#sql = sql
    this.#mayConfigure = isShared
    this.#setFlags()
    replaceFunctions(sql)
  }

  /** Undoes what a failed message has done to the connection, which a rollback does not. */
  reset(): void {
    for (const { name } of [...this.#sql.rows('SELECT name FROM pragma_database_list WHERE seq > 1')])
      this.#sql.prepared('DETACH ?').run(String(name))
    this.#setFlags()
  }

  #setFlags(): void {
    const sql = this.#sql
    for (const [name, value] of flags) sql.db.exec(`PRAGMA ${name} = ${value}`)
    // This pragma also makes LIKE non-deterministic, and so invalid in an index, even if it changes nothing.
    if (sql.row(hasOtherLike)) sql.db.exec('PRAGMA case_sensitive_like = OFF')
    if (sql.row(hasOtherLike))
      throw badDatabase('SQLite cannot reset LIKE during a query; finish every query first')
  }

  /** Reading all settings costs more than most rules, so it starts with the first text that could change one. */
  notice(text: string): void {
    this.#mayConfigure ||= /\b(pragma|attach|temp|temporary)\b/i.test(text)
  }

  /** Call after each message, because a later one may undo the problem. @throws ReplicaError `bad-database` */
  check(): void {
    const isChanged = this.#schemaVersion() !== this.#checkedSchema
    const problem =
      (isChanged ? this.#problemOfSchema() : undefined) ??
      (this.#mayConfigure ? this.#problemOfConnection() : undefined)
    if (problem !== undefined) throw badDatabase(problem)
    // The check at a start only reads, because another worker may hold the lock.
    if (!isChanged || !this.#sql.isInTransaction) return
    keepRowids(this.#sql)
    this.#checkedSchema = this.#schemaVersion()
  }

  #schemaVersion(): unknown {
    return this.#sql.row('PRAGMA schema_version')?.schema_version
  }

  /** Runs the rules. A savepoint ends with its transaction, so it reveals a commit that is followed by `BEGIN`. */
  guard(work: () => void): void {
    this.#sql.db.exec('SAVEPOINT diseq_guard')
    work()
    try {
      this.#sql.db.exec('RELEASE diseq_guard')
    } catch (error) {
      if (!String(error).includes('no such savepoint')) throw error
      throw badDatabase('apply and init must not commit or roll back; use a savepoint')
    }
  }

  #problemOfSchema(): string | undefined {
    const query = `SELECT name, sql FROM sqlite_master WHERE type IN ('table', 'trigger') AND ${ofApplication}`
    for (const { name, sql } of [...this.#sql.rows(query)]) {
      const words = wordsOf(String(sql))
      for (const [pattern, problem] of hazards) if (pattern.test(words)) return `${name} ${problem}`
    }
    return undefined
  }

  #problemOfConnection(): string | undefined {
    const sql = this.#sql
    const changed = flags.find(([name, value]) => Number(sql.value(`PRAGMA ${name}`)) !== value)?.[0]
    if (changed || sql.row(hasOtherLike))
      return `the rules must not change PRAGMA ${changed ?? 'case_sensitive_like'}`
    const outside = sql.value(`SELECT 'the TEMP ' || type || ' ' || name FROM sqlite_temp_master
      WHERE name NOT GLOB 'sqlite_*' UNION ALL SELECT 'the attached database ' || name FROM pragma_database_list WHERE seq > 1`)
    return outside ? `${outside} is not replicated; keep all state in the main database` : undefined
  }
}

/** In lower case with single spaces. Literals and quoted names are emptied. */
function wordsOf(definition: string): string {
  const emptied = (text: string) => (/^[-/]/.test(text) ? ' ' : " '' ")
  return definition.toLowerCase().replace(inert, emptied).replaceAll(')', ') ').replace(/\s+/g, ' ')
}
