// Finds what in a schema is known to split replicas. test/vectors/replica-tables.json holds Python to the same findings.
import { callProblems, tokensOf, unquoted } from './determinism.ts'
import { ofApplication, type Sql } from './sql.ts'

/** Comments, literals and quoted names. */
const inert = /--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|(?:'[^']*')+|"[^"]*"|`[^`]*`|\[[^\]]*\]/g

const hazards: readonly (readonly [pattern: RegExp, problem: string])[] = [
  [/^create virtual|^create table(?![\s\S]*\)[^)]*\bstrict\b[^)]*$)/, 'is not STRICT'],
  [/(?<!\bnot) deferrable initially deferred\b/, 'has a deferred foreign key'],
  [/\b(conflict |or |raise ?\( ?)rollback\b/, 'can roll back the transaction'],
]
const foreignKey = [/\breferences\b/, 'has a foreign key, which only some drivers enforce'] as const

interface Definition {
  readonly name: string
  readonly isView: boolean
  readonly text: string
  readonly tokens: readonly string[]
}

/** One phrase for each finding in the tables, the triggers, and the views that triggers use. */
export function schemaProblems(sql: Sql, isStrict: boolean): string[] {
  const patterns = isStrict ? hazards : [...hazards, foreignKey]
  return affectingTables(definitionsOf(sql)).flatMap(({ name, text, tokens }) => {
    const words = wordsOf(text)
    const found = patterns.filter(([pattern]) => pattern.test(words)).map(([, problem]) => problem)
    return [...found, ...callProblems(sql, tokens)].map((problem) => `${name} ${problem}`)
  })
}

function definitionsOf(sql: Sql): Definition[] {
  const query = `SELECT rowid AS position, name, type, sql FROM sqlite_master
    WHERE rowid > ? AND type IN ('table', 'trigger', 'view') AND ${ofApplication} ORDER BY rowid LIMIT 1`
  const definitions: Definition[] = []
  for (let row = sql.row(query, 0); row !== undefined; row = sql.row(query, Number(row.position))) {
    const text = String(row.sql)
    definitions.push({ name: String(row.name), isView: row.type === 'view', text, tokens: tokensOf(text) })
  }
  return definitions
}

/** A view that no trigger reads, even through other views, may serve the application's queries as it likes. */
function affectingTables(all: readonly Definition[]): Definition[] {
  const reached = new Set(all.filter(({ isView }) => !isView))
  for (const { tokens } of reached) {
    const names = new Set(tokens[1] === 'table' ? [] : tokens.map(unquoted))
    for (const each of all) if (names.has(each.name.toLowerCase())) reached.add(each)
  }
  return all.filter((each) => reached.has(each))
}

/** In lower case with single spaces. Literals and quoted names are emptied. */
function wordsOf(definition: string): string {
  const emptied = (text: string) => (/^[-/]/.test(text) ? ' ' : " '' ")
  return definition.toLowerCase().replace(inert, emptied).replaceAll(')', ') ').replace(/\s+/g, ' ')
}
