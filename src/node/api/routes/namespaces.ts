// Reads a namespace like a log, and lists namespaces. These routes carry no proofs: the client trusts the node.
import type { FastifyInstance, FastifyReply } from 'fastify'
import { maxNamespaceBytes } from '../../../core/codec/index.ts'
import type { LogPage, NamespaceList, TimeMs } from '../../../core/types/index.ts'
import type { Lane } from '../budget/read-budget.ts'
import { laneOf, takeTurn } from '../budget/requests.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import { messageToJson } from '../message-input.ts'
import { jsonBytes, onDemand } from '../pieces.ts'
import type { ApiPorts, LogQuery, MessagePosition } from '../ports.ts'
import { patterns } from '../schemas/patterns.ts'
import { json, problems } from '../schemas/routes.ts'
import { integer, listOf, nullable, objectOf, ref, text } from '../schemas/shared.ts'
import { requireKept } from './pruned.ts'
import {
  heightOf,
  namespaceParam,
  numberOf,
  numberText,
  requireNamespace,
  sinceParam,
  timeOf,
} from './parameters.ts'
import { sendJson } from './replies.ts'

const tags = ['messages']
const limits = { fallback: 100, max: 1_000 }
const limit = numberText(
  `Page size: ${limits.fallback} by default, at most ${limits.max}. A page may be shorter.`,
)
/** A page of up to this many messages does not queue behind readers that catch up. */
const shortPageMax = 10
const lastIndex = 0xffff_ffff
const covered = {
  firstHeight: { ...integer, description: 'The oldest block that this node retains.' },
  height: { ...integer, description: 'The newest block that was searched.' },
}

interface LogParameters {
  readonly namespace?: string
  readonly from?: string
  readonly to?: string
  readonly since?: string
  readonly order?: 'asc' | 'desc'
  readonly limit?: string
}

export function registerNamespaceRoutes(scope: FastifyInstance, context: ApiContext): void {
  addLog(scope, context)
  addList(scope, context)
}

function addLog(scope: FastifyInstance, { ports }: ApiContext): void {
  const range = {
    from: {
      type: 'string',
      pattern: patterns.position,
      description:
        'Where to start, such as the `next` of an earlier page. Default: the oldest retained block, or the newest with order=desc.',
    },
    to: numberText('The last block to read.'),
    since: sinceParam,
    order: {
      type: 'string',
      enum: ['asc', 'desc'],
      description: 'Oldest first (the default) or newest first.',
    },
    limit,
  }
  const page = objectOf<Omit<LogPage, 'genesisHash'>>({
    messages: listOf(ref('LogMessage')),
    next: nullable({
      ...text,
      description:
        'Pass it as `from` for the next page, or to poll at the end. Null at the end with order=desc.',
    }),
    isEnd: { type: 'boolean', description: 'True if no more messages are final within the bounds.' },
    ...covered,
  })
  const optional = Object.keys(range)
  const common = {
    summary: "List a namespace's messages with their data, in order, one page at a time",
    tags,
    response: { ...problems(['invalid-parameter', 'pruned', 'not-ready']), 200: json('A page.', page) },
  }
  const schemas = {
    '/v1/namespaces/:namespace/messages': {
      operationId: 'listNamespaceMessages',
      description: 'Trusts the node. `/v1/namespace-proofs` proves that no message is missing.',
      params: objectOf({ namespace: namespaceParam }),
      querystring: objectOf(range, { optional }),
    },
    '/v1/namespace-messages': {
      operationId: 'listNamespaceMessagesByQuery',
      description: 'The same with the namespace in the query, where proxies leave `%2F` alone.',
      querystring: objectOf({ namespace: namespaceParam, ...range }, { optional }),
    },
  }
  for (const [path, schema] of Object.entries(schemas))
    scope.get<{ Params: { namespace?: string }; Querystring: LogParameters }>(
      path,
      { schema: { ...common, ...schema }, config: { shows: 'namespaces', isUnproven: true } },
      async ({ params, query }, reply) => {
        const since = query.since === undefined ? undefined : timeOf(query.since)
        const wanted = await queryOf(ports, { ...query, ...params }, since)
        const pace = await takeTurn(reply, laneOfLog(reply, wanted, ports.tipHeight()))
        // Genesis has no messages.
        requireKept(ports, Math.max(1, Math.min(wanted.low.height, wanted.high.height)))
        const found = await ports.readLog(wanted, pace)
        if (found === undefined) throw notIndexed(ports)
        const { next, isEnd, height } = found
        // Blocks from before `since` may have arrived after the search for its height, as on a node that is catching up.
        const recent = found.messages.filter(({ time }) => time >= (since ?? 0))
        const messages = onDemand(recent, ({ height, index, id, time, message }) => ({
          height,
          index,
          id,
          time,
          ...messageToJson(message),
        }))
        const position = next === undefined ? null : `${next.height}/${next.index}`
        const firstHeight = ports.firstHeight()
        return sendJson(
          reply,
          await jsonBytes({ messages, next: position, isEnd, firstHeight, height }, pace),
        )
      },
    )
}

