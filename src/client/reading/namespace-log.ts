// Reads a namespace as a log, and lists namespaces. Responses are trusted, not verified.
import { fromBase64 } from '../../core/codec/index.ts'
import type { LogMessage, LogPage, MessageJson, NamespaceList } from '../../core/types/index.ts'
import { ClientError, cancelled, isPruned } from '../transport/errors.ts'
import { nameOf } from '../transport/names.ts'
import { bodyOf } from '../transport/exchange.ts'
import { type OptionNames, requireKnownOptions } from '../transport/option-names.ts'
import type { CallContext, OneNode } from '../transport/options.ts'
import { requestJson } from '../transport/requests.ts'
import type { Cancellable } from '../transport/retries.ts'
import { limitText } from '../json/paths.ts'
import { timeOf } from './stream-options.ts'
import { type Bounds, type Candidate, Coverage, type End } from './coverage.ts'

export interface ReadOptions {
  /** Where to start: a height, or a position such as `'12/3'`. By default block 1, or the newest with `order: 'desc'`.
   *  `'oldest'` skips the blocks that all responding nodes have pruned. */
  readonly from?: number | string | undefined
  /** Only blocks at or after this time; a number is milliseconds since the Unix epoch. Pass it with every page, because
   *  `next` may be before it. */
  readonly since?: Date | number | undefined
  /** The last block to read. The read fails if no node has it. With `order: 'desc'` the default is block 1, and `'oldest'`
   *  ends at the blocks that all responding nodes have pruned. */
  readonly to?: number | 'oldest' | undefined
  /** Oldest first (the default), or newest first. */
  readonly order?: 'asc' | 'desc' | undefined
  /** Messages per request, at most 1,000. */
  readonly limit?: number | undefined
}

export interface NamespaceQuery {
  readonly prefix?: string | undefined
  /** `next` of the previous page. */
  readonly after?: string | undefined
  /** By default 100; at most 1,000. */
  readonly limit?: number | undefined
}

/** A page, and the run of the node that served it, if its response names that. */
type Page = LogPage & { readonly run: string | undefined }

type PageJson = Omit<LogPage, 'messages'> & {
  readonly messages: readonly MessageJson<LogMessage>[]
}

const optionNames: OptionNames<ReadOptions & Cancellable> = {
  from: true,
  since: true,
  to: true,
  order: true,
  limit: true,
  signal: true,
}

export async function readPage(
  context: CallContext,
  namespace: string,
  options: ReadOptions,
): Promise<LogPage> {
  const name = nameOf(namespace)
  requireOptions('readPage', options)
  const ask = (node: OneNode) => askPage(node, name, options)
  const { run: _, ...page } = await new Coverage(context)
    .first(ask, boundsOf(options))
    .catch((error: unknown) => rethrowNamingOldest(error, options))
  return page
}

export async function* readLog(
  context: CallContext,
  namespace: string,
  options: ReadOptions & { readonly signal?: AbortSignal | undefined },
): AsyncGenerator<LogMessage, void> {
  const name = nameOf(namespace)
  requireOptions('read', options)
  const { signal, limit = 1_000 } = options
  const coverage = new Coverage({ ...context, signal })
  const requireNotAborted = () => {
    if (signal?.aborted) throw cancelled(context.nodes[0] ?? '', signal)
  }
  let page: Page | undefined
  let last: LogMessage | undefined
  while (page?.isEnd !== true) {
    requireNotAborted()
    const previous = page
    const query: ReadOptions = { ...options, from: previous?.next ?? options.from, limit }
    page = await coverage
      .first(async (node) => {
        const candidate = await askPage(node, name, query)
        // A rollback restarts a node, so pages from one run of it are of one history.
        const { run } = candidate.answer
        const isOtherRun = run === undefined || run !== previous?.run
        if (previous?.next && isOtherRun && candidate.height >= (last?.height ?? 0))
          await requireSameHistory(node, name, options, { last, next: previous.next })
        return candidate
      }, boundsOf(query))
      .catch((error: unknown) => rethrowNamingOldest(error, options))
    last = page.messages.at(-1) ?? last
    for (const message of page.messages) {
      requireNotAborted()
      yield message
    }
  }
}

/** A read without a lower bound needs block 1, so its error says how to do without pruned blocks. */
function rethrowNamingOldest(error: unknown, options: ReadOptions): never {
  const end = options.order === 'desc' ? 'to' : 'from'
  if (error instanceof ClientError && isPruned(error) && (options[end] ?? options.since) === undefined)
    throw new ClientError(
      error.code,
      `${error.message.replace(/\.$/, '')}; to skip the pruned blocks, pass ${end}: 'oldest'`,
      error,
    )
  throw error
}

/** Checks that a node has the last message that was read, in a block of the same time, and none between it and `next`. A node
 *  that lacks those blocks cannot contradict them. @throws ClientError `other-chain` */
