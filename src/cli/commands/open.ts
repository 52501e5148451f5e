// `diseq open`: waits for an auction's deadline, has the validators open its bids, and prints them.
import { type Command, Option } from 'commander'
import {
  type ClientError,
  isDenied,
  type Senders,
  type SkipReason,
  senderAt,
  toBase64,
} from '../../client/index.ts'
import { decodeEnvelope } from '../../state/home/senders.ts'
import {
  type AuctionOptions,
  type Bid,
  openAuction,
  PendingError,
  type SkippedMessage,
} from '../../client/sealed/index.ts'
import {
  addNode,
  type CommonOptions,
  type Context,
  defaultNode,
  integerOption,
  newCommand,
  timeOption,
} from '../command.ts'
import { Failure, UsageError } from '../errors.ts'
import { formatData, formatText, plural } from '../format.ts'
import { addHomeOfNode } from '../home-node.ts'
import { requireName } from '../namespaces.ts'
import { loadSealingTrust, readAnnouncement } from '../sealing.ts'
import { noteSkipped, readSenders } from '../senders.ts'
import type { Terminal } from '../terminal.ts'

interface Options extends CommonOptions {
  readonly node?: string | readonly string[]
  readonly genesis: string
  readonly checkpoint?: string
  readonly namespace: string
  readonly seller?: string
  readonly opensAt?: number
  readonly from?: number
  readonly senders?: string
  readonly waitTimeout: number
}

export function addOpenCommand(program: Command, context: Context): void {
  addHomeOfNode(
    newCommand(program, 'open', "wait for an auction's deadline, then print its sealed bids in chain order"),
  )
    .requiredOption('--genesis <file>', "the network's genesis file, from a trusted source")
    .requiredOption('--namespace <name>', 'namespace of the bids')
    .addOption(
      new Option(
        '--seller <key>',
        'take the deadline and the bidders from the first announcement that this public key signed',
      ).conflicts(['opensAt', 'senders']),
    )
    .option(
      '--opens-at <time>',
      'without --seller: the deadline, with its time zone, such as 2030-03-01T12:00Z',
      timeOption,
    )
    .option(
      '--from <height>',
      'first block in which bids or the announcement count; all readers must use the same (default with --seller: 1)',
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
      addNode,
    )
    .option(
      '--wait-timeout <seconds>',
      'fail if bids are still sealed this long after the deadline; they can be opened later',
      integerOption({ min: 1, max: 1_000_000 }),
      120,
    )
    .action((options: Options) => open(options, context))
}

type Reader = Omit<AuctionOptions, 'opensAt' | 'from' | 'nodes'> & { readonly nodes: readonly string[] }

interface Terms {
  readonly opensAt: number
  readonly from: number
  readonly senders: Senders | undefined
}

async function open(options: Options, { terminal }: Context): Promise<void> {
  const namespace = requireName(options.namespace)
  const trust = loadSealingTrust(options)
  const failed = new Set<string>()
  const onFailure = (error: ClientError) => {
    const key = `${error.node} ${error.code === 'refused'}`
    if (failed.has(key)) return
    failed.add(key)
    terminal.note(`diseq: ${formatText(error.message)}`)
    // Only the errors of writes say whether their messages may become final.
    if (isDenied(error) && error.mayBecomeFinal !== undefined)
      terminal.note(
        `Opening bids requires the right to write to "${formatText(namespace)}". Waiting up to ${options.waitTimeout} s for another reader to open them.`,
      )
  }
  const nodes = [options.node ?? defaultNode(terminal.env)].flat()
  const skipped = new Skipped(terminal)
  const onSkip = (message: SkippedMessage) => skipped.add(message)
  const reader = { trust, nodes, namespace, onFailure, onSkip, x25519: trust.x25519 }
  const print = (bids: readonly Bid[]) => {
    const senders = skipped.terms?.senders
    for (const bid of bids) {
      const name = senders && senderAt(senders, bid.sender ?? '', bid.height)?.name
      terminal.print(options.json ? jsonOf(bid, name) : lineOf(bid, name))
    }
  }
  try {
    const terms = await termsOf(options, reader, terminal)
    const { opensAt, from, senders } = terms
    skipped.terms = terms
    if (opensAt > Date.now()) terminal.note(`Waiting until ${isoOf(opensAt)}.`)
    const bids = await openAuction({
      ...{ ...reader, opensAt, from },
      senders: senders && ((key, height) => senderAt(senders, key, height) !== undefined),
      waitTimeoutMs: 1_000 * options.waitTimeout,
    })
    print(bids)
    terminal.note(
      bids.length === 0 && skipped.count > 0
        ? `No bid counts for the deadline ${isoOf(opensAt)}.`
        : skipped.count > 0
          ? `The auction has ${plural(bids.length, 'bid')} under these terms.`
          : `The auction is complete: ${plural(bids.length, 'bid')}.`,
    )
  } catch (error) {
    if (error instanceof PendingError) print(error.round.bids)
    throw error instanceof RangeError ? new Failure(error.message) : error
  } finally {
    skipped.note()
  }
}

/** The auction's terms, from the options or else from the seller's announcement. */
async function termsOf(options: Options, reader: Reader, terminal: Terminal): Promise<Terms> {
  const { seller, opensAt, from, senders } = options
  if (seller === undefined) {
    if (opensAt === undefined || from === undefined)
      throw new UsageError('pass --seller, or both --opens-at and --from')
    return { opensAt, from, senders: senders === undefined ? undefined : readSenders(senders) }
  }
  const found = await readAnnouncement(reader, { seller, from }, terminal)
  return { opensAt: found.opensAt, from: found.height + 1, senders: found.bidders }
}

const skipWords: Record<Exclude<SkippedMessage['reason'], SkipReason>, string> = {
  'not-sealed': 'not sealed',
  'bad-announcement': 'with a malformed announcement',
  'before-announcement': 'sealed before the announcement was final',
  'other-deadline': 'sealed for another deadline',
  'too-early': 'too early',
  late: 'too late',
  duplicate: 'replayed',
  'other-validators': 'sealed for another validator set',
  invalid: 'sealed incorrectly',
}

/** Counts the messages that are not bids. */
class Skipped {
  /** Undefined during the search for the announcement. */
  terms: Terms | undefined
  count = 0
  readonly #terminal: Terminal
  readonly #counts = new Map<string, number>()
  /** The other deadline that is nearest to the auction's, in case one of them is a typo. */
  #nearest = Infinity

  constructor(terminal: Terminal) {
    this.#terminal = terminal
  }

  add({ reason, message, height, index, opensAt = Infinity, detail }: SkippedMessage): void {
    const { opensAt: deadline = 0, senders } = this.terms ?? {}
    const isListed = reason === 'unlisted' && senders?.has(decodeEnvelope(message.data)?.sender ?? '')
    const key = isListed ? 'outside-validity' : reason
    if (reason === 'other-deadline' && Math.abs(opensAt - deadline) < Math.abs(this.#nearest - deadline))
      this.#nearest = opensAt
    if (detail !== undefined)
      this.#terminal.note(`diseq: the announcement at ${height}/${index} is malformed: ${detail}`)
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1)
    this.count += 1
  }

  note(): void {
    const other = `${skipWords['other-deadline']} (nearest: ${isoOf(this.#nearest)})`
    noteSkipped(this.#terminal, this.#counts, { ...skipWords, 'other-deadline': other })
  }
}

/** A sealed message can claim a deadline that `Date` cannot hold. */
function isoOf(time: number): string {
  return new Date(time).toJSON() ?? `${time} ms`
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
