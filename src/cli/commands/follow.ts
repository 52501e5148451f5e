// `diseq follow`: prints the chain's messages as they become final, until Ctrl-C.
import { type Command, InvalidArgumentError } from 'commander'
import { firstAnswer } from '../../client/core/failover.ts'
import type { CallContext } from '../../client/core/options.ts'
import { highestOf, type Latest, reportOf, survey } from '../../client/reading/latest.ts'
import { Client, ClientError, type FollowedBlock, type SenderTrust, toBase64 } from '../../client/index.ts'
import { plainHex } from '../../home/text.ts'
import { typoIn } from '../../client/consumer/typos.ts'
import { selectionOf, sideOf } from '../../proofs/selection.ts'
import {
  addNode,
  type CommonOptions,
  type Context,
  defaultNode,
  heightOrLatest,
  integerOption,
  newCommand,
  noteIdleOptions,
  timeOrDateOption,
} from '../command.ts'
import { Failure, UsageError } from '../errors.ts'
import { formatClock, formatNamespace, formatText, formatTime } from '../format.ts'
import { readTrust } from '../genesis-trust.ts'
import { addHomeOfNode } from '../home-node.ts'
import {
  type NamespaceOptions,
  namespaceOption,
  namespacesOption,
  type Selected,
  selectedOf,
} from '../namespaces.ts'
import { findLatest, httpOf } from '../read-nodes.ts'
import { readSenders, SenderFilter, type Shown, trustOfNode } from '../senders.ts'
import type { Terminal } from '../terminal.ts'
import { reportUnready } from '../unready-notes.ts'
import { followLight, type LightFollowOptions } from './follow/light-follow.ts'
import { rawFormatOf } from './follow/raw-format.ts'

interface Options extends CommonOptions {
  readonly node?: string | readonly string[]
  readonly selected: Selected | undefined
  readonly senders?: string
  readonly from?: number
  readonly since?: number
  readonly to?: number | 'latest'
  readonly genesisHash?: string
  readonly count?: number
  readonly light?: true
  readonly genesis?: string
  readonly checkpoint?: string
  readonly cursor?: string
  readonly items?: true
  readonly raw?: true
  readonly date?: true
  readonly evidence: string
}

export function addFollowCommand(program: Command, context: Context): void {
  const command = addHomeOfNode(
    newCommand(program, 'follow', 'print each message as it becomes final, until interrupted'),
  )
  noteIdleOptions(command, context, { evidence: ['light'] })
  command
    .option(
      '--node <url>',
      'URL of a node (default: http://127.0.0.1:8080, or DISEQ_NODE); repeat for failover',
      addNode,
    )
    .addOption(namespaceOption('only messages in this namespace'))
    .addOption(namespacesOption("only messages in the namespaces that match, in the chain's order"))
    .option(
      '--senders <file>',
      'only messages signed by the senders in this file: a public key and a name per line',
    )
    .option(
      '--from <height>',
      'start at this block (default: the next one)',
      integerOption({ min: 0, max: Number.MAX_SAFE_INTEGER }),
    )
    .option(
      '--since <time>',
      'start at the first block at or after this time, such as 2030-01-31T12:00:00Z or 2030-01-31 (00:00 UTC)',
      timeOrDateOption,
    )
    .option(
      '--to <height>',
      'stop after this block, or after the "latest" that any node has; without --light, starts at the oldest retained block by default',
      heightOrLatest,
    )
    .option(
      '--genesis-hash <hash>',
      'the chain that --from refers to, as printed by --json; nodes on another chain are skipped',
      hashOption,
    )
    .option(
      '--count <n>',
      'exit after this many messages; if --checkpoint keeps the position, after the rest of that block',
      integerOption({ min: 1, max: Number.MAX_SAFE_INTEGER }),
    )
    .option(
      '--raw',
      "print only each message's text, in full; data that is not one line of text is quoted or in hex, and outside a terminal makes the command fail",
    )
    .option('--date', 'start each line with the date, not only the time of day')
    .option(
      '--light',
      'run as a light client: trust no node, and verify every block; without --namespace, print blocks',
    )
    .option('--genesis <file>', "with --light: the network's genesis file, from a trusted source")
    .option(
      '--cursor <file>',
      'with --light and --namespace: resume after the last message printed, and keep this file updated',
    )
    .option(
      '--checkpoint <file>',
      'with --light: trust the block in this file; without --cursor, also resume from it and keep it updated',
    )
    .option(
      '--items',
      'with --light and --namespace: print messages, skipped messages and progress as JSON, each with its cursor',
    )
    .option('--evidence <file>', 'with --light: file in which to save evidence of a fork', 'diseq-fork.json')
    .action((options: Options & NamespaceOptions) =>
      follow({ ...options, selected: selectedOf(options) }, context),
    )
}

