// `diseq follow`: prints the chain's messages as they become final, until Ctrl-C.
import { type Command, InvalidArgumentError } from 'commander'
import { Client, type FollowedBlock, type SenderTrust, toBase64 } from '../../client/index.ts'
import { plainHex } from '../../home/text.ts'
import {
  type CommonOptions,
  type Context,
  defaultNode,
  heightOrLatest,
  integerOption,
  newCommand,
  nodeAddress,
  noteIdleOptions,
  timeOption,
} from '../command.ts'
import { UsageError } from '../errors.ts'
import { formatClock, formatNamespace, formatRaw, formatText, formatTime } from '../format.ts'
import { readSenders, SenderFilter, trustOfNode } from '../senders.ts'
import type { Terminal } from '../terminal.ts'
import { reportUnready } from '../unready-notes.ts'
import { followLight } from './follow/light-follow.ts'

interface Options extends CommonOptions {
  readonly node?: readonly string[]
  readonly namespace?: string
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
  const command = newCommand(program, 'follow', 'print each message as it becomes final, until interrupted')
  noteIdleOptions(command, context, { evidence: ['light'] })
  command
    .option(
      '--node <url>',
      'URL of a node (default: http://127.0.0.1:8080, or DISEQ_NODE); repeat for failover',
      addNode,
    )
    .option('--namespace <name>', 'only messages in this namespace')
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
      'start at the first block at or after this time, such as 2030-01-31T12:00:00Z',
      timeOption,
    )
    .option(
      '--to <height>',
      'stop after this block, or after the "latest" one; without --light, starts at the oldest retained block by default',
      heightOrLatest,
    )
    .option(
      '--genesis-hash <hash>',
      'the chain that --from refers to, as printed by --json; fail if the node is on another chain',
      hashOption,
    )
    .option(
      '--count <n>',
      'exit after this many messages',
      integerOption({ min: 1, max: Number.MAX_SAFE_INTEGER }),
    )
    .option(
      '--raw',
      "print only each message's text, in full; data that is not one line of text is quoted or in hex",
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
    .action((options: Options) => follow(options, context))
}

async function follow(options: Options, { terminal }: Context): Promise<void> {
  const { node, namespace, since, genesisHash, count, json } = options
  if (namespace !== undefined && (namespace === '' || Buffer.byteLength(namespace) > 64)) {
    throw new UsageError(`--namespace: expected 1 to 64 bytes, got ${Buffer.byteLength(namespace)}`)
  }
  if ((options.cursor ?? options.items) !== undefined && (options.light !== true || namespace === undefined))
    throw new UsageError('--cursor and --items require --light and --namespace')
  const raw = options.raw === true
  if (raw && (json || options.items || (options.light && namespace === undefined)))
    throw new UsageError(
      '--raw cannot be combined with --json or --items, and with --light requires --namespace',
    )
  if (namespace !== namespace?.trim())
    terminal.note(
      `Note: the namespace ${formatText(JSON.stringify(namespace))} starts or ends with whitespace.`,
    )
  if (options.cursor === '') throw new UsageError('--cursor: expected a file name')
  const nodes = node ?? [defaultNode(terminal.env)]
  const filter = new SenderFilter(options.senders === undefined ? undefined : readSenders(options.senders))
  const client = new Client({ nodes })
  const timeOf = options.date ? formatTime : formatClock
  const controller = new AbortController()
  if (count === undefined) void terminal.untilStopped().signal.then(() => controller.abort())
  const onEmpty = () => {
    if (namespace !== undefined && !controller.signal.aborted)
      terminal.note(`The namespace ${formatText(JSON.stringify(namespace))} has no messages in this range.`)
  }
  if (options.light === true) {
    if (genesisHash !== undefined)
      throw new UsageError('--genesis-hash: with --light, use --genesis to identify the chain')
    const { genesis, checkpoint, cursor, evidence } = options
    if (genesis === undefined) throw new UsageError('--light requires --genesis, to verify blocks against')
    if (options.senders !== undefined && namespace === undefined)
      throw new UsageError('--senders with --light requires --namespace; without it only blocks are printed')
    const { from, to } = await rangeOf(options, client, terminal)
    const endNotes = reportUnready(nodes, terminal)
    try {
      await followLight({
        filter,
        nodes,
        genesis,
        evidence,
        from: from ?? 0,
        since: since ?? 0,
        to,
        count: count ?? Number.POSITIVE_INFINITY,
        json: json === true,
        signal: controller.signal,
        terminal,
        namespace,
        checkpoint,
        cursor,
        items: options.items === true,
        raw,
        timeOf,
        onEmpty,
      })
    } finally {
      endNotes()
      filter.noteSkipped(terminal)
    }
    return
  }
  if (options.genesis !== undefined || options.checkpoint !== undefined)
    throw new UsageError('--genesis and --checkpoint require --light')
  const { from, to } = await rangeOf(options, client, terminal)
  if (from !== undefined && from <= to) void noteWhereFar(client, from, terminal)
  const blocks = client.stream({
    signal: controller.signal,
    to,
    ...(since === undefined ? {} : { since }),
    ...(genesisHash === undefined ? {} : { genesisHash }),
    ...(namespace === undefined ? {} : { namespace }),
    ...(from === undefined ? {} : { from }),
  })
  let trust: SenderTrust | undefined
  let left = count ?? Number.POSITIVE_INFINITY
  let isEmpty = true
  const endNotes = reportUnready(nodes, terminal)
  try {
    for await (const block of blocks) {
      trust ??= await trustOfNode(client, block.genesisHash)
      for (const message of block.messages) {
        isEmpty = false
        const shown = filter.show(trust, message, block.height)
        if (shown === undefined) continue
        if (raw) terminal.print(formatRaw(shown.content))
        else
          terminal.print(
            json
              ? jsonOf(block, message, shown.fields)
              : `${timeOf(block.time)}  ${lineOf(block, message, shown.columns)}`,
          )
        left -= 1
        if (left <= 0) return
      }
    }
    if (isEmpty) onEmpty()
  } finally {
    endNotes()
    filter.noteSkipped(terminal)
  }
}

/** With `--to` but no start, the range starts at the oldest block that the node retains. */
async function rangeOf(
  { from, since, to, light }: Options,
  client: Client,
  terminal: Terminal,
): Promise<{ from: number | undefined; to: number }> {
  if (to === undefined) return { from, to: Number.POSITIVE_INFINITY }
  if (to !== 'latest' && from !== undefined && from > to)
    throw new UsageError(`--to ${to} is before --from ${from}`)
  const { firstHeight = 1, finalHeight, isReady, reason } = await client.status()
  if (to === 'latest' && !isReady)
    terminal.note(`Block ${finalHeight} may not be the latest: the node is not ready (${reason}).`)
  const last = to === 'latest' ? finalHeight : to
  if (from !== undefined || since !== undefined || light) return { from, to: last }
  if (firstHeight > 1) terminal.note(`Starting at block ${firstHeight}: this node has pruned earlier blocks.`)
  return { from: Math.min(firstHeight, Math.max(1, last)), to: last }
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

function addNode(text: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), nodeAddress(text)]
}
