// Reads and writes the directives of systemd's units.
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
    const [, key, value = ''] = /^\s*([\w.-]+)\s*=(.*)$/s.exec(line) ?? []
    if (key !== undefined) directives.push({ section, key, value: value.trim() })
  }
  return directives
}

/** The values of a directive that adds to a list. An empty value resets the list. */
export function listOf(directives: readonly Directive[], key: string): string[] {
  const values = directives.filter((each) => each.key === key).map(({ value }) => value)
  return values.slice(values.lastIndexOf('') + 1)
}

/** The variables that a unit's `Environment=` lines set. */
export function variablesOfUnit(directives: readonly Directive[]): Record<string, string> {
  const words = listOf(directives, 'Environment').flatMap(
    (value) => value.match(/(?:"[^"]*"|'[^']*'|[^\s"'])+/g) ?? [],
  )
  return Object.fromEntries(
    words.flatMap((word) => {
      const assignment = word.replace(/"([^"]*)"|'([^']*)'/g, '$1$2').replaceAll('%%', '%')
      const [, name, value = ''] = /^(\w+)=(.*)$/.exec(assignment) ?? []
      return name === undefined ? [] : [[name, value]]
    }),
  )
}

/** The absolute paths that a unit's command passes as `--home` and `--accounts-file`, by their variables' names. */
export function variablesOfFlags(directives: readonly Directive[]): Record<string, string> {
  const command = listOf(directives, 'ExecStart').at(-1) ?? ''
  const flags = command.matchAll(/\s--(home|accounts-file)(?:=|\s+)(?:["'](\/[^"']*)["']|(\/[^\s"']*))/g)
  return Object.fromEntries(
    Array.from(flags, ([, flag, quoted, plain = '']) => [
      flag === 'home' ? 'DISEQ_HOME' : 'DISEQ_ACCOUNTS_FILE',
      quoted ?? plain,
    ]),
  )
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
