// `/v1/stream`: final blocks as Server-Sent Events, from any height on and as long as the client listens.
import type { ServerResponse } from 'node:http'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { maxNamespaceBytes } from '../../codec/index.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import { demandKept } from './pruned.ts'
import { patterns } from '../schemas/patterns.ts'
import { noContent, problems } from '../schemas/routes.ts'
import { hexHash, objectOf } from '../schemas/shared.ts'
import type { StreamSink } from '../stream/readers.ts'
import { heightOf, numberText, sinceParam, timeOf } from './replies.ts'

interface Query {
  readonly from?: string
  readonly since?: string
  readonly to?: string
  /** As the header of this name. */
  readonly lastEventId?: string
  /** As often as the query names one. */
  readonly namespace?: readonly string[]
  readonly pending?: 'true' | 'false'
  readonly genesisHash?: string
}

const maxNamespaces = 100
const isHeight = new RegExp(patterns.number)
const namespaceText = { type: 'string', minLength: 1, maxLength: maxNamespaceBytes } as const

const description = `Server-Sent Events, one \`block\` for each final block, in order of height. The event's \`id\` is the height and its
\`data\` one line of JSON: the block as \`/v1/blocks/{height}\` shows it or, with \`namespace\`,
\`{"height","id","time","namespace","messages"}\` with that namespace's messages and their indexes in the block, and no event where
there are none. \`namespace\` may be given up to 100 times; with several, \`namespaces\` stands in place of \`namespace\`.

With \`pending=true\` messages are told of too as they enter this node's pool, by events \`pending\` without an id:
\`{"messages","missedCount"}\`. They are news and no record: a slow reader misses some, and \`missedCount\` says how many.

Nothing is missed or doubled, across restarts and between nodes: a client that comes back, to this node or another, with the
header \`Last-Event-ID\` (as browsers do by themselves) or with \`lastEventId\` (as polyfills of \`EventSource\` do) goes on after that
height; the header counts where both are given, and \`from\` where neither is. A height that is not final yet is waited for. A comment
is sent when there is nothing to say for 15 seconds.

A height is a position in one chain. With \`genesisHash\` in the URL a client that comes back to an address where another
network runs by now is refused (409) instead of being given that network's blocks. The header \`diseq-genesis-hash\` of every
reply below \`/v1\` names the chain.

A reader that does not keep up is given later what it is behind; one that takes nothing for a while gets the event
\`lagging\`, \`{"height","finalHeight"}\`, and is disconnected: it may come back and go on.`

export function registerStream(scope: FastifyInstance, context: ApiContext): void {
  const schema = {
    operationId: 'streamBlocks',
    summary: 'Final blocks as they come, from any height on',
    description,
    tags: ['blocks'],
    querystring: objectOf(
      {
        from: numberText('The first height; absent: the first block that becomes final from now on.'),
        since: sinceParam,
        to: numberText('The last height. The stream ends after it, and a client that reconnects gets 204.'),
        lastEventId: numberText('The last height that the client has; the stream begins with the next one.'),
        namespace: {
          type: 'array',
          items: namespaceText,
          maxItems: maxNamespaces,
          description: 'Only the messages of this namespace, or of each that is named.',
        },
        pending: {
          type: 'string',
          enum: ['true', 'false'],
          description: "true: also messages as they enter this node's pool.",
        },
        genesisHash: {
          ...hexHash,
          description: 'The chain that the position is of, as `/v1/status` names it. Of another chain: 409.',
        },
      },
      { optional: ['from', 'since', 'to', 'lastEventId', 'namespace', 'pending', 'genesisHash'] },
    ),
    response: {
      ...problems(['invalid-parameter', 'other-chain', 'pruned']),
      204: noContent,
      200: {
        description: 'The events, without an end.',
        content: { 'text/event-stream': { schema: { type: 'string' } } },
      },
    },
  }
  const { readers, pending, ports } = context
  const options = { schema, preValidation: listNamespaces }
  scope.get<{ Querystring: Query }>('/v1/stream', options, async (request, reply) => {
    const { from, since, lastEventId, genesisHash } = request.query
    const namespaces = namespacesOf(request.query)
    demandChain(genesisHash, ports.status().genesisHash)
    const last = request.headers['last-event-id'] || lastEventId
    const sinceHeight = since === undefined ? undefined : await ports.heightAt(timeOf(since))
    const start = Math.max(startOf(last, from) ?? sinceHeight ?? ports.tipHeight() + 1, sinceHeight ?? 0)
    const to = request.query.to === undefined ? Number.POSITIVE_INFINITY : heightOf(request.query.to)
    if (start > to) return reply.code(204).send()
    // Every node has genesis, but a stream from there needs block 1 too.
    demandKept(ports, Math.max(1, start))
    if (!readers.hasRoom()) {
      const sentence = 'Too many clients follow this node already; try another, or again later.'
      throw new ApiError('busy', sentence, { retryAfterSeconds: 5 })
    }
    const raw = openStream(reply)
    // The client may have left during the search for `since`.
    if (raw === undefined || raw.destroyed) return reply
    const sink = sinkOf(raw)
    const forget = [readers.add(sink, { from: start, to, namespaces })]
    if (request.query.pending === 'true') forget.push(pending.add(sink, namespaces))
    raw.once('close', () => {
      for (const end of forget) end()
    })
    return reply
  })
}