async function follow(options: Options, context: Context): Promise<void> {
  const { terminal } = context
  checkOptions(options, terminal)
  const { selected, count } = options
  const nodes = [options.node ?? defaultNode(terminal.env)].flat()
  const filter = new SenderFilter(options.senders === undefined ? undefined : readSenders(options.senders))
  const controller = new AbortController()
  const { signal } = controller
  if (count === undefined) void terminal.untilStopped().signal.then(() => controller.abort())
  const onEmpty = () => {
    if (selected === undefined || signal.aborted) return
    const names = formatText(JSON.stringify(selected.namespace ?? selected.namespaces))
    terminal.note(
      `The ${selected.namespaces ? 'selection' : 'namespace'} ${names} has no messages in this range.`,
    )
  }
  const timeOf = options.date ? formatTime : formatClock
  const reader = {
    nodes,
    filter,
    signal,
    terminal,
    onEmpty,
    timeOf,
    raw: options.raw && rawFormatOf(context),
    count: count ?? Number.POSITIVE_INFINITY,
  }
  terminal.endTornLine?.()
  const endNotes = reportUnready(nodes, terminal)
  try {
    await (options.light ? followVerified(options, reader) : followTrusted(options, reader))
  } catch (error) {
    // Stopping cancels the requests in flight.
    if (!(signal.aborted && error instanceof ClientError)) throw error
  } finally {
    endNotes()
    filter.noteSkipped(terminal)
  }
  // A script must not take part of a range for all of it, as after `timeout 10 diseq follow --to latest`.
  if (signal.aborted && options.to !== undefined) throw new Failure('stopped before the end of the range')
}

/** @throws UsageError */
function checkOptions(options: Options, terminal: Terminal): void {
  const { selected, from, to, light } = options
  const namespace = selected?.namespace
  if (namespace !== undefined && (namespace === '' || Buffer.byteLength(namespace) > 64)) {
    throw new UsageError(`--namespace: expected 1 to 64 bytes, got ${Buffer.byteLength(namespace)}`)
  }
  if ((options.cursor ?? options.items) !== undefined && (light !== true || selected === undefined))
    throw new UsageError('--cursor and --items require --light and --namespace')
  if (options.raw && (options.json || options.items || (light && selected === undefined)))
    throw new UsageError(
      '--raw cannot be combined with --json or --items, and with --light requires --namespace',
    )
  for (const name of selected?.namespaces ?? [namespace ?? '']) {
    const [quoted, typo] = [formatText(JSON.stringify(name)), typoIn(name)]
    if (name !== name.trim()) terminal.note(`Note: the namespace ${quoted} starts or ends with whitespace.`)
    // With --light, the consumer warns unless it finds messages.
    else if (typo !== undefined && !light) terminal.note(`Note: ${quoted} is taken literally; ${typo}.`)
  }
  if (options.cursor === '') throw new UsageError('--cursor: expected a file name')
  if (typeof to === 'number' && from !== undefined && from > to)
    throw new UsageError(`--to ${to} is before --from ${from}`)
}

type Reader = Pick<
  LightFollowOptions,
  'nodes' | 'filter' | 'signal' | 'terminal' | 'onEmpty' | 'timeOf' | 'raw' | 'count'
>

async function followVerified(options: Options, reader: Reader): Promise<void> {
  const { genesis, checkpoint, cursor, evidence, selected, from = 0, since = 0, to = Infinity } = options
  if (options.genesisHash !== undefined)
    throw new UsageError('--genesis-hash: with --light, use --genesis to identify the chain')
  if (genesis === undefined) throw new UsageError('--light requires --genesis, to verify blocks against')
  if (options.senders !== undefined && selected === undefined)
    throw new UsageError('--senders with --light requires --namespace; without it only blocks are printed')
  if (to !== 'latest' && to !== Infinity)
    await reachOf(httpOf(reader.nodes, reader.signal, readTrust(genesis).genesis.hash), to, reader.terminal)
  await followLight({
    ...{ ...reader, genesis, checkpoint, cursor, evidence, selected, from, since, to },
    ...{ json: options.json === true, items: options.items === true },
    onLatest: (height) => noteEmptyRange(from, height, reader.terminal),
  })
}

