// `diseq follow`: prints the chain's messages as they become final, until Ctrl-C.
import { type Command, InvalidArgumentError } from 'commander'
import {
  Client,
  ClientError,
  type FollowedBlock,
  isPruned,
  type SenderTrust,
  toBase64,
} from '../../client/index.ts'
import { ForkError } from '../../client/consumer/index.ts'
import { requireBefore } from '../../client/consumer/until.ts'
import { plainHex } from '../../state/home/text.ts'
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
import { addHomeOfNode } from '../home-node.ts'
import { type NamespaceOptions, namespaceOption, namespacesOption, selectedOf } from '../namespaces.ts'
import { httpOf } from '../read-nodes.ts'
import { SenderFilter, type Shown, trustOfNode } from '../senders.ts'
import type { Terminal } from '../terminal.ts'
import { genesisOption, type TrustRoots, trustRootsOf } from '../trust-roots.ts'
import { firstBlockAtTime, requirePeriod, untilOption } from '../periods.ts'
import { reportUnready } from '../unready-notes.ts'
import { saveEvidence } from './follow/fork-evidence.ts'
import { followLight, type LightFollowOptions } from './follow/light-follow.ts'
import { rawFormatOf } from './follow/raw-format.ts'
import {
  noteEmptyRange,
  oldestHeight,
  provenBlocks,
  type RangeOptions,
  reachOf,
  streamedBlocks,
  trustFor,
} from './follow/sources.ts'
import type { PrintedBlock } from './follow/verified-blocks.ts'

interface Options extends CommonOptions, RangeOptions {
  readonly node?: string | readonly string[]
  readonly senders?: string
  readonly from?: number | 'oldest'
  readonly until?: number
  readonly home?: string
  readonly count?: number
  readonly genesis?: string
  readonly items?: true
  readonly allowDroppedLines?: true
  readonly raw?: true
  readonly date?: true
  readonly evidence: string
}

const heightOption = integerOption({ min: 0, max: Number.MAX_SAFE_INTEGER })

export function addFollowCommand(program: Command, context: Context): void {
  const command = addHomeOfNode(
    newCommand(program, 'follow', 'print each message as it becomes final, until interrupted'),
  )
  noteIdleOptions(command, context, { evidence: ['light', 'genesis', 'home'] })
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
      'start at this block, or at the "oldest" that a node retains (default: the next block; with --to, --until or --light, block 1)',
      (text) => (text.trim() === 'oldest' ? 'oldest' : heightOption(text)),
    )
    .option(
      '--since <time>',
      'start at the first block at or after this time, such as 2030-01-31T12:00:00Z or 2030-01-31 (00:00 UTC); a stored position overrides it',
      timeOrDateOption,
    )
    .option('--to <height>', 'stop after this block, or after the "latest" that any node has', heightOrLatest)
    .addOption(untilOption())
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
      'run as a consumer, which can resume with --cursor; without --namespace, print verified headers',
    )
    .addOption(genesisOption())
    .option(
      '--cursor <file>',
      'with --light and --namespace: resume after the last message printed, and keep this file updated',
    )
    .option(
      '--checkpoint <file>',
      'trust the block in this file; with --light and without --cursor, also resume from it and keep it updated',
    )
    .option(
      '--items',
      'with --light and --namespace: print messages, skipped messages and progress as JSON, each with its cursor',
    )
    .option(
      '--allow-dropped-lines',
      'save and resume from a position although the output is a pipe; if the program that reads it fails, the lines that it has not handled are lost',
    )
    .option('--evidence <file>', 'file in which to save evidence of a fork', 'diseq-fork.json')
    .action((options: Options & NamespaceOptions) =>
      follow({ ...options, selected: selectedOf(options) }, context),
    )
}

async function follow(options: Options, context: Context): Promise<void> {
  const { terminal } = context
  checkOptions(options, terminal)
  const { selected, count } = options
  const nodes = [options.node ?? defaultNode(terminal.env)].flat()
  const filter = new SenderFilter(options.senders)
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
    const roots = trustRootsOf(options, terminal)
    requireRoots(options, roots)
    const bounded = { ...options, ...(await untilAsHeight(options, roots, reader)) }
    await (options.light && roots
      ? followAsConsumer(bounded, roots, reader)
      : printMessages(bounded, roots, reader))
  } catch (error) {
    if (error instanceof ForkError) {
      const path = await saveEvidence(options.evidence, error.evidence)
      throw new Failure(`${error.message}: ${path} (inspect it with "diseq verify"); stopped following`)
    }
    if (isPruned(Object(error)) && (options.from ?? options.since ?? options.cursor) === undefined)
      terminal.note('To do without the pruned blocks, pass "--from oldest".')
    // Stopping cancels the requests in flight.
    if (!(signal.aborted && error instanceof ClientError)) throw error
  } finally {
    endNotes()
    filter.noteSkipped(terminal)
  }
  // A script must not take part of a range for all of it, as after `timeout 10 diseq follow --to latest`.
  if (signal.aborted && (options.to ?? options.until) !== undefined)
    throw new Failure('stopped before the end of the range')
}

/** @throws UsageError */
function checkOptions(options: Options, terminal: Terminal): void {
  const { selected, from, to, light } = options
  if ((options.cursor ?? options.items) !== undefined && (light !== true || selected === undefined))
    throw new UsageError('--cursor and --items require --light and --namespace')
  if (options.raw && (options.json || options.items || (light && selected === undefined)))
    throw new UsageError(
      '--raw cannot be combined with --json or --items, and with --light requires --namespace',
    )
  for (const name of selected?.namespaces ?? [selected?.namespace ?? ''])
    if (name !== name.trim())
      terminal.note(`Note: the namespace ${formatText(JSON.stringify(name))} starts or ends with whitespace.`)
  requirePeriod(options)
  if (options.cursor === '') throw new UsageError('--cursor: expected a file name')
  requireNoDroppedLines(options, terminal)
  if (typeof to === 'number' && typeof from === 'number' && from > to)
    throw new UsageError(`--to ${to} is before --from ${from}`)
}

