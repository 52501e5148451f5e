// Finds what in a schema is known to split replicas. test/vectors/replica-tables.json holds Python to the same findings.
import { ofApplication, type Sql } from './sql.ts'

/** Comments, literals and quoted names. */
const inert = /--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|(?:'[^']*')+|"[^"]*"|`[^`]*`|\[[^\]]*\]/g
const timeFunction = String.raw`\b(date|time|datetime|julianday|unixepoch|strftime|timediff)\s*\(`

const hazards: readonly (readonly [pattern: RegExp, problem: string])[] = [
  [/^create virtual|^create table(?![\s\S]*\)[^)]*\bstrict\b[^)]*$)/, 'is not STRICT'],
  [/(?<!\bnot) deferrable initially deferred\b/, 'has a deferred foreign key'],
  [/\b(conflict |or |raise ?\( ?)rollback\b/, 'can roll back the transaction'],
  [
    new RegExp(
      String.raw`\bcurrent_(date|time|timestamp)\b|\brandom(blob)? ?\(|\bstrftime ?\( ?'' ?\)|${timeFunction}( ?\)|[^)]*'\w+')`,
    ),
    'depends on the clock, the time zone or random numbers',
  ],
]
const foreignKey = [/\breferences\b/, 'has a foreign key, which only some drivers enforce'] as const

/** One phrase for each finding in the tables and triggers. */
export function schemaProblems(sql: Sql, isStrict: boolean): string[] {
  const query = `SELECT rowid AS position, name, sql FROM sqlite_master
    WHERE rowid > ? AND type IN ('table', 'trigger') AND ${ofApplication} ORDER BY rowid LIMIT 1`
  const problems: string[] = []
  for (let row = sql.row(query, 0); row !== undefined; row = sql.row(query, Number(row.position))) {
    const words = wordsOf(String(row.sql))
    for (const [pattern, problem] of isStrict ? hazards : [...hazards, foreignKey])
      if (pattern.test(words)) problems.push(`${row.name} ${problem}`)
  }
  return problems
}

/** In lower case with single spaces. Literals and quoted names are emptied, except those that select the local time. */
function wordsOf(definition: string): string {
  const emptied = (text: string) => {
    if (/^'(now|localtime|utc)'$/.test(text)) return text
    return /^[-/]/.test(text) ? ' ' : " '' "
  }
  return definition.toLowerCase().replace(inert, emptied).replaceAll(')', ') ').replace(/\s+/g, ' ')
}
