// The layout of `--help`: it fits the terminal, lists the usual options first, and ends with an example.
import { type Command, Help, type Option } from 'commander'
import { helpExamples } from './help-examples.ts'
import type { Terminal } from './terminal.ts'

const indent = '  '
/** The share of a line that the column of terms may take. A longer term gets a line of its own. */
const termShare = 0.35
/** Options that many commands have. They follow a command's own. */
const generalFlags = ['--token-file', '--client-cert', '--client-key', '--json', '--log-level', '--help']

/** The terminal's width, or else that in COLUMNS, or else 80. */
export function helpWidthOf({ columns, env }: Terminal): number {
  return columns || (/^[1-9]\d{1,3}$/.test(env.COLUMNS ?? '') ? Number(env.COLUMNS) : 80)
}

export class TerminalHelp extends Help {
  override minWidthToWrap = 1

  get #width(): number {
    return this.helpWidth ?? 80
  }

  override formatHelp(command: Command, helper: Help): string {
    const examples = examplesOf(command).map((line) => wrapCommand(line, this.#width))
    const text = super.formatHelp(command, helper)
    return examples.length === 0 ? text : `${text}\nExample:\n${examples.join('\n')}\n`
  }

  /** Required options and those of the example come first. */
  override visibleOptions(command: Command): Option[] {
    const shown = examplesOf(command).flatMap((line) => line.split(' '))
    const rankOf = ({ long = '', mandatory }: Option) =>
      mandatory || shown.includes(long) ? -2 : generalFlags.indexOf(long)
    return super.visibleOptions(command).toSorted((first, second) => rankOf(first) - rankOf(second))
  }

  override styleTitle(title: string): string {
    return this.boxWrap(title, this.#width)
  }

  override styleUsage(usage: string): string {
    const margin = 'Usage: '.length
    return this.boxWrap(usage, this.#width - margin).replaceAll('\n', `\n${' '.repeat(margin)}`)
  }

  override padWidth(command: Command, helper: Help): number {
    return Math.min(super.padWidth(command, helper), Math.round(this.#width * termShare))
  }

  override formatItem(term: string, termWidth: number, description: string, helper: Help): string {
    if (term.length <= termWidth || description === '')
      return super.formatItem(term, termWidth, description, helper)
    return `${indent}${term}\n${super.formatItem('', termWidth, description, helper)}`
  }
}

/** The command's words, such as `diseq signing resume`. */
export function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`
}

/** A group of commands without an example of its own has that of its first. */
function examplesOf(command: Command): readonly string[] {
  const lines = helpExamples[pathOf(command)]
  const [first] = command.commands
  if (lines === undefined) return first === undefined ? [] : examplesOf(first)
  const needsHome = [command, ...command.commands].some(
    ({ options }) => command.parent !== null && options.some(({ envVar }) => envVar === 'DISEQ_HOME'),
  )
  return needsHome ? ['export DISEQ_HOME=/var/lib/diseq', ...lines] : lines
}

/** Breaks a shell command between its words, so that it can still be pasted. */
function wrapCommand(line: string, width: number): string {
  // An option stays with its value, and a quoted argument stays whole.
  const [first = '', ...words] = line.match(/(?:(?:--\S+|[>|]) (?![->]))?(?:'[^']*'|\S+)/g) ?? []
  const lines = [`${indent}${first}`]
  for (const word of words) {
    const longer = `${lines.at(-1)} ${word}`
    if (`${longer} \\`.length <= width) lines[lines.length - 1] = longer
    else lines.push(`${indent}${indent}${word}`)
  }
  return lines.join(' \\\n')
}
