// `diseq follow --light`: prints a namespace's messages, or the chain's blocks, verifying them from untrusted nodes.
import { type ClientError, toBase64, verifySignedMessage } from '../../../client/index.ts'
import { nativeCrypto } from '../../../home/senders.ts'
import { consume, ForkError, type Item, LightClient } from '../../../light/index.ts'
import { isOutgrown, type ProvenHeader, type Trust } from '../../../proofs/index.ts'
import { replaceFileSync } from '../../../storage/whole-file.ts'
import { Failure, UsageError } from '../../errors.ts'
import { formatNamespace, formatRaw, formatText, plural } from '../../format.ts'
import { outgrownWarning, readTrust } from '../../genesis-trust.ts'
import { type SenderFilter, shownOf } from '../../senders.ts'
import type { Terminal } from '../../terminal.ts'
import { loadStart, PositionFile, type Start } from './position-file.ts'

export interface LightFollowOptions {
  readonly nodes: readonly string[]
  readonly genesis: string
  /** Without `cursor`, the file to resume from and to keep updated. With it, a trusted checkpoint that is only read. */
  readonly checkpoint?: string | undefined
  readonly cursor?: string | undefined
  readonly evidence: string
  readonly namespace?: string | undefined
  readonly filter: SenderFilter
  /** The first and the last height to print. */
  readonly from: number
  readonly to: number
  /** The earliest block time to print. */
  readonly since: number
  /** Number of blocks to print, or of messages if a namespace is given. */
  readonly count: number
  readonly json: boolean
  /** Prints every item of the consumer, with its cursor. */
  readonly items: boolean
  readonly raw: boolean
  /** Formats the first column of a line. */
  readonly timeOf: (timeMs: number) => string
  /** Called if the range ends, and the namespace has had no message since numbering began. */
  readonly onEmpty: () => void
  readonly signal: AbortSignal
  readonly terminal: Terminal
}

interface Session extends LightFollowOptions {
  readonly start: Start
  readonly file: PositionFile
  readonly onFailure: (error: ClientError) => void
  readonly onTrust: (trust: Trust) => void
}

/** Rate limit for repeated errors: an offline node fails at every poll. */
const reportAgainMs = 60_000

export async function followLight(options: LightFollowOptions): Promise<void> {
  const { nodes, namespace, evidence, terminal } = options
  const start = loadStart({ ...readTrust(options.genesis), ...nativeCrypto }, options)
  /** When each failure was last reported, keyed by node and error code. */
  const reportedAt = new Map<string, number>()
  const onFailure = (error: ClientError) => {
    // With a single node, the command fails with this same error.
    if ((error.code === 'other-chain' || error.status === 410) && nodes.length === 1) return
    const key = `${error.node} ${error.code}`
    if (performance.now() - (reportedAt.get(key) ?? -reportAgainMs) < reportAgainMs) return
    reportedAt.set(key, performance.now())
    terminal.note(`diseq: ${formatText(error.message)}`)
  }
  let isFirst = true
  const onTrust = (trust: Trust) => {
    // Warn only at the start: a client that follows each change as it happens is safe from long-range attacks.
    if (isFirst && isOutgrown(trust)) terminal.note(`diseq: ${outgrownWarning}`)
    isFirst = false
  }
  const file = new PositionFile(options.cursor ?? options.checkpoint, terminal)
  const session = { ...options, start, file, onFailure, onTrust }
  try {
    await (namespace === undefined ? printBlocks(session) : printMessages(session, namespace))
  } catch (error) {
    if (error instanceof RangeError && error.message.startsWith('cursor: '))
      throw new UsageError(formatText(`${options.cursor}${error.message.slice('cursor'.length)}`))
    if (!(error instanceof ForkError)) throw error
    replaceFileSync(evidence, `${JSON.stringify(error.evidence)}\n`)
    throw new Failure(`${error.message}: ${evidence} (inspect it with "diseq verify"); stopped following`)
  } finally {
    await file.save()
  }
}