async function queryOf(
  ports: ApiPorts,
  parameters: LogParameters,
  since: TimeMs | undefined,
): Promise<LogQuery> {
  const { namespace = '', from, to } = parameters
  requireNamespace(namespace)
  const isReverse = parameters.order === 'desc'
  const [lowest, highest] = isReverse ? [to, from] : [from, to]
  const high = positionOf(highest ?? String(Number.MAX_SAFE_INTEGER), lastIndex)
  // A position beyond this node's tip comes from a page that another node served. Continuing backwards from this node's
  // tip would skip the messages in between.
  if (isReverse && from?.includes('/') && high.height > ports.tipHeight()) {
    const sentence = `This node is behind: it does not have block ${high.height} yet; retry later.`
    throw new ApiError('not-ready', sentence, { retryAfterSeconds: 1 })
  }
  const sinceHeight = since === undefined ? undefined : await ports.heightAt(since)
  let low = positionOf(lowest ?? String(sinceHeight ?? ports.firstHeight()), 0)
  if (sinceHeight !== undefined && sinceHeight > low.height) low = { height: sinceHeight, index: 0 }
  return { namespace, low, high, isReverse, limit: Math.max(1, numberOf(parameters.limit, limits)) }
}

function laneOfLog(reply: FastifyReply, { low, high, isReverse, limit }: LogQuery, tip: number): Lane {
  const count = limit <= shortPageMax ? 1 : high.height - low.height + 1
  return laneOf(reply, { from: isReverse ? high.height : low.height, count, tip })
}

function positionOf(position: string, defaultIndex: number): MessagePosition {
  const [height = '', index] = position.split('/')
  return { height: heightOf(height), index: numberOf(index, { fallback: defaultIndex, max: lastIndex }) }
}

function addList(scope: FastifyInstance, { ports }: ApiContext): void {
  const name = { ...text, maxLength: maxNamespaceBytes }
  const query = {
    prefix: { ...name, description: 'Only namespaces that start with this.' },
    after: { ...name, description: 'Only namespaces that sort after this, such as `next`.' },
    limit,
  }
  const summary = objectOf<NamespaceList['namespaces'][number]>({
    namespace: text,
    messageCount: integer,
    firstHeight: integer,
    lastHeight: integer,
  })
  const schema = {
    operationId: 'listNamespaces',
    summary: 'List namespaces with their message counts, sorted by UTF-8 bytes',
    description: 'Covers the blocks that this node retains, and trusts the node.',
    tags,
    querystring: objectOf(query, { optional: Object.keys(query) }),
    response: {
      ...problems(['invalid-parameter', 'not-ready']),
      200: json(
        'A page.',
        objectOf<NamespaceList>({
          namespaces: listOf(summary),
          next: nullable({ ...text, description: 'Pass it as `after` for the next page. Null at the end.' }),
          ...covered,
        }),
      ),
    },
  }
  type Route = { Querystring: { prefix?: string; after?: string; limit?: string } }
  scope.get<Route>('/v1/namespaces', { schema, config: { shows: 'prefix' } }, async (request, reply) => {
    const { prefix = '', after = '' } = request.query
    const pace = await takeTurn(reply, 'single')
    const found = await ports.namespaces({
      prefix,
      after,
      limit: Math.max(1, numberOf(request.query.limit, limits)),
    })
    if (found === undefined) throw notIndexed(ports)
    return sendJson(reply, await jsonBytes({ ...found, firstHeight: ports.firstHeight() }, pace))
  })
}

function notIndexed(ports: ApiPorts): ApiError {
  const sentence = `This node is still building its namespace index (block ${ports.indexedHeight()} of ${ports.tipHeight()}); retry later, or use /v1/stream.`
  return new ApiError('not-ready', sentence, { retryAfterSeconds: 1 })
}
