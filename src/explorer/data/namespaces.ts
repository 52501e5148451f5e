// Reads namespaces: from the node's index, which is unverified, or with a completeness proof for a range of blocks.
import { escapeName } from '../../client/transport/names.ts'
import { fromBase64, type Senders, senderAt } from '../../client/index.ts'
import { decodeEnvelope, isOpeningTraffic } from '../../core/codec/index.ts'
import { asSpans, type ProvenNamespace, type ProvenSpans, type Verdict } from '../../proofs/index.ts'
import { eraLeadBlocks } from '../../core/sequencing/history.ts'
import { protocolOfSpans } from '../../core/sequencing/spans.ts'
import type { Rejection } from '../logic/rejection.ts'
import { client, getJson } from './api.ts'
import { verify } from './verifier.ts'
import { loadSummaries } from './blocks.ts'
import { account, isConfined } from './feed.ts'
import type { NamespaceList, NamespacePage, NamespaceSummary } from './replies.ts'

const rowsMax = 50
/** A page of the namespace view ends after reading this many messages, even if it has fewer rows. */
const readMax = 5_000
const pageLifeMs = 15_000
/** The most that one request for summaries returns. */
const blocksMax = 500
/** With span proofs, a range extends over about this many messages of the namespace, however many blocks that is. */
const entriesMax = 200
/** Bounds the messages (of all namespaces) in one range, unless it is a single block: a busy chain produces megabytes
 *  per second. */
const messagesMax = 2_000

/** A page of namespaces, sorted by name. */
export async function listNamespaces(query: {
  prefix?: string
  after?: string
  limit: string
}): Promise<NamespaceList> {
  return (
    (await getJson<NamespaceList>(`/v1/namespaces?${new URLSearchParams(query)}`)) ?? {
      namespaces: [],
      next: null,
    }
  )
}

/** Undefined also if the account may not list it, which takes a pattern that covers the name. */
export async function findNamespace(name: string): Promise<NamespaceSummary | undefined> {
  const covers = (pattern: string) => pattern.endsWith('*') && name.startsWith(pattern.slice(0, -1))
  if (isConfined.peek() && account.peek()?.namespaces?.some(covers) !== true) return undefined
  const { namespaces } = await listNamespaces({ prefix: name, limit: '1' })
  return namespaces.find(({ namespace }) => namespace === name)
}

/** One page of the node's index. */
export async function readMessages(namespace: string, query: Readonly<Record<string, string>>) {
  const path = `/v1/namespace-messages?${new URLSearchParams({ namespace, ...query })}`
  const { messages = [], next = null, isEnd = true } = (await getJson<NamespacePage>(path)) ?? {}
  return { messages: messages.map((each) => ({ ...each, data: fromBase64(each.data) })), next, isEnd }
}

type IndexedMessage = Awaited<ReturnType<typeof readMessages>>['messages'][number]

interface PageOptions {
  /** The `next` of the previous page. */
  readonly start: string | undefined
  readonly filter: SenderFilter | undefined
}

/** Keeps the messages that a listed sender signed, or the one with this name. */
interface SenderFilter {
  readonly senders: Senders
  readonly name: string | undefined
}

/** Returns a function that loads a namespace's summary and a page of it. It reads the page again if the summary has
 *  changed, and otherwise now and then, because a lagging node at the same address may have supplied the page. */
export function watchNamespace(namespace: string, options: PageOptions) {
  let last: { summary: NamespaceSummary | undefined; page: Awaited<ReturnType<typeof readPage>> } | undefined
  let readAt = 0
  return async () => {
    const summary = await findNamespace(namespace)
    const isOld = Math.abs(Date.now() - readAt) > pageLifeMs
    if (last?.summary === undefined || isOld || JSON.stringify(summary) !== JSON.stringify(last.summary)) {
      last = { summary, page: await readPage(namespace, options) }
      readAt = Date.now()
    }
    return last
  }
}