async function followTrusted(options: Options, reader: Reader): Promise<void> {
  const { since, genesisHash } = options
  const { namespace, isSelected } = streamFilterOf(options.selected)
  const { filter, signal, terminal, timeOf } = reader
  if (options.genesis !== undefined || options.checkpoint !== undefined)
    throw new UsageError('--genesis and --checkpoint require --light')
  const { from, to, nodes } = await rangeOf(options, reader)
  const client = new Client({ nodes, genesisHash })
  if (from !== undefined && to === Infinity) void noteWhereFar(client, from, terminal)
  const blocks = client.stream({
    signal,
    to,
    ...(since === undefined ? {} : { since }),
    ...(namespace === undefined ? {} : { namespace }),
    ...(from === undefined ? {} : { from }),
  })
  const format = (block: FollowedBlock, message: Message, shown: Shown): string => {
    if (reader.raw) return reader.raw(shown.content, { height: block.height, index: message.index })
    if (options.json) return jsonOf(block, message, shown.fields)
    return `${timeOf(block.time)}  ${lineOf(block, message, shown.columns)}`
  }
  let trust: SenderTrust | undefined
  let left = reader.count
  let isEmpty = true
  for await (const block of blocks) {
    trust ??= await trustOfNode(client, block.genesisHash)
    for (const message of block.messages.filter(isSelected)) {
      isEmpty = false
      const shown = filter.show(trust, message, block.height)
      if (shown === undefined) continue
      terminal.print(format(block, message, shown))
      left -= 1
      if (left <= 0) return
    }
  }
  if (isEmpty) reader.onEmpty()
}

/** A node filters its stream by names only. For a prefix it sends everything. */
function streamFilterOf(selected: Selected | undefined): {
  readonly namespace: string | readonly string[] | undefined
  readonly isSelected: (message: Message) => boolean
} {
  const selection = selected?.namespaces === undefined ? [] : selectionOf(selected.namespaces)
  if (!selection.some(({ isPrefix }) => isPrefix))
    return { namespace: selected?.namespace ?? selected?.namespaces, isSelected: () => true }
  const isSelected = ({ namespace }: Message) =>
    namespace !== undefined && selection.some((pattern) => sideOf(pattern, namespace) === 0)
  return { namespace: undefined, isSelected }
}

/** With `--to` but no start, the range starts at the oldest block that any node retains. */
async function rangeOf(
  { from, since, to, genesisHash }: Options,
  reader: Reader,
): Promise<{ from: number | undefined; to: number; nodes: readonly string[] }> {
  const { terminal, signal } = reader
  if (to === undefined) return { from, to: Infinity, nodes: reader.nodes }
  const http = httpOf(reader.nodes, signal, genesisHash)
  const latest = to === 'latest' ? await findLatest(http, terminal) : await reachOf(http, to, terminal)
  const range = {
    to: to === 'latest' ? latest.height : to,
    nodes: [...new Set([...latest.nodes, ...reader.nodes])],
  }
  noteEmptyRange(from ?? 0, range.to, terminal)
  if (from !== undefined || since !== undefined) return { ...range, from }
  const { oldestHeight } = latest
  const who = latest.nodes.length === 1 ? 'this node has' : 'these nodes have'
  if (oldestHeight > 1) terminal.note(`Starting at block ${oldestHeight}: ${who} pruned earlier blocks.`)
  return { ...range, from: Math.min(oldestHeight, Math.max(1, range.to)) }
}

/** The blocks that the nodes have, with a note if block `to` is not among them. The others are asked only if the first
 *  node lacks any up to that one. */
async function reachOf(http: CallContext, to: number, terminal: Terminal): Promise<Latest> {
  const { answer, errors } = await firstAnswer(http, reportOf)
  const first = highestOf({ answers: answer === undefined ? [] : [answer], errors })
  const latest = first.height >= to && first.oldestHeight <= 1 ? first : highestOf(await survey(http))
  if (latest.height < to)
    terminal.note(`Waiting for block ${to}; the latest final block is ${latest.height}.`)
  return latest
}

/** A start right after the latest block is that of a reader that is up to date. */
function noteEmptyRange(from: number, latest: number, terminal: Terminal): void {
  if (from > latest + 1)
    terminal.note(
      `--from ${from} is ahead of the chain, or the nodes are behind: the latest final block is ${latest}.`,
    )
}

/** A height far ahead of the tip may refer to a previous chain at this address. */
async function noteWhereFar(client: Client, from: number, terminal: Terminal): Promise<void> {
  // The stream itself reports unresponsive nodes.
  const status = await client.status().catch(() => undefined)
  if (status !== undefined && from > status.finalHeight + 1)
    terminal.note(`Waiting for block ${from}; the latest final block is ${status.finalHeight}.`)
}

type Message = FollowedBlock['messages'][number]

function lineOf({ height }: FollowedBlock, { index, namespace }: Message, columns: string): string {
  return `${height}/${index}${formatNamespace(namespace)}  ${columns}`
}

function jsonOf({ height, time, genesisHash }: FollowedBlock, message: Message, sender: object): string {
  return JSON.stringify({ height, time, ...message, data: toBase64(message.data), genesisHash, ...sender })
}

function hashOption(text: string): string {
  const hash = plainHex(text)
  if (!/^[0-9a-f]{64}$/.test(hash)) throw new InvalidArgumentError('Expected 64 hex digits.')
  return hash
}
