// `diseq usage`: the messages and bytes that namespaces added to the chain in a period.
import { type Command, InvalidArgumentError, Option } from 'commander'
import { Client, type Usage } from '../../client/index.ts'
import { idleChainAdvice } from '../../client/reading/period-end.ts'
import { type CommonOptions, type Context, integerOption, newCommand, timeOrDateOption } from '../command.ts'
import { Failure, UsageError } from '../errors.ts'
import { escapeName } from '../../client/transport/names.ts'
import { requirePatterns } from '../namespaces.ts'
import { csvRow } from '../csv.ts'
import { formatCount, formatText } from '../format.ts'
import { addHomeOfNode } from '../home-node.ts'
import { type NodesOption, nodesOf, nodesOption } from '../read-nodes.ts'

interface Options extends CommonOptions, NodesOption {
  readonly namespace?: readonly string[]
  readonly prefix?: readonly string[]
  readonly month?: { readonly since: number; readonly until: number }
  readonly since?: number
  readonly until?: number
  readonly from?: number
  readonly to?: number
  readonly csv?: true
}

export function addUsageCommand(program: Command, context: Context): void {
  const height = integerOption({ min: 0, max: Number.MAX_SAFE_INTEGER })
  const collect = (text: string, before: readonly string[] = []) => [...before, text]
  const month = new Option('--month <month>', 'only blocks of this month in UTC, such as 2030-01')
  addHomeOfNode(
    newCommand(program, 'usage', 'count the messages and bytes of namespaces in a period, for a bill'),
  )
    .addOption(nodesOption())
    .option(
      '--namespace <name>',
      "a namespace; a final * matches any rest; repeatable (default with one node: the account's namespaces, or all)",
      collect,
    )
    .option('--prefix <text>', 'the namespaces that start with this; repeatable', collect)
    .addOption(month.argParser(monthOption).conflicts(['since', 'until']))
    .option(
      '--since <time>',
      'only blocks at or after this time, such as 2030-01-31T12:00:00Z; a date means its start in UTC',
      timeOrDateOption,
    )
    .option('--until <time>', 'only blocks before this time', timeOrDateOption)
    .option('--from <height>', 'the first block to count', height)
    .option('--to <height>', 'the last block to count', height)
    .addOption(new Option('--csv', 'print CSV, with a row for each namespace').conflicts('json'))
    .action((options: Options) => printUsage(options, context))
}

function monthOption(text: string): NonNullable<Options['month']> {
  const [, year, month] = /^([2-9]\d{3})-(0?[1-9]|1[0-2])$/.exec(text.trim())?.map(Number) ?? []
  if (year === undefined || month === undefined)
    throw new InvalidArgumentError('Expected a year and a month, such as 2030-01.')
  return { since: Date.UTC(year, month - 1), until: Date.UTC(year, month) }
}

async function printUsage(options: Options, { terminal }: Context): Promise<void> {
  const { namespace = [], prefix = [], from, to } = options
  const { since, until } = options.month ?? options
  const patterns = [...namespace, ...prefix.map((text) => `${escapeName(text)}*`)]
  requirePatterns('--namespace', patterns)
  if (patterns.length === 0 && new Set(nodesOf(options)).size > 1)
    throw new UsageError(
      'with several nodes, pass --namespace ("*" for all), because the default depends on the accounts of the node that answers',
    )
  const namespaces = patterns.length === 0 ? undefined : patterns
  const usage = await new Client({ nodes: nodesOf(options) }).usage({ namespaces, since, until, from, to })
  // A node that lags looks the same as a period that has not ended, and its figures would make too small a bill.
  if (usage.isOpen && (until ?? to) !== undefined)
    throw new Failure(
      `the period is incomplete, because no node has a block after ${usage.to}; ask a node that is up to date, or give only a start (--since or --from) for the figures so far. ${idleChainAdvice}`,
    )
  const lines = options.json ? [JSON.stringify(usage)] : options.csv ? csvOf(usage) : tableOf(usage)
  for (const line of lines) terminal.print(line)
}

function csvOf({ namespaces, from, to, isOpen }: Usage): string[] {
  const period = isOpen ? 'open' : 'complete'
  return [
    'namespace,messages,bytes,from,to,period',
    ...namespaces.map(({ namespace, messages, bytes }) =>
      csvRow([namespace, messages, bytes, from, to, period]),
    ),
  ]
}

function tableOf({ patterns, namespaces, total, from, to, isOpen }: Usage): string[] {
  const rows = [
    { name: 'namespace', messages: 'messages', bytes: 'bytes' },
    ...[...namespaces, { namespace: 'total', ...total }].map(({ namespace, messages, bytes }) => ({
      name: formatText(namespace),
      messages: formatCount(messages),
      bytes: formatCount(bytes),
    })),
  ]
  const widthOf = (column: keyof (typeof rows)[number]) =>
    rows.reduce((width, row) => Math.max(width, row[column].length), 0)
  const widths = { name: widthOf('name'), messages: widthOf('messages'), bytes: widthOf('bytes') }
  const blocks = from > to ? 'no blocks' : `blocks ${from} to ${to}`
  const gaps = isOpen ? ', so far' : ''
  return [
    ...rows.map(({ name, messages, bytes }) =>
      [name.padEnd(widths.name), messages.padStart(widths.messages), bytes.padStart(widths.bytes)].join('  '),
    ),
    `Counted ${formatText(patterns.join(' ')) || 'no namespace'} in ${blocks}${gaps}.`,
  ]
}
