// `diseq send`: submits messages from the arguments, or one from each line of standard input.
import { randomInt } from 'node:crypto'
import { type Command, Option } from 'commander'
import { abandonSends } from '../../client/client.ts'
import type { ClientError, MessageState, OutgoingMessage } from '../../client/index.ts'
import {
  addNode,
  type CommonOptions,
  type Context,
  defaultNode,
  integerOption,
  newCommand,
  noteIdleOptions,
  timeOption,
} from '../command.ts'
import { exitCodes, UsageError } from '../errors.ts'
import { formatText, plural } from '../format.ts'
import { readTrust } from '../genesis-trust.ts'
import { addHomeOfNode } from '../home-node.ts'
import type { Terminal } from '../terminal.ts'
import { reportUnready } from '../unready-notes.ts'
import { arrivalsOf, groupsOf, requireNamespace } from './send/message-input.ts'
import { RetryingClient } from './send/retrying-client.ts'
import { Named, Tally } from './send/tally.ts'

interface Options extends CommonOptions {
  readonly node?: string | readonly string[]
  readonly fanout?: number
  readonly spread?: true
  readonly namespace?: string
  readonly hex?: true
  readonly file?: readonly string[]
  readonly wait?: true
  readonly waitTimeout: number
  readonly unique?: true
  readonly repeatsAreRetries?: true
  readonly timestamp?: number
  readonly expiresAt?: number
  readonly sign?: string
  readonly opensAt?: number
  readonly seller?: string
  readonly allowEarlyOpening?: true
  readonly from?: number
  readonly genesis?: string
  readonly checkpoint?: string
}

/** Progress is shown from this many messages on. */
const manyMessages = 1_000
const u32Max = 0xffff_ffff

export function addSendCommand(program: Command, context: Context): void {
  const command = addHomeOfNode(newCommand(program, 'send', 'submit messages, and print their ids'))
  noteIdleOptions(command, context, {
    waitTimeout: ['wait', 'seller'],
    checkpoint: ['opensAt', 'seller'],
    from: ['opensAt', 'seller'],
    allowEarlyOpening: ['opensAt', 'seller'],
  })
  command
    .argument(
      '[data...]',
      'one message per argument; or "-" to read one per line from standard input, which must have no empty lines. To load a file, use "diseq import"',
    )
    .option(
      '--node <url>',
      'URL of a node (default: http://127.0.0.1:8080, or DISEQ_NODE); repeat for failover, which preserves order',
      addNode,
    )
    .option(
      '--fanout <n>',
      'send each message to this many nodes at once (default: 1)',
      integerOption({ min: 1, max: 1_000 }),
    )
    .option('--spread', 'send to the nodes round-robin; order is not preserved')
    .option('--namespace <name>', 'namespace of the messages: 1 to 64 bytes')
    .option('--hex', 'the data is hex-encoded')
    .option(
      '--file <path>',
      'send this file\'s raw bytes as one message, or standard input with "-" (repeatable)',
      (path: string, before: readonly string[] | undefined) => [...(before ?? []), path],
    )
    .option(
      '--wait',
      'wait until the messages are final, and print their positions: id, height, index; with a genesis file or a home, these are proven',
    )
    .option(
      '--wait-timeout <seconds>',
      'with --wait: stop waiting after this long; the messages remain accepted',
      integerOption({ min: 1, max: 1_000_000 }),
      120,
    )
    .option(
      '--timestamp <n>',
      'a 32-bit nonce that is part of the message (default: 0)',
      integerOption({ min: 0, max: u32Max }),
    )
    .option('--unique', 'identical messages are separate events: choose a new --timestamp for each')
    .addOption(
      new Option(
        '--repeats-are-retries',
        'identical messages are retries: sequence only the first, and succeed. Otherwise the repeat of an unsigned message is an error. With --sign, it requires --timestamp and --expires-at',
      ).conflicts('unique'),
    )
    .option(
      '--expires-at <height>',
      'the last height whose block may include them',
      integerOption({ min: 1, max: Number.MAX_SAFE_INTEGER }),
    )
    .option(
      '--sign <file>',
      'sign each message with this key ("diseq sender-key"); implies --unique, unless it is sealed or has a --timestamp',
    )
    .option(
      '--opens-at <time>',
      'seal each message until this time, such as 2030-03-01T12:00Z; "diseq open" reads them afterwards',
      timeOption,
    )
    .addOption(
      new Option(
        '--seller <key>',
        'bid in the auction that this public key announced: seal each message until its deadline, and fail unless it counts; implies --wait',
      ).implies({ wait: true }),
    )
    .option(
      '--allow-early-opening',
      'with --opens-at or --seller: seal even if one of several validators could open the message alone, as among three',
    )
    .option(
      '--from <height>',
      'with --opens-at or --seller: first block in which an announcement counts, as for "diseq open" (default: 1)',
      integerOption({ min: 0, max: Number.MAX_SAFE_INTEGER }),
    )
    .option(
      '--checkpoint <file>',
      'with --opens-at or --seller: take the validators from this trusted checkpoint',
    )
    .option(
      '--genesis <file>',
      "send only to the network of this trusted genesis file (default: the home's); required by --sign, --opens-at and --seller",
    )
    .action((data: readonly string[], options: Options) => send(data, options, context))
}