/** Newest first: 50 rows, and the requests to open and answers between them. */
async function readPage(namespace: string, { start, filter }: PageOptions) {
  const messages: IndexedMessage[] = []
  let [rowCount, readCount] = [0, 0]
  let next = start ?? null
  do {
    const limit = String(Math.min(1_000, rowsMax + 1 + readCount))
    const page = await readMessages(namespace, { order: 'desc', limit, ...(next !== null && { from: next }) })
    for (const message of page.messages) {
      if (rowCount === rowsMax) return { messages, readCount, next: `${message.height}/${message.index}` }
      readCount += 1
      if (filter !== undefined && !(await isFrom(filter, message))) continue
      messages.push(message)
      if (!isOpeningTraffic(message.data)) rowCount += 1
    }
    next = page.messages.length === 0 ? null : page.next
  } while (next !== null && readCount < readMax)
  return { messages, readCount, next }
}

async function isFrom({ senders, name }: SenderFilter, message: IndexedMessage): Promise<boolean> {
  const { data, height } = message
  // The claimed key comes first, because verifying a signature takes milliseconds.
  const listed = senderAt(senders, decodeEnvelope(data)?.sender ?? '', height)
  if (listed === undefined || (name !== undefined && name !== listed.name)) return false
  return (await verify({ kind: 'content', message, height })).sender !== undefined
}

export interface VerifiedNamespace {
  readonly proof: unknown
  readonly kind: 'namespace' | 'spans'
  readonly verdict: Verdict<Omit<ProvenSpans, 'kind'>> | Rejection
}

interface Range {
  readonly from?: number | undefined
  readonly to: number
}

/** Loads as much of the range as fits in one proof: its start if it has one, or else its end. Undefined if those blocks
 *  are not final yet. */
export async function loadNamespaceProof(
  namespace: string,
  range: Range,
): Promise<VerifiedNamespace | undefined> {
  const status = await client.status()
  const kind = (status.rules ?? 1) >= protocolOfSpans ? 'spans' : 'namespace'
  // A pruning node cannot prove a namespace in the blocks that lead up to its first era.
  const oldest = status.firstHeight > 1 ? status.firstHeight + eraLeadBlocks : 1
  const available = Math.max(1, range.to - (range.from ?? oldest) + 1)
  let limit = await (kind === 'spans'
    ? blocksToSpan(namespace, range, status.finalHeight)
    : blocksToRequest(range, Math.min(available, blocksMax)))
  limit = Math.max(1, Math.min(limit, available))
  for (;;) {
    const from = range.from ?? range.to - limit + 1
    const proof = await (kind === 'spans'
      ? client.spanProof(escapeName(namespace), { from, to: from + limit - 1 })
      : client.namespaceProof(escapeName(namespace), { from, limit }))
    if (proof === undefined) return undefined
    const verdict = (await verify({ kind: 'proof', proof, subject: { kind, namespace } })) as Verdict<
      ProvenNamespace | ProvenSpans
    >
    if (!verdict.ok) return { proof, kind, verdict }
    const spans = asSpans(verdict)
    if (spans.headers[0]?.header.height !== from)
      return { proof, kind, verdict: { ok: false, reason: 'it is for a different range of blocks' } }
    const count = verdict.block.header.height - from + 1
    // The node truncates a large proof at the end, but the user asked for the last blocks: retry with a shorter range.
    if (range.from !== undefined || count >= limit) return { proof, kind, verdict: { ok: true, ...spans } }
    limit = count
  }
}

/** Number of blocks to request in a span proof. */
async function blocksToSpan(namespace: string, { from, to }: Range, finalHeight: number): Promise<number> {
  const start = from === undefined ? { order: 'desc', from: `${to}/0` } : { from: `${from}/0` }
  const { messages } = await readMessages(namespace, { ...start, limit: String(entriesMax) })
  const end = messages[entriesMax - 1]?.height
  return from === undefined ? to - (end ?? 1) + 1 : (end ?? finalHeight) - from + 1
}

/** Number of blocks to request in a namespace proof. */
async function blocksToRequest({ from, to }: Range, limit: number): Promise<number> {
  // The sizes of blocks require the right to read everything.
  if (isConfined.peek()) return limit
  const heights = await loadSummaries(from ?? to - limit + 1, limit)
  let blocks = 0
  let messages = 0
  for (const { messageCount } of from === undefined ? heights.toReversed() : heights) {
    messages += messageCount
    if (messages > messagesMax) break
    blocks += 1
  }
  return blocks
}
