// Handles common typing mistakes in arguments: options in the wrong case, an unexpanded `~`, or a value without its
// option. The parser would report a misleading error for these, or create a directory named `~`.
import type { Command, CommanderError, Option } from 'commander'
import { suggestion } from '../util/spelling.ts'
import { withHomeFolder } from '../state/home/text.ts'
import { shellWord } from './format.ts'

interface Word {
  readonly text: string
  /** `unknown`: looks like an option, but the command has no such option. */
  readonly role: 'option' | 'unknown' | 'value' | 'operand'
}

/** Matches the help's placeholders for values and arguments that are paths. */
const isPath = /^(.*<)?(dir|file|files|path|record|request|proof)\b/

/** The arguments with option case normalized and `~` expanded. */
export function normalizeArguments(args: readonly string[], command: Command): string[] {
  return wordsOf(args, command).map(({ text }) => text)
}

/** A better error message if the parser's is misleading or unhelpful; undefined otherwise. */
export function mistakeIn(
  error: CommanderError,
  args: readonly string[],
  command: Command,
): string | undefined {
  const words = wordsOf(args, command)
  const unknown = words.find(({ role }) => role === 'unknown')?.text
  const { registeredArguments: declared } = command
  const takesMore = declared.some(({ variadic }) => variadic)
  if (error.code === 'commander.unknownOption')
    return takesMore && unknown !== undefined && !unknown.startsWith('--')
      ? `unknown option '${unknown}': put "--" before arguments that start with "-"`
      : undefined
  const isLacking = error.code === 'commander.missingMandatoryOptionValue'
  const flags = optionsOf(command).map(({ long }) => long ?? '')
  if (isLacking && unknown !== undefined) return `unknown option '${unknown}'${suggestion(unknown, flags)}`
  const excess = words.filter(({ role }) => role === 'operand')[declared.length]?.text
  if (excess === undefined || takesMore) return undefined
  const isOfNode = /^https?:/i.test(excess) && flags.includes('--node')
  const wanted = isLacking ? /--[\w-]+/.exec(error.message)?.[0] : isOfNode ? '--node' : undefined
  return wanted === undefined
    ? undefined
    : `unexpected argument '${excess}': did you mean ${wanted} ${shellWord(excess)}?`
}

function wordsOf(args: readonly string[], command: Command): Word[] {
  const words: Word[] = []
  const declared = command.registeredArguments
  /** The option whose values come next. The first value may itself look like an option. */
  let option: Option | undefined
  let isFirst = false
  let operandCount = 0
  let isOver = false
  for (const text of args) {
    if (!isOver && option !== undefined && ((isFirst && option.required) || !text.startsWith('-'))) {
      words.push({ text: isPath.test(option.flags) ? withHomeFolder(text) : text, role: 'value' })
      if (!option.variadic) option = undefined
      isFirst = false
    } else if (isOver || !/^-./.test(text)) {
      const argument = declared[Math.min(operandCount++, declared.length - 1)]
      const isOfPath = argument !== undefined && isPath.test(argument.name())
      words.push({ text: isOfPath ? withHomeFolder(text) : text, role: 'operand' })
    } else {
      isOver = text === '--'
      const [name = '', ...parts] = text.split('=')
      option = optionsOf(command).find((known) => isNamed(known, name))
      const isKnown = isOver || option !== undefined
      const flag = option?.long !== undefined && name.startsWith('--') ? option.long : name
      const value = parts.join('=')
      const whole = option !== undefined && isPath.test(option.flags) ? withHomeFolder(value) : value
      words.push({
        text: parts.length === 0 ? flag : `${flag}=${whole}`,
        role: isKnown ? 'option' : 'unknown',
      })
      isFirst = true
      if (parts.length > 0 || option?.required === option?.optional) option = undefined
    }
  }
  return words
}

function isNamed({ long, short }: Option, name: string): boolean {
  return name === short || name.toLowerCase() === long
}

function optionsOf(command: Command): Option[] {
  return command.createHelp().visibleOptions(command)
}