async function send(data: readonly string[], options: Options, context: Context): Promise<void> {
  const { terminal } = context
  const nodes = [options.node ?? defaultNode(terminal.env)].flat()
  const { fanout = 1, sign } = options
  if (fanout > new Set(nodes).size)
    throw new UsageError(`--fanout ${fanout}: pass at least ${fanout} distinct addresses with --node`)
  const isSealed = (options.opensAt ?? options.seller) !== undefined
  if (options.repeatsAreRetries) requireRepeatable(options, { isSealed })
  const trust = options.genesis === undefined ? undefined : readTrust(options.genesis)
  const client = new RetryingClient({
    nodes,
    fanout,
    isSpread: options.spread === true,
    repeatsAreRetries: options.repeatsAreRetries === true,
    // A sealed message gets a proof of its own, which also shows whether it counts.
    ...(isSealed ? { genesisHash: trust?.genesis.hash } : trust && { trust }),
  })
  const toMessage = messageMaker(options, { isSealed })
  const goal = options.wait ? 'final' : 'accepted'
  const tally = new Tally({ isOfLines: data[0] === '-', isUnique: options.unique === true, goal })
  async function* arrivals(): AsyncGenerator<readonly OutgoingMessage[]> {
    const sources = { data, files: options.file ?? [], isHex: options.hex === true }
    for await (const arrived of arrivalsOf(sources, terminal)) yield arrived.map(toMessage)
  }
  const unsigned = groupsOf(arrivals())
  const sealing = isSealed
    ? await (await import('./send/sealing.ts')).sealingOf({ ...options, nodes }, terminal)
    : undefined
  const groups =
    sealing?.groups(unsigned) ??
    (sign === undefined
      ? unsigned
      : (await import('./send/signing.ts')).signedGroups(unsigned, { ...options, nodes, sign }))
  const isFinalAwaited = options.wait === true
  const waitTimeoutMs = 1_000 * options.waitTimeout
  const onOverQuota = quotaPolicyOf(data, terminal)
  const duplicates = new Named()
  const open = new Named()
  let count = 0
  const endNotes = isFinalAwaited ? reportUnready(nodes, terminal) : () => undefined
  if (data[0] === '-') terminal.endTornLine?.()
  const endWatch = noteInterruption(tally, terminal)
  try {
    for await (const states of client.sendUntilRejected(tally.passing(groups), {
      isFinalAwaited,
      waitTimeoutMs,
      onOverQuota,
    })) {
      for (const claimed of states) {
        const { state = claimed, placement, problem } = (await sealing?.check(claimed)) ?? {}
        terminal.print(options.json ? JSON.stringify({ ...state, placement }) : lineOf(state))
        if (problem !== undefined) {
          terminal.note(`diseq: ${problem}`)
          context.exitCode = exitCodes.failed
        }
        const isDone = state.state === 'final' || (state.state === 'pending' && !isFinalAwaited)
        tally.noteResult({ isDone: isDone && problem === undefined })
        count += 1
        if (state.isDuplicate === true) duplicates.add(String(count))
        if (state.state === 'pending') open.add(state.id)
      }
      if (count >= manyMessages)
        terminal.progress(`${plural(count, 'message')} ${isFinalAwaited ? 'final' : 'accepted'}`)
    }
  } catch (error) {
    throw tally.explain(error)
  } finally {
    endNotes()
    endWatch()
    abandonSends(client)
  }
  if (count === 0) throw new UsageError('no messages on standard input; nothing was sent')
  if (count >= manyMessages)
    terminal.note(`${plural(count, 'message')} ${open.count > 0 || !isFinalAwaited ? 'accepted' : 'final'}.`)
  if (duplicates.count > 0)
    terminal.note(
      `diseq: duplicate, sequenced only once: message${duplicates.count === 1 ? '' : 's'} ${duplicates} (use --unique to send identical messages separately)`,
    )
  if (client.failure !== undefined) {
    const { code, message } = client.failure
    const why = code === 'timeout' ? `not final within ${options.waitTimeout} s` : formatText(message)
    terminal.note(
      `diseq: ${why}: ${open}; accepted and still pending. Check with "diseq proof ID", or raise --wait-timeout`,
    )
    context.exitCode = exitCodes.failed
  }
}