async function requireSameHistory(
  context: OneNode,
  namespace: string,
  options: ReadOptions,
  { last, next }: { readonly last: LogMessage | undefined; readonly next: string },
): Promise<void> {
  const from = last === undefined ? options.from : `${last.height}/${last.index}`
  const found = await askPage(context, namespace, { ...options, from, limit: 2 }).catch((error: unknown) =>
    isPruned(Object(error)) ? undefined : Promise.reject(error),
  )
  if (found === undefined || found.height < (last?.height ?? 0)) return
  const [first, second] = found.answer.messages
  const hasLast =
    last === undefined ||
    (['height', 'index', 'id', 'time'] as const).every((name) => first?.[name] === last[name])
  const following = last === undefined ? first : second
  const { height = 0, index } = positionOf(next)
  const isSkipped =
    options.order !== 'desc' &&
    following !== undefined &&
    (following.height - height || following.index - index) < 0
  if (hasLast && !isSkipped) return
  const { node } = context
  const sentence = `${node} has another history, as after a rollback: its messages are not those that have been read`
  throw new ClientError('other-chain', sentence, { node })
}

/** @throws TypeError, RangeError */
function requireOptions(caller: string, options: ReadOptions): void {
  requireKnownOptions(caller, options, optionNames)
  timeOf(options.since)
  const end = options.order === 'desc' ? 'from' : 'to'
  if (options[end] === 'oldest')
    throw new RangeError(`${end}: 'oldest' is the start of an ascending read, or the end of a descending one`)
}

function boundsOf({ from, to, order }: ReadOptions): Bounds {
  const { height, index } = positionOf(from)
  if (order === 'desc') return { last: height }
  // A position after a block's first message shows that the block exists.
  return {
    last: to === undefined || to === Infinity ? undefined : Number(to),
    reached: index > 0 ? height : 0,
  }
}

function positionOf(from: ReadOptions['from']): { readonly height?: number; readonly index: number } {
  if (from === undefined || from === 'oldest') return { index: 0 }
  const [height, index = 0] = String(from).split('/')
  return { height: Number(height), index: Number(index) }
}

async function askPage(
  context: OneNode,
  namespace: string,
  { from, since, to, order, limit }: ReadOptions,
): Promise<Candidate<Page>> {
  const query = {
    namespace,
    from: from === 'oldest' ? undefined : (from ?? (order !== 'desc' && since === undefined ? 1 : undefined)),
    since: timeOf(since),
    to: to === Infinity || to === 'oldest' ? undefined : to,
    order,
    limit,
  }
  const reply = await requestJson(context, { path: pathOf('/v1/namespace-messages', query) })
  const json = bodyOf<PageJson>(reply, 'isEnd')
  const messages = json.messages.map((message) => ({ ...message, data: fromBase64(message.data) }))
  const answer = {
    ...json,
    messages,
    genesisHash: reply.genesisHash,
    run: reply.nodeId && `${reply.node} ${reply.nodeId}`,
  }
  const { firstHeight, height, isEnd } = answer
  // A node refuses a start or a time that it has pruned, so only an open end needs a check.
  const isFromOldest = (order === 'desc' ? query.to : query.from) === undefined && since === undefined
  const reaches = {
    oldest: isFromOldest && (order !== 'desc' || isEnd),
    newest: order === 'desc' || isEnd,
  }
  const ends = (['oldest', 'newest'] satisfies End[]).filter((end) => reaches[end])
  // If the page stops too early, the next one can come from another node.
  const rest =
    order === 'desc'
      ? ({ lacks: 'oldest', answer: { ...answer, isEnd: false, next: String(firstHeight - 1) } } as const)
      : ({ lacks: 'newest', answer: { ...answer, isEnd: false } } as const)
  const advances = order === 'desc' || height >= (positionOf(from).height ?? 1)
  const basis = { firstHeight, height, notReady: reply.notReady }
  // A descending read goes on into the pruned blocks, where it fails unless another node has them.
  if (order === 'desc' && reaches.oldest && firstHeight > 1 && to !== 'oldest')
    return { ...basis, answer: rest.answer, ends: ['newest'] }
  return { ...basis, answer, ends, partial: advances ? rest : undefined }
}

export function listNamespaces(
  context: CallContext,
  { prefix, after, limit }: NamespaceQuery,
): Promise<NamespaceList> {
  const path = pathOf('/v1/namespaces', { prefix, after, limit })
  return new Coverage(context).first(async (node) => {
    const reply = await requestJson(node, { path })
    const answer = bodyOf<NamespaceList>(reply, 'namespaces')
    const { firstHeight, height } = answer
    return { answer, firstHeight, height, notReady: reply.notReady, ends: ['oldest', 'newest'] }
  })
}

function pathOf(route: string, query: Readonly<Record<string, string | number | undefined>>): string {
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    value === undefined
      ? []
      : `${name}=${name === 'limit' ? limitText(Number(value)) : encodeURIComponent(value)}`,
  )
  return pairs.length === 0 ? route : `${route}?${pairs.join('&')}`
}
