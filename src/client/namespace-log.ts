// Reads a namespace as a log, and lists namespaces. Responses are trusted, not verified.
import { fromBase64 } from './base64.ts'
import { ClientError, requireChain } from './errors.ts'
import { bodyOf } from './exchange.ts'
import { type HttpOptions, requestJson } from './http.ts'
import { limitText } from './paths.ts'
import type { BlockMessage } from './replies.ts'

export interface ReadOptions {
  /** Where to start: a height, or a position such as `'12/3'`. By default the oldest block that the node retains, or the
   *  newest with `order: 'desc'`. */
  readonly from?: number | string | undefined
  /** Only blocks at or after this time; a number is milliseconds since the Unix epoch. */
  readonly since?: Date | number | undefined
  /** The last block to read. */
  readonly to?: number | undefined
  readonly order?: 'asc' | 'desc' | undefined
  /** Messages per request, at most 1,000. */
  readonly limit?: number | undefined
}

/** A final message, with the height and time of its block. */
export interface LogMessage extends BlockMessage {
  readonly height: number
  readonly time: number
}

/** The range of blocks that a response covers. */
interface Covered {
  /** The oldest block that the node retains. */
  readonly firstHeight: number
  /** The newest block that was searched. */
  readonly height: number
}

export interface LogPage extends Covered {
  readonly messages: readonly LogMessage[]
  /** `from` of the next page, or of a later poll. Null at the end with `order: 'desc'`. */
  readonly next: string | null
  /** Whether the requested range has no more final messages. */
  readonly isEnd: boolean
  /** The chain that `next` refers to. */
  readonly genesisHash: string | undefined
}

export interface NamespaceQuery {
  readonly prefix?: string | undefined
  /** `next` of the previous page. */
  readonly after?: string | undefined
  /** By default 100; at most 1,000. */
  readonly limit?: number | undefined
}

export interface NamespaceList extends Covered {
  readonly namespaces: readonly {
    readonly namespace: string
    readonly messageCount: number
    readonly firstHeight: number
    readonly lastHeight: number
  }[]
  /** Null at the end. */
  readonly next: string | null
}

type PageJson = Omit<LogPage, 'messages'> & {
  readonly messages: readonly (Omit<LogMessage, 'data'> & { readonly data: string })[]
}

const behindPollMs = 250

/** @param previous the preceding page, possibly from another node. */
export async function readPage(
  http: HttpOptions,
  namespace: string,
  { from, since, to, order, limit }: ReadOptions,
  previous?: LogPage,
): Promise<LogPage> {
  const query = {
    namespace,
    from,
    since: since?.valueOf(),
    to: to === Infinity ? undefined : to,
    order,
    limit,
  }
  const deadline = http.now() + http.busyTimeoutMs
  for (;;) {
    const reply = await requestJson(http, { path: pathOf('/v1/namespace-messages', query) })
    const { node, genesisHash } = reply
    requireChain(node, genesisHash, previous?.genesisHash)
    const page = bodyOf<PageJson>(reply, 'isEnd')
    const isEarlyEnd = order !== 'desc' && page.isEnd && page.height < (previous?.height ?? 0)
    if (!isEarlyEnd) {
      const messages = page.messages.map((message) => ({ ...message, data: fromBase64(message.data) }))
      return { ...page, messages, genesisHash }
    }
    if (http.now() + behindPollMs > deadline)
      throw new ClientError('busy', `${node} is behind: it does not have block ${previous?.height} yet`, {
        node,
      })
    await http.sleep(behindPollMs)
  }
}

export async function* readLog(
  http: HttpOptions,
  namespace: string,
  options: ReadOptions & { readonly signal?: AbortSignal | undefined },
): AsyncGenerator<LogMessage, void> {
  const { signal, limit = 1_000 } = options
  let page: LogPage | undefined
  while (page?.isEnd !== true && signal?.aborted !== true) {
    const from: ReadOptions['from'] = page?.next ?? options.from
    page = await readPage(http, namespace, { ...options, from, limit }, page)
    for (const message of page.messages) {
      if (signal?.aborted) return
      yield message
    }
  }
}

export async function listNamespaces(
  http: HttpOptions,
  { prefix, after, limit }: NamespaceQuery,
): Promise<NamespaceList> {
  const path = pathOf('/v1/namespaces', { prefix, after, limit })
  return bodyOf<NamespaceList>(await requestJson(http, { path }), 'namespaces')
}

function pathOf(route: string, query: Readonly<Record<string, string | number | undefined>>): string {
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    value === undefined
      ? []
      : `${name}=${name === 'limit' ? limitText(Number(value)) : encodeURIComponent(value)}`,
  )
  return pairs.length === 0 ? route : `${route}?${pairs.join('&')}`
}