/** A query that names one namespace has it as text. */
function listNamespaces(request: FastifyRequest, _reply: FastifyReply, done: () => void): void {
  const query = request.query as { namespace?: unknown }
  if (query.namespace !== undefined) query.namespace = [query.namespace].flat()
  done()
}

/** Each once and in one order, so that readers of the same ones share events. */
function namespacesOf({ namespace }: Query): readonly string[] | undefined {
  if (namespace === undefined) return undefined
  const namespaces = [...new Set(namespace)].sort()
  if (namespaces.some((name) => Buffer.byteLength(name) > maxNamespaceBytes))
    throw new ApiError('invalid-parameter', `A namespace has 1 to ${maxNamespaceBytes} bytes of UTF-8.`)
  return namespaces
}

/** Refuses a height of another chain. A client that continued from it would join two chains. */
function demandChain(wanted: string | undefined, own: string): void {
  if (wanted === undefined || wanted === own) return
  throw new ApiError(
    'other-chain',
    `This node has the chain with genesis ${own}, and the position is of the one with genesis ${wanted}.`,
  )
}

/** The first height to send. A client that returns sends the header to the URL with which it began. */
function startOf(lastEventId: string | string[] | undefined, from: string | undefined): number | undefined {
  if (lastEventId === undefined) return from === undefined ? undefined : heightOf(from)
  if (typeof lastEventId !== 'string' || !isHeight.test(lastEventId)) {
    throw new ApiError('invalid-parameter', 'The header Last-Event-ID must be the height of a block.')
  }
  return heightOf(lastEventId) + 1
}

/** Takes over the reply, with the headers that hooks have set (CORS), to write without end. Undefined for HEAD, which gets
 *  these headers alone. */
export function openStream(reply: FastifyReply): ServerResponse | undefined {
  reply.hijack()
  const { raw } = reply
  raw.writeHead(200, {
    ...(reply.getHeaders() as Record<string, string>),
    'content-type': 'text/event-stream; charset=utf-8',
    'cache-control': 'no-store',
    // The connection ends with the stream.
    connection: 'close',
    // Proxies that buffer replies would delay events.
    'x-accel-buffering': 'no',
  })
  if (reply.request.method === 'HEAD') {
    raw.end()
    return undefined
  }
  raw.flushHeaders()
  return raw
}

export function sinkOf(raw: ServerResponse): StreamSink {
  raw.on('error', () => raw.destroy())
  return {
    write: (bytes, flushed) => void raw.write(bytes, () => flushed()),
    end: (bytes) => void raw.end(bytes),
    destroy: () => void raw.destroy(),
  }
}
