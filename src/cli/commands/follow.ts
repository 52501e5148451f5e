// `diseq follow`: prints the chain's messages as they become final, until Ctrl-C.
import { type Command, InvalidArgumentError } from 'commander'
import { Client, type FollowedBlock, toBase64 } from '../../client/index.ts'
import { plainHex } from '../../home/text.ts'
import {
  type CommonOptions,
  type Context,
  defaultNode,
  integerOption,
  newCommand,
  nodeAddress,
  noteIdleOptions,
} from '../command.ts'
import { UsageError } from '../errors.ts'
import { formatClock, formatData, formatNamespace } from '../format.ts'
import type { Terminal } from '../terminal.ts'
import { tellUnready } from '../unready-notes.ts'
import { followLight } from './follow/light-follow.ts'

interface Options extends CommonOptions {
  readonly node?: readonly string[]
  readonly namespace?: string
  readonly from?: number
  readonly genesisHash?: string
  readonly count?: number
  readonly light?: true
  readonly genesis?: string
  readonly checkpoint?: string
  readonly evidence: string
}

export function addFollowCommand(program: Command, context: Context): void {
  const command = newCommand(
    program,
    'follow',
    'print messages as they become final, each once, until Ctrl-C',
  )
  noteIdleOptions(command, context, { evidence: ['light'] })
  command
    .option(
      '--node <url>',
      'address of a node (default: http://127.0.0.1:8080, or DISEQ_NODE); repeat it to continue with another when one ends',
      addNode,
    )
    .option('--namespace <name>', 'only messages of this namespace')
    .option(
      '--from <height>',
      'begin with this block; without it, with the next one',
      integerOption({ min: 0, max: Number.MAX_SAFE_INTEGER }),
    )
    .option(
      '--genesis-hash <hash>',
      'the chain that --from is of, as --json prints it; another one at this address is an error',
      hashOption,
    )
    .option(
      '--count <n>',
      'end after so many messages',
      integerOption({ min: 1, max: Number.MAX_SAFE_INTEGER }),
    )
    .option('--light', 'trust no node: verify every block from genesis on; without --namespace, print blocks')
    .option('--genesis <file>', "with --light: the network's genesis file, from a source that you trust")
    .option('--checkpoint <file>', 'with --light: continue from the block in this file, and update it')
    .option(
      '--evidence <file>',
      'with --light: file for two final blocks of one height, if they are found',
      'diseq-fork.json',
    )
    .action((options: Options) => follow(options, context))
}

async function follow(options: Options, { terminal }: Context): Promise<void> {
  const { node, namespace, from, genesisHash, count, json } = options
  if (namespace !== undefined && (namespace === '' || Buffer.byteLength(namespace) > 64)) {
    throw new UsageError(`--namespace: 1 to 64 bytes are needed, not ${Buffer.byteLength(namespace)}`)
  }
  const nodes = node ?? [defaultNode(terminal.env)]
  const controller = new AbortController()
  if (count === undefined) void terminal.untilStopped().signal.then(() => controller.abort())
  if (options.light === true) {
    if (genesisHash !== undefined)
      throw new UsageError('--genesis-hash: with --light, --genesis names the chain')
    const { genesis, checkpoint, evidence } = options
    if (genesis === undefined)
      throw new UsageError('--light: --genesis is needed, to verify blocks against it')
    const endNotes = tellUnready(nodes, terminal)
    try {
      await followLight({
        nodes,
        genesis,
        evidence,
        from: from ?? 0,
        count: count ?? Number.POSITIVE_INFINITY,
        json: json === true,
        signal: controller.signal,
        terminal,
        ...(namespace === undefined ? {} : { namespace }),
        ...(checkpoint === undefined ? {} : { checkpoint }),
      })
    } finally {
      endNotes()
    }
    return
  }
  if (options.genesis !== undefined || options.checkpoint !== undefined)
    throw new UsageError('--genesis and --checkpoint are for --light')
  const client = new Client({ nodes })
  if (from !== undefined) void noteWhereFar(client, from, terminal)
  const blocks = client.stream({
    signal: controller.signal,
    ...(genesisHash === undefined ? {} : { genesisHash }),
    ...(namespace === undefined ? {} : { namespace }),
    ...(from === undefined ? {} : { from }),
  })
  let left = count ?? Number.POSITIVE_INFINITY
  const endNotes = tellUnready(nodes, terminal)
  try {
    for await (const block of blocks) {
      for (const message of block.messages.slice(0, left))
        terminal.print(json ? jsonOf(block, message) : lineOf(block, message))
      left -= block.messages.length
      if (left <= 0) return
    }
  } finally {
    endNotes()
  }
}

/** A height far ahead may belong to a chain that ran here before. */
async function noteWhereFar(client: Client, from: number, terminal: Terminal): Promise<void> {
  // The stream itself reports nodes that do not answer.
  const status = await client.status().catch(() => undefined)
  if (status !== undefined && from > status.finalHeight + 1)
    terminal.note(`Waiting for block ${from}: the last final block is ${status.finalHeight}.`)
}

type Message = FollowedBlock['messages'][number]

function lineOf({ height, time }: FollowedBlock, { index, namespace, data }: Message): string {
  const place = formatNamespace(namespace)
  return `${formatClock(time)}  ${height}/${index}${place}  ${formatData(data)}`
}

function jsonOf({ height, time, genesisHash }: FollowedBlock, message: Message): string {
  return JSON.stringify({ height, time, ...message, data: toBase64(message.data), genesisHash })
}

function hashOption(text: string): string {
  const hash = plainHex(text)
  if (!/^[0-9a-f]{64}$/.test(hash)) throw new InvalidArgumentError('64 hex digits are needed.')
  return hash
}

function addNode(text: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), nodeAddress(text)]
}