/** A pipe accepts lines before its reader has handled them, so the stored position would pass them. With `--items`, the
 *  reader gets each cursor, and can write its own to the cursor file (follow/position-file.ts). @throws UsageError */
function requireNoDroppedLines(options: Options, terminal: Terminal): void {
  const { cursor, checkpoint, light, selected } = options
  const storesPosition = light && (cursor ?? checkpoint) !== undefined
  const canConfirm = options.items && cursor !== undefined
  if (!storesPosition || !terminal.isPiped || canConfirm || options.allowDroppedLines) return
  const ownCursor = selected ? ', use --cursor with --items, which lets that reader keep its own cursor,' : ''
  throw new UsageError(
    `${cursor === undefined ? '--checkpoint' : '--cursor'} would skip the lines that the reader of this pipe has not handled if it fails; append the output to a file (>> FILE)${ownCursor} or pass --allow-dropped-lines`,
  )
}

type Reader = Pick<
  LightFollowOptions,
  'nodes' | 'filter' | 'signal' | 'terminal' | 'onEmpty' | 'timeOf' | 'raw' | 'count'
>

/** @throws UsageError */
function requireRoots({ light, checkpoint, genesisHash }: Options, roots: TrustRoots | undefined): void {
  if (roots === undefined && (light || checkpoint !== undefined))
    throw new UsageError(`${light ? '--light' : '--checkpoint'} requires --genesis, to verify blocks against`)
  if (roots !== undefined && (genesisHash ?? roots.at().genesis.hash) !== roots.at().genesis.hash)
    throw new UsageError(`--genesis-hash: ${roots.genesisFile} belongs to another chain`)
}

/** The option `--to` that `--until` stands for. */
async function untilAsHeight(
  options: Options,
  roots: TrustRoots | undefined,
  { nodes, signal }: Reader,
): Promise<Pick<Options, 'to'>> {
  const { until, selected } = options
  if (until === undefined) return {}
  const trust = roots && trustFor(options, roots, 0, until)
  return { to: (await firstBlockAtTime({ nodes, signal, trust, selected }, until)).height - 1 }
}

async function followAsConsumer(options: Options, roots: TrustRoots, reader: Reader): Promise<void> {
  const genesis = roots.genesisFile
  const { checkpoint, cursor, selected, since = 0, until, to = Infinity } = options
  if (options.senders !== undefined && selected === undefined)
    throw new UsageError('--senders with --light requires --namespace; without it only blocks are printed')
  if (to !== 'latest' && to !== Infinity)
    await reachOf(httpOf(reader.nodes, reader.signal, roots.at().genesis.hash), to, reader.terminal)
  const from = options.from === 'oldest' ? await oldestHeight(options, reader) : (options.from ?? 0)
  await followLight({
    ...{ ...reader, genesis, checkpoint, cursor, selected, from, since, to, until },
    ...{ json: options.json === true, items: options.items === true },
    allowsDroppedLines: options.allowDroppedLines === true,
    onLatest: (height) => noteEmptyRange(from, height, reader.terminal),
  })
}

/** Prints the messages of a range: verified if there is a genesis file, and otherwise as a node streams them. */
async function printMessages(options: Options, roots: TrustRoots | undefined, reader: Reader): Promise<void> {
  const { filter, terminal, timeOf } = reader
  const from = options.from === 'oldest' ? await oldestHeight(options, reader) : options.from
  const client = new Client({
    nodes: reader.nodes,
    genesisHash: roots?.at().genesis.hash ?? options.genesisHash,
  })
  if (from !== undefined && options.to === undefined) void noteWhereFar(client, from, terminal)
  const blocks =
    roots === undefined ? streamedBlocks(options, from, reader) : provenBlocks(options, from, roots, reader)
  const format = (block: PrintedBlock, message: Message, shown: Shown): string => {
    if (reader.raw) return reader.raw(shown, { height: block.height, index: message.index })
    if (options.json) return jsonOf(block, message, shown.fields)
    return `${timeOf(block.time)}  ${lineOf(block, message, shown.columns(terminal))}`
  }
  let trust: SenderTrust | undefined
  let left = reader.count
  let isEmpty = true
  for await (const block of blocks) {
    requireBefore(options.until, block, reader.nodes.join(' or '))
    trust ??= await trustOfNode(client, roots?.at().genesis.hash ?? block.genesisHash)
    filter.reload()
    for (const message of block.messages) {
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

/** A height far ahead of the tip may refer to a previous chain at this address. */
async function noteWhereFar(client: Client, from: number, terminal: Terminal): Promise<void> {
  // The stream itself reports unresponsive nodes.
  const status = await client.status().catch(() => undefined)
  if (status !== undefined && from > status.finalHeight + 1)
    terminal.note(`Waiting for block ${from}; the latest final block is ${status.finalHeight}.`)
}

type Message = FollowedBlock['messages'][number]

function lineOf({ height }: PrintedBlock, { index, namespace }: Message, columns: string): string {
  return `${height}/${index}${formatNamespace(namespace)}  ${columns}`
}

function jsonOf({ height, time, genesisHash }: PrintedBlock, message: Message, sender: object): string {
  return JSON.stringify({ height, time, ...message, data: toBase64(message.data), genesisHash, ...sender })
}

function hashOption(text: string): string {
  const hash = plainHex(text)
  if (!/^[0-9a-f]{64}$/.test(hash)) throw new InvalidArgumentError('Expected 64 hex digits.')
  return hash
}
