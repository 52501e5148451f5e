// Code shared by all commands: the command context, common options and option parsers.
import { existsSync } from 'node:fs'
import { Argument, type Command, InvalidArgumentError, Option } from 'commander'
import { defaultDeltaMs, deltaMsBounds } from '../state/home/genesis.ts'
import { parseDateOrTime, parseTime, plainHex, plainValue, withHomeFolder } from '../state/home/text.ts'
import { takeCredentials } from './credentials.ts'
import { UsageError } from './errors.ts'
import type { Terminal } from './terminal.ts'

/** Passed to each command when it is registered. */
export interface Context {
  readonly terminal: Terminal
  /** The process's exit code, unless the command throws. */
  exitCode: number
  /** Runs once the command has ended and its error is reported. */
  afterCommand?: () => void
}

export interface CommonOptions {
  readonly json?: true
}

const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent']

/** These commands get `--log-level` from the node's config flags instead. */
const nodeCommands = ['start', 'devnet']

/** Creates a command with the common options.
 *  @param options.hidden omits the command from the help and the manual. */
export function newCommand(
  program: Command,
  name: string,
  description: string,
  options: { readonly hidden?: boolean; readonly isDefault?: boolean } = {},
): Command {
  const command = program.command(name, options).description(description)
  command.option('--json', 'print results as JSON')
  if (!nodeCommands.includes(name)) {
    const level = new Option('--log-level <level>', 'debug: also print stack traces').choices(logLevels)
    command.addOption(level.default('info'))
  }
  return command
}

/** Warns about options that have no effect because no option that they depend on was given. The command still runs, so
 *  that existing scripts keep working.
 *  @param owners the dependencies of each option, by commander's attribute names, such as `waitTimeout`. */
export function noteIdleOptions(
  command: Command,
  { terminal }: Context,
  owners: Readonly<Record<string, readonly string[]>>,
): void {
  const flagOf = (name: string) => `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`
  command.hook('preAction', (called) => {
    const isGiven = (name: string) => called.getOptionValueSource(name) === 'cli'
    for (const [name, needed] of Object.entries(owners)) {
      if (isGiven(name) && !needed.some(isGiven))
        terminal.note(`${flagOf(name)} has no effect without ${needed.map(flagOf).join(' or ')}.`)
    }
  })
}

/** The subcommands that appear in the help and the manual. */
export function shownCommands(command: Command): readonly Command[] {
  const shown = command.createHelp().visibleCommands(command)
  return command.commands.filter((child) => shown.includes(child))
}

export function homeOption(): Option {
  const option = new Option('--home <dir>', "the node's home directory").argParser(folder)
  return option.env('DISEQ_HOME').makeOptionMandatory()
}

/** The `--node` option of client commands. */
export function nodeOption(): Option {
  return new Option('--node <url>', "URL of a node's HTTP API")
    .env('DISEQ_NODE')
    .default('http://127.0.0.1:8080')
    .argParser(nodeAddress)
}

/** Parses a repeatable `--node`, and keeps the order of the command line. */
export function addNode(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, nodeAddress(text)]
}

/** Without `--node`, `bench` starts a network of its own. */
export function hasDefaultNode(command: Command): boolean {
  return command.name() !== 'bench' && command.options.some(({ flags }) => flags.startsWith('--node <url'))
}

/** The fallback for commands with a repeatable `--node`. */
export function defaultNode(env: Terminal['env']): string {
  return nodeAddress(env.DISEQ_NODE || 'http://127.0.0.1:8080')
}

/** Parses a directory path, stripping any quotes left over from an env file. */
export function folder(text: string): string {
  const path = existsSync(text) ? text : withHomeFolder(plainValue(text))
  if (path === '') throw new InvalidArgumentError('Expected a directory.')
  return path
}

/** Parses a node's URL, and returns it without its credentials. */
export function nodeAddress(given: string): string {
  const text = plainValue(given)
  const isAddress = /^https?:\/\//i.test(text) && URL.canParse(text)
  if (!isAddress) throw new InvalidArgumentError('Expected a URL such as http://127.0.0.1:8080.')
  return takeCredentials(text)
}

/** Parses 64 hex digits, with or without 0x. @throws UsageError */
export function hashOf(text: string, name: string): string {
  const hash = plainHex(text)
  if (!/^[0-9a-f]{64}$/.test(hash)) throw new UsageError(`${name}: expected 64 hex digits`)
  return hash
}

export function heightOrLatest(text: string): number | 'latest' {
  if (text === 'latest') return text
  if (!/^\d{1,15}$/.test(text)) throw new InvalidArgumentError('Expected a height, or "latest".')
  return Number(text)
}

/** Parses a time with a time zone into milliseconds since the Unix epoch. */
export function timeOption(text: string): number {
  return requireTime(parseTime(text))
}

/** Like `timeOption`, and a date alone means 00:00 UTC. */
export function timeOrDateOption(text: string): number {
  return requireTime(parseDateOrTime(text))
}

function requireTime(time: ReturnType<typeof parseTime>): number {
  if (!time.ok)
    throw new InvalidArgumentError(`${time.reason.replace(/^./, (first) => first.toUpperCase())}.`)
  return time.value
}

/** Returns a parser for integers from `min` to `max`, inclusive. */
export function integerOption({ min, max }: { min: number; max: number }): (text: string) => number {
  return (given) => {
    const text = given.trim()
    const value = Number(text)
    if (!/^\d{1,16}$/.test(text) || value < min || value > max) {
      throw new InvalidArgumentError(`Expected an integer from ${min} to ${max}.`)
    }
    return value
  }
}

export function faultModelOption(): Option {
  return new Option('--fault-model <model>', 'the kind of faults that the network tolerates').choices([
    'byzantine',
    'crash',
    'synchronous',
  ])
}

/** The network delay bound of the synchronous fault model. */
export function deltaOption(): Option {
  const [min, max] = deltaMsBounds
  const description = `for the synchronous model: maximum network delay between honest validators (default: ${defaultDeltaMs})`
  return new Option('--delta-ms <ms>', description).argParser(integerOption({ min, max }))
}

/** A height, or `latest`. */
export function heightArgument(): Argument {
  return new Argument('<height>', 'a height, or "latest"').argParser((text) =>
    text === 'latest' ? text : integerOption({ min: 0, max: Number.MAX_SAFE_INTEGER })(text),
  )
}
