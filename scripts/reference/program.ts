// Makes docs/reference/cli.md and docs/reference/configuration.md from the program and the table of options.
import type { Command, Option } from 'commander'
import { stringify } from 'yaml'
import { shownCommands } from '../../src/cli/command.ts'
import { exitCodes } from '../../src/cli/errors.ts'
import { makeProgram } from '../../src/cli/program.ts'
import { environmentNameOf, flagNameOf, optionKeys, optionOf } from '../../src/state/home/config.ts'
import { capital, cell, notice } from './text.ts'

/** docs/reference/cli.md */
export async function commandReference(): Promise<string> {
  const silent = () => undefined
  const terminal = {
    print: silent,
    note: silent,
    progress: silent,
    input: () => ({
      [Symbol.asyncIterator]: () => ({ next: async () => ({ done: true as const, value: undefined }) }),
    }),
    env: {},
    untilStopped: () => ({ signal: new Promise<string>(silent), forced: new Promise<void>(silent) }),
  }
  const program = await makeProgram({ terminal, exitCode: exitCodes.done })
  const sections = program.commands.flatMap((command) => sectionsOf(command, 'diseq'))
  return `${notice}\n\n# CLI reference\n\nCommands print results to standard output and everything else to standard error. An error is one line that says what went wrong, where,\nand what to do. Every command accepts two options that the tables below omit: \`--json\` prints machine-readable results, and\n\`--log-level debug\` adds stack traces to errors. Commands that call nodes also accept \`--token-file\`, \`--client-cert\` and \`--client-key\`: see\n[Credentials](../guides/client-guide.md#credentials).\n\n\`DISEQ_HOME\` stands in for \`--home\` in every command. A command that needs the home only to find its node prefers \`--node\` and \`DISEQ_NODE\`\nto it. It reads with the home's token unless you give it another; \`send\`, \`import\` and \`open\` need an account's.\n\n| exit code | meaning |\n| --- | --- |\n| 0 | success |\n| 1 | failure |\n| 2 | usage error |\n\nFiles and standard input are UTF-8, or UTF-16 with a byte order mark, and their lines end with LF or CRLF. Hex is\ncase-insensitive and may start with \`0x\`. Text in another encoding is rejected with its line number. \`send --file\` sends raw bytes.\n\n\`source <(diseq completion bash)\` enables shell completion; \`zsh\` and \`fish\` are supported too.\n\n${sections.join('\n')}`
}

/** Options of every command, which the page explains once. */
const commonFlags = ['--help', '--json', '--log-level', '--token-file', '--client-cert', '--client-key']
/** Commands that take options of the node's config, which have a page of their own. */
const configRows: Readonly<Record<string, string>> = {
  init: '[configuration](configuration.md) options, which it writes to `config.yaml`',
  start: 'any [configuration](configuration.md) option',
  devnet:
    'applied to all nodes: any [configuration](configuration.md) option that `diseq devnet --help` lists',
}

function sectionsOf(command: Command, before: string): string[] {
  const name = `${before} ${command.name()}`
  if (command.commands.length > 0) return shownCommands(command).flatMap((child) => sectionsOf(child, name))
  const help = command.createHelp()
  const configRow = configRows[command.name()]
  const configFlags = configRow === undefined ? [] : optionKeys.map(flagNameOf)
  const leftOut = [...commonFlags, ...configFlags]
  // Only `init` takes few enough of them to list.
  const taken = command.options.flatMap(({ long = '' }) =>
    configFlags.includes(long) && !commonFlags.includes(long) ? [long] : [],
  )
  const configNames = (command.name() === 'init' ? taken : ['--<option>']).map((flag) => `\`${flag}\``)
  const options = command.options.filter(({ long, hidden }) => !hidden && !leftOut.includes(long ?? ''))
  const usage = [
    name,
    ...command.registeredArguments.map((argument) => {
      const text = `${argument.name()}${argument.variadic ? '...' : ''}`
      return argument.required ? `<${text}>` : `[${text}]`
    }),
  ]
  const rows = [
    ...command.registeredArguments.map((argument) => [
      `\`${argument.name()}\``,
      help.argumentDescription(argument),
    ]),
    ...options.map((option) => [`\`${option.flags}\``, descriptionOf(option)]),
    ...(configRow === undefined ? [] : [[configNames.join(', '), configRow]]),
  ]
  const table = rows.map(([left = '', right = '']) => `| ${cell(left)} | ${cell(right)} |`).join('\n')
  return [`## ${usage.join(' ')}\n\n${capital(command.description())}.\n\n| | |\n| --- | --- |\n${table}\n`]
}

function descriptionOf(option: Option): string {
  const { description, mandatory, envVar, argChoices } = option
  const defaultValue = option.defaultValueDescription ?? option.defaultValue
  const notes = [
    ...(mandatory ? ['required'] : []),
    ...(argChoices === undefined ? [] : [`one of ${argChoices.join(', ')}`]),
    ...(defaultValue === undefined || defaultValue === '' ? [] : [`default: ${String(defaultValue)}`]),
    ...(envVar === undefined ? [] : [`environment: ${envVar}`]),
  ]
  return notes.length === 0 ? description : `${description} (${notes.join('; ')})`
}

/** docs/reference/configuration.md */
export function configurationReference(): string {
  let group = ''
  const parts = optionKeys.map((key) => {
    const { type, default: value, description, group: own } = optionOf(key)
    const heading =
      own === group ? '' : `\n## ${own}\n\n| option | form | default | |\n| --- | --- | --- | --- |\n`
    group = own
    const shown = stringify(type.toYaml(value)).trim()
    const names = `\`${key}\`<br>\`${flagNameOf(key)}\`<br>\`${environmentNameOf(key)}\``
    const form = type.isList === true ? `list of ${type.form}` : type.form
    return `${heading}| ${names} | ${cell(`\`${form}\``)} | \`${shown.replaceAll('\n', ' ')}\` | ${cell(description)} |\n`
  })
  return `${notice}\n\n# Configuration reference\n\nA node reads its options from \`config.yaml\` in its home, then from environment variables, then from the flags of \`diseq start\`. Later\nsources take precedence, and an unknown or invalid option is an error. In a single string, separate list items with commas or whitespace.\n[config/config.yaml](../../config/config.yaml) lists all options with their defaults. Limits that determine the validity of messages and\nblocks are in the genesis file, because all nodes must agree on them.\n${parts.join('')}`
}