/** @throws UsageError unless the same data makes the same message, within a run and in the next. */
function requireRepeatable(
  { sign, timestamp, expiresAt }: Options,
  { isSealed }: { readonly isSealed: boolean },
): void {
  if (sign === undefined ? !isSealed : timestamp !== undefined && expiresAt !== undefined) return
  throw new UsageError(
    sign === undefined
      ? '--repeats-are-retries: a repeat would be sealed as a new message; add --sign, --timestamp and --expires-at'
      : '--repeats-are-retries: a repeat would be signed as a new message; add --timestamp and --expires-at',
  )
}

/** Standard input slows down to its quota, and says so once. Messages from arguments fail. */
function quotaPolicyOf(data: readonly string[], terminal: Terminal): (error: ClientError) => void {
  let isTold = false
  return (error) => {
    if (data[0] !== '-') throw error
    if (!isTold) terminal.note(`${formatText(error.message)} Continuing as the quota refills.`)
    isTold = true
  }
}

/** Says how far it has got if a signal, or a failure of standard output, ends the process before the result is called.
 *  A closed pipe ends a reader with success, but here it has cut the work short. */
function noteInterruption(tally: Tally, terminal: Terminal): () => void {
  let isOver = false
  terminal.exitOnSignal?.()
  terminal.onExit?.(() => {
    if (isOver || tally.isComplete) return undefined
    if (tally.summary !== undefined) terminal.note(`diseq: interrupted. ${tally.summary}`)
    return exitCodes.failed
  })
  return () => {
    isOver = true
  }
}

function messageMaker(
  { namespace, timestamp, unique, expiresAt, sign }: Options,
  { isSealed }: { readonly isSealed: boolean },
): (data: Uint8Array) => OutgoingMessage {
  if (unique === true && timestamp !== undefined)
    throw new UsageError('--unique: cannot be combined with --timestamp, because it chooses the timestamps')
  requireNamespace(namespace)
  const fields = {
    ...(namespace === undefined ? {} : { namespace }),
    ...(timestamp === undefined ? {} : { timestamp }),
    ...(expiresAt === undefined ? {} : { expiresAt }),
  }
  // Otherwise, whether identical signed messages are deduplicated would depend on whether a block came between them.
  const isUnique = unique === true || (sign !== undefined && timestamp === undefined)
  // Count up from a random start: 100,000 random values would probably contain a collision. A repeated bid must be the same message.
  let next = isSealed && unique !== true ? 1 : randomInt(u32Max + 1)
  return (data) => ({ data, ...fields, ...(isUnique ? { timestamp: next++ % (u32Max + 1) } : {}) })
}

function lineOf({ id, state, height, index, reason }: MessageState): string {
  if (state === 'pending') return id
  if (state === 'final') return `${id} ${height} ${index}`
  return `${id} ${state}${reason === undefined ? '' : `: ${reason}`}`
}
