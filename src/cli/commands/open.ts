// `diseq open`: waits for an auction's deadline, has the validators open its bids, and prints them.
import type { Command } from 'commander'
import { type ClientError, senderAt, toBase64 } from '../../client/index.ts'
import { type Bid, openAuction, PendingError } from '../../sealed/index.ts'
import {
  type CommonOptions,
  type Context,
  defaultNode,
  integerOption,
  newCommand,
  nodeAddress,
  timeOption,
} from '../command.ts'
import { Failure, UsageError } from '../errors.ts'
import { formatData, formatText, plural } from '../format.ts'
import { loadSealingTrust } from '../sealing.ts'
import { readSenders } from '../senders.ts'

interface Options extends CommonOptions {
  readonly node?: readonly string[]
  readonly genesis: string
  readonly checkpoint?: string
  readonly namespace: string
  readonly opensAt: number
  readonly from: number
  readonly senders?: string
  readonly waitTimeout: number
}

export function addOpenCommand(program: Command, context: Context): void {
  newCommand(program, 'open', "wait for an auction's deadline, then print its sealed bids in chain order")
    .requiredOption('--genesis <file>', "the network's genesis file, from a trusted source")
    .requiredOption('--namespace <name>', 'namespace of the bids')
    .requiredOption(
      '--opens-at <time>',
      'the deadline, with its time zone, such as 2030-03-01T12:00Z',
      timeOption,
    )
    .requiredOption(
      '--from <height>',
      'first block in which bids count; all readers must use the same',
      integerOption({ min: 0, max: Number.MAX_SAFE_INTEGER }),
    )
    .option(
      '--senders <file>',
      'only bids signed by the senders in this file: a public key and a name per line',
    )
    .option('--checkpoint <file>', 'trust this checkpoint, which must be older than --from')
    .option(
      '--node <url>',
      'URL of a node (default: http://127.0.0.1:8080, or DISEQ_NODE); repeat for failover',
      (text: string, before: readonly string[] = []) => [...before, nodeAddress(text)],
    )
    .option(
      '--wait-timeout <seconds>',
      'fail if bids are still sealed this long after the deadline; they can be opened later',
      integerOption({ min: 1, max: 1_000_000 }),
      120,
    )
    .action((options: Options) => open(options, context))
}

async function open(options: Options, { terminal }: Context): Promise<void> {
  const { namespace, opensAt, from } = options
  const size = Buffer.byteLength(namespace)
  if (size < 1 || size > 64) throw new UsageError(`--namespace: expected 1 to 64 bytes, got ${size}`)
  const trust = loadSealingTrust(options)
  const senders = options.senders === undefined ? undefined : readSenders(options.senders)
  const nodes = options.node ?? [defaultNode(terminal.env)]
  const print = (bids: readonly Bid[]) => {
    for (const bid of bids) {
      const name = senders && senderAt(senders, bid.sender ?? '', bid.height)?.name
      terminal.print(options.json ? jsonOf(bid, name) : lineOf(bid, name))
    }
  }
  const failed = new Set<string>()
  const onFailure = ({ node, message }: ClientError) => {
    if (!failed.has(node)) terminal.note(`diseq: ${formatText(message)}`)
    failed.add(node)
  }
  if (opensAt > Date.now()) terminal.note(`Waiting until ${new Date(opensAt).toISOString()}.`)
  try {
    const bids = await openAuction({
      trust,
      nodes,
      namespace,
      opensAt,
      from,
      onFailure,
      x25519: trust.x25519,
      senders: senders && ((key, height) => senderAt(senders, key, height) !== undefined),
      waitTimeoutMs: 1_000 * options.waitTimeout,
    })
    print(bids)
    terminal.note(`The auction is complete: ${plural(bids.length, 'bid')}.`)
  } catch (error) {
    if (error instanceof PendingError) print(error.round.bids)
    throw error instanceof RangeError ? new Failure(error.message) : error
  }
}

function lineOf(bid: Bid, name = bid.sender ?? '-'): string {
  const content = bid.verdict === 'opened' ? formatData(bid.content, Infinity) : bid.verdict
  return `${bid.height}/${bid.index}  ${formatText(name)}  ${content}`
}

function jsonOf(bid: Bid, senderName: string | undefined): string {
  return JSON.stringify({
    ...bid,
    senderName,
    content: bid.verdict === 'opened' ? toBase64(bid.content) : undefined,
  })
}
