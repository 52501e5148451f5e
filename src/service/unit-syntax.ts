// Reads and writes the values of systemd's units and environment files.
import { ServiceError } from './system.ts'

export interface Directive {
  readonly section: string
  readonly key: string
  readonly value: string
}

export function directivesOf(text = ''): Directive[] {
  const directives: Directive[] = []
  let section = ''
  for (const line of text
    .replace(/^\s*[#;].*\n?/gm, '')
    .replace(/\\\r?\n/g, ' ')
    .split('\n')) {
    section = /^\s*\[(.+)\]\s*$/.exec(line)?.[1] ?? section
    const [, key, value = ''] = /^\s*(?:export\s+)?([\w.-]+)\s*=(.*)$/s.exec(line) ?? []
    if (key !== undefined) directives.push({ section, key, value: value.trim() })
  }
  return directives
}

export function textOfDirectives(directives: readonly Directive[]): string {
  return [...Map.groupBy(directives, ({ section }) => section)]
    .map(([section, own]) => `[${section}]\n${own.map(({ key, value }) => `${key}=${value}\n`).join('')}`)
    .join('\n')
}

/** The variables of an environment file. */
export function variablesIn(text?: string): Record<string, string> {
  return Object.fromEntries(
    directivesOf(text).map(({ key, value }) => [key, value.replace(/^(["'])(.*)\1$/, '$2')]),
  )
}

/** The variables that a unit's `Environment=` lines set. */
export function variablesOfUnit(directives: readonly Directive[]): Record<string, string> {
  const assignments = directives
    .filter(({ key }) => key === 'Environment')
    .flatMap(({ value }) => value.match(/(?:"[^"]*"|'[^']*'|[^\s"'])+/g) ?? [])
  return variablesIn(assignments.map((word) => word.replace(/["']/g, '').replaceAll('%%', '%')).join('\n'))
}

/** An environment file with this variable set, and everything else as it was. @throws ServiceError */
export function withVariable(text: string, name: string, value: string): string {
  if (variablesIn(text)[name] === value) return text
  if (/['\n]/.test(value))
    throw new ServiceError(`${name}: a value cannot contain an apostrophe or a line break`)
  const others = text.split('\n').filter((line) => line !== '' && variablesIn(line)[name] === undefined)
  return [...others, `${name}=${/^[\w@%+=:,./-]*$/.test(value) ? value : `'${value}'`}`, ''].join('\n')
}

/** A path for a directive that takes exactly one. @throws ServiceError */
export function unitPath(path: string): string {
  if (/[\p{Cc}"'\\$:]/u.test(path))
    throw new ServiceError(
      `${path}: a service cannot use a path with quotes, "\\", "$" or ":"; choose another`,
    )
  return path.replaceAll('%', '%%')
}

/** A path or an assignment, for a directive that takes a list. @throws ServiceError */
export function unitWord(word: string): string {
  return word.includes(' ') ? `"${unitPath(word)}"` : unitPath(word)
}
