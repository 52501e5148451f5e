// Reads and writes diseq.env and backup.env. They have the syntax of systemd's `EnvironmentFile=`, but where systemd skips
// a line or a whole file, such as `export DISEQ_CLOSED=on`, DISEQ refuses to go on.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { exists } from '../../state/storage/whole-file.ts'
import { errorCode } from '../../util/errors.ts'
import { ServiceError } from './system.ts'

interface Entry {
  /** With its line break. A value in quotes may span several lines. */
  readonly text: string
  readonly variable?: readonly [name: string, value: string]
  /** Why systemd would not read the entry as its author meant it. */
  readonly fault?: string
}

const quoted = String.raw`[ \t]*(?:'[^']*'|"(?:[^"\\]|\\[^])*")`
/** A value is any number of quoted parts, and then unquoted text, in which quotes and `#` have no meaning. */
const assignment = new RegExp(
  String.raw`^[ \t]*([A-Za-z_]\w*)[ \t]*=((?:${quoted})*)[ \t]*((?:[^\\\r\n]|\\[^])*)(?:\r\n?|\n|$)`,
)

function* entriesOf(file: string): Generator<Entry, void> {
  for (let rest = file; rest !== '';) {
    const entry = firstEntryOf(rest)
    yield entry
    rest = rest.slice(entry.text.length)
  }
}

function firstEntryOf(file: string): Entry {
  const [text, name, quotedParts = '', unquoted = ''] = assignment.exec(file) ?? []
  if (text === undefined || name === undefined) {
    const [line = file] = /^[^\r\n]*(?:\r\n?|\n)/.exec(file) ?? []
    const fault = faultOfLine(line)
    return { text: line, ...(fault !== undefined && { fault }) }
  }
  // A quote that was left open runs on to the next one, which hides the variables in between.
  if (/^["']/.test(unquoted) || /\n[ \t]*(DISEQ|BACKUP|RESTIC)_\w+=/.test(quotedParts))
    return { text, fault: 'a quote is not closed' }
  if (/[^\P{Cc}\t\r\n]|\ufffd/u.test(text))
    return { text, fault: 'systemd reads only UTF-8 text without control characters' }
  const parts = Array.from(quotedParts.matchAll(new RegExp(quoted, 'g')), ([part]) => unquote(part.trim()))
  const end = unquoted.replace(/\\(.)|[ \t]+$/gs, (_, escaped = '') => escaped.replace(/[\r\n]/, ''))
  return { text, variable: [name, parts.join('') + end] }
}

function unquote(part: string): string {
  const content = part.slice(1, -1)
  return part.startsWith("'") ? content : content.replace(/\\(?:\n|(["\\`$]))/g, '$1')
}

/** Explains why systemd would misread a line that is not an assignment. Undefined for a harmless comment or an empty line. */
function faultOfLine(line: string): string | undefined {
  if (line.includes('\0')) return 'systemd reads only UTF-8 text without control characters'
  if (line.startsWith('\ufeff'))
    return 'systemd ignores a line after a byte order mark; save the file without one'
  if (/^[ \t]*[#;].*\\[\r\n]/.test(line))
    return 'systemd before version 254 continues a comment after a backslash; remove the backslash'
  if (/^[ \t]*(?:[#;]|[\r\n]*$)/.test(line)) return undefined
  return /^\s*export\s/.test(line)
    ? 'systemd ignores a line that starts with "export"; remove that word'
    : 'systemd ignores this line; write NAME=value'
}

/** The variables that systemd takes from an environment file. */
export function variablesIn(file = ''): Record<string, string> {
  return Object.fromEntries([...entriesOf(file)].flatMap(({ variable }) => (variable ? [variable] : [])))
}

/** Names the first line that systemd would misread, without quoting it, because it may hold a secret. */
export function firstFaultIn(path: string, file = ''): string | undefined {
  let line = 1
  for (const { text, fault } of entriesOf(file)) {
    if (fault !== undefined) return `${path}, line ${line}: ${fault}`
    line += text.match(/\r\n?|\n/g)?.length ?? 0
  }
  return undefined
}

/** @param name what errors call the file. @throws ServiceError if the file is missing or has a faulty line. */
export function readVariables(path: string, name = path): Record<string, string> {
  let file: string
  try {
    file = readFileSync(path, 'utf8')
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error
    throw new ServiceError(
      `${name}: settings file not found; mount its disk or restore it, or create an empty one if it had no settings`,
    )
  }
  const fault = firstFaultIn(name, file)
  if (fault !== undefined) throw new ServiceError(fault)
  return variablesIn(file)
}

/** Reads diseq.env in a process of the service, whose unit passes that file as a credential. @throws ServiceError */
export function loadServiceVariables(env: NodeJS.ProcessEnv): void {
  const path = join(env.CREDENTIALS_DIRECTORY ?? '', 'diseq.env')
  if (!env.CREDENTIALS_DIRECTORY || !exists(path)) return
  for (const [name, value] of Object.entries(readVariables(path, '/etc/diseq/diseq.env'))) env[name] ??= value
}

/** An environment file with this variable set, and everything else as it was. @throws ServiceError */
export function withVariable(file: string, name: string, value: string): string {
  if (variablesIn(file)[name] === value) return file
  if (/[\r\n]/.test(value)) throw new ServiceError(`${name}: a value cannot contain a line break`)
  const others = [...entriesOf(file)].filter(({ variable }) => variable?.[0] !== name)
  return `${textOf(others)}${name}=${quote(value)}\n`
}

function quote(value: string): string {
  if (/^[\w@%+=:,./-]*$/.test(value)) return value
  return value.includes("'") ? `"${value.replace(/["\\`$]/g, '\\$&')}"` : `'${value}'`
}

/** An environment file with those variables of another that it lacks. The other's faulty lines are added too, because
 *  one may be meant to keep every snapshot. */
export function withMissingVariables(file: string, other: string, except: readonly string[]): string {
  const skipped = [...Object.keys(variablesIn(file)), ...except]
  const added = [...entriesOf(other)].filter(({ text, variable, fault }) =>
    variable ? !skipped.includes(variable[0]) : fault !== undefined && !file.includes(text),
  )
  return added.length === 0 ? file : textOf([...entriesOf(file), ...added])
}

function textOf(entries: readonly Entry[]): string {
  return entries.map(({ text }) => (/[\r\n]$/.test(text) ? text : `${text}\n`)).join('')
}