async function printBlocks(session: Session): Promise<void> {
  const { nodes, onFailure, start, from, to, since, file, terminal } = session
  const light = new LightClient({
    trust: start.trust,
    nodes,
    onFailure,
    ...(start.block && { checkpoint: start.block }),
  })
  if (light.tip.height >= to) return
  let left = session.count
  for await (const block of light.followHeaders(session.signal)) {
    session.onTrust(light.trust)
    const { height, time } = block.header
    if (height >= from && time >= since) {
      terminal.print(blockLine(block, session))
      left -= 1
    }
    await file.advance(light.checkpoint)
    if (left <= 0 || height >= to) return
  }
}

function blockLine({ id, header }: ProvenHeader, { json, timeOf }: Session): string {
  const { height, time, messageCount, namespaceCount, stateHeight, stateRoot } = header
  if (json) return JSON.stringify({ height, id, time, messageCount, namespaceCount, stateHeight, stateRoot })
  return `${timeOf(time)}  ${height}  ${id}  ${plural(messageCount, 'message')}`
}

async function printMessages(session: Session, namespace: string): Promise<void> {
  const { nodes, onFailure, onTrust, start, to, signal, filter, file, terminal } = session
  const hasCursor = session.cursor !== undefined
  const trust = await trustAtBlock(session)
  if (trust === undefined) return
  const from = hasCursor ? session.from : Math.max(session.from, (trust.checkpoint?.height ?? 0) + 1)
  const { senders } = filter
  let left = session.count
  let isEmpty = false
  for await (const item of consume({
    nodes,
    trust,
    namespace,
    cursor: start.cursor,
    from,
    to,
    senders,
    signal,
    onFailure,
    onTrust,
  })) {
    isEmpty = item.cursor.number === 1
    if (item.kind === 'skipped') filter.skip(item.reason)
    else if (left <= 0) return
    const isShown = item.kind === 'message' ? item.time >= session.since : session.items
    if (isShown) terminal.print(itemLine(item, trust, session))
    if (isShown && item.kind === 'message') left -= 1
    await file.advance(hasCursor ? item.cursor : item.cursor.checkpoint)
    // A checkpoint can only name a whole block, so read on while the rest of this one is skipped.
    if (left <= 0 && (hasCursor || item.cursor.next.index === 0)) return
  }
  if (isEmpty) session.onEmpty()
}

/** A file from release 0.1.0 lacks the validator set after its block, which the next block's proof supplies. Undefined
 *  if the command ends first. */
async function trustAtBlock({ start, nodes, onFailure, to, signal }: Session): Promise<Trust | undefined> {
  const { trust, block } = start
  if (block === undefined) return trust
  if (block.height >= to) return undefined
  const light = new LightClient({ trust, nodes, onFailure, checkpoint: block, pageBlocks: 1 })
  for await (const _ of light.followHeaders(signal)) return { ...light.trust, checkpoint: block }
  return undefined
}

function itemLine(item: Item, trust: Trust, { json, items, raw, timeOf, cursor: path }: Session): string {
  if (item.kind !== 'message') return JSON.stringify(item)
  const { kind, number, cursor, sender, senderName, content, ...message } = item
  const { height, time, index, namespace, data } = message
  if (raw) return formatRaw(content ?? data)
  if (json || items) {
    const fields = {
      ...message,
      data: toBase64(data),
      sender,
      content: content && toBase64(content),
      senderName,
    }
    // Without a cursor, the numbers would start again at each run.
    return JSON.stringify(
      items ? { kind, number, ...fields, cursor } : { ...(path && { number }), ...fields },
    )
  }
  const verdict =
    sender && content
      ? ({ ok: true, sender, content, senderName } as const)
      : verifySignedMessage({ trust, message, height })
  return `${timeOf(time)}  ${height}/${index}${formatNamespace(namespace)}  ${shownOf(data, verdict).columns}`
}
