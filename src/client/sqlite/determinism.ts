// Checks the function calls in a schema against lists of what is deterministic. Any other function of SQLite is refused,
// including those of later versions. The application's own functions are trusted, as `apply` is.
// python/diseq/_replica_determinism.py is its counterpart.
import type { Sql } from './sql.ts'

const setOf = (words: string) => new Set(words.split(/\s+/))

/** Their result depends only on their arguments. */
const pureFunctions = setOf(`abs acos acosh asin asinh atan atan2 atanh avg ceil ceiling char coalesce concat
  concat_ws cos cosh count cume_dist degrees dense_rank exp first_value floor format glob group_concat hex if
  ifnull iif instr lag last_value lead length like likelihood likely ln log log10 log2 lower ltrim max median
  min mod nth_value ntile nullif octet_length percent_rank percentile percentile_cont percentile_disc pi pow
  power printf quote radians rank replace round row_number rtrim sign sin sinh soundex sqrt string_agg substr
  substring subtype sum tan tanh total trim trunc typeof unhex unicode unistr unistr_quote unlikely upper
  zeroblob`)
const jsonFunction =
  /^jsonb?(_(array(_insert|_length)?|error_position|extract|group_(array|object)|insert|object|patch|pretty|quote|remove|replace|set|type|valid))?$/
const timeFunctions = setOf('date time datetime julianday unixepoch strftime timediff')
const clockKeywords = setOf('current_date current_time current_timestamp')
/** After these, a name and a parenthesis are a table and its columns. */
const beforeTable = setOf('table view into references with recursive .')
const castKeywords = setOf('cast as text integer real blob null')

/** What each kind of argument of a time function may be, if it is constant. Otherwise it comes from the tables, and only
 *  its literals can be checked. */
const timeValue = { allowed: /^\s*[-+.]*\d/, impure: /^(now|subsec|subsecond)$/ }
const modifier = {
  allowed: /^([-+.]*\d|start of |weekday |(unixepoch|julianday|auto|ceiling|floor|subsec|subsecond)$)/,
  impure: /^(localtime|utc)$/,
}

const token =
  /--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|x?(?:'[^']*')+|(?:"[^"]*")+|`[^`]*`|\[[^\]]*\]|\d+\.\d*|[\w$\u0080-\uffff]+|\|\||\S/g
const readsClock = 'depends on the clock, the time zone or random numbers'

/** In lower case, without comments. */
export function tokensOf(definition: string): string[] {
  return (definition.toLowerCase().match(token) ?? []).filter((each) => !/^(--|\/\*)/.test(each))
}

/** A name or a literal without its quotes. */
export function unquoted(text: string): string {
  return /^['"`[]/.test(text) ? text.slice(1, -1) : text
}

/** One phrase for each way in which a definition's calls can give replicas different results. */
export function callProblems(sql: Sql, tokens: readonly string[]): string[] {
  const problems = new Set<string>()
  for (const [at, text] of tokens.entries()) {
    if (beforeTable.has(tokens[at - 1] ?? '')) continue
    if (clockKeywords.has(text)) problems.add(readsClock)
    const problem = tokens[at + 1] === '(' ? problemOfCall(sql, tokens, at) : undefined
    if (problem !== undefined) problems.add(problem)
  }
  return [...problems]
}

function problemOfCall(sql: Sql, tokens: readonly string[], at: number): string | undefined {
  const name = unquoted(tokens[at] ?? '')
  if (isPure(name)) return undefined
  if (timeFunctions.has(name))
    return isFixedTime(sql, name, argumentsAt(tokens, at + 2)) ? undefined : readsClock
  if (name === 'random' || name === 'randomblob') return readsClock
  if (reportsOnTrigger(name, tokens.slice(0, at))) return undefined
  const isBuiltIn =
    sql.row('SELECT 1 FROM pragma_function_list WHERE builtin AND name = ?', name) !== undefined
  return isBuiltIn ? `calls ${name}(), which may differ between replicas` : undefined
}

function isPure(name: string): boolean {
  return pureFunctions.has(name) || jsonFunction.test(name)
}

/** These two report on the connection's last write, which is the same everywhere only if it is the trigger's own. */
function reportsOnTrigger(name: string, before: readonly string[]): boolean {
  const text = `${before.join(' ')} `
  if (name === 'changes') return / (begin|;) (insert|replace|update|delete) [\s\S]* ; /.test(text)
  return name === 'last_insert_rowid' && / after insert | (begin|;) (insert|replace) [\s\S]* ; /.test(text)
}

/** The tokens of each argument, from the first token after the parenthesis. */
function argumentsAt(tokens: readonly string[], from: number): string[][] {
  const found: string[][] = [[]]
  let depth = 0
  for (const text of tokens.slice(from)) {
    depth += Number(text === '(') - Number(text === ')')
    if (depth < 0) break
    if (depth === 0 && text === ',') found.push([])
    else found.at(-1)?.push(text)
  }
  // `f(*)`, `f(ALL)` and `f(DISTINCT)` are calls without arguments.
  return found.filter((each) => !['', '*', 'all', 'distinct'].includes(each.join(' ')))
}

function isFixedTime(sql: Sql, name: string, all: readonly string[][]): boolean {
  const given = name === 'strftime' ? all.slice(1) : all
  const isFixed = (tokens: readonly string[], at: number) => {
    const { allowed, impure } = at === 0 || name === 'timediff' ? timeValue : modifier
    const value = constantOf(sql, tokens)
    if (value !== undefined) return value === null || allowed.test(value)
    return !tokens.some((text) => impure.test(unquoted(text)) && isLiteral(sql, text))
  }
  // Without a time value, SQLite reads the clock.
  return given.length > 0 && given.every(isFixed)
}

/** The value of an expression as text; undefined if it may refer to a table. */
function constantOf(sql: Sql, tokens: readonly string[]): string | null | undefined {
  const isConstant = (text: string, at: number) =>
    /^(x?'|\d|[-+*/%|(),.])/.test(text) || castKeywords.has(text) || (isPure(text) && tokens[at + 1] === '(')
  if (!tokens.every(isConstant)) return undefined
  try {
    const row = sql.db.prepare(`SELECT lower(${tokens.join(' ')}) AS value`).get()
    return (row as { value: string | null }).value
  } catch {
    // A column may be named like a type.
    return undefined
  }
}

/** Some builds of SQLite read a name in double quotes as text, if no column has it. */
function isLiteral(sql: Sql, text: string): boolean {
  const column = `SELECT 1 FROM sqlite_master m, pragma_table_xinfo(m.name) c
    WHERE m.rootpage > 0 AND m.type = 'table' AND lower(c.name) = ?`
  return text.startsWith("'") || (text.startsWith('"') && sql.row(column, unquoted(text)) === undefined)
}
