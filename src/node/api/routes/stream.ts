// `/v1/stream`: final blocks as Server-Sent Events, starting at any height and continuing until the client
// disconnects.
import type { ServerResponse } from 'node:http'
import type { FastifyInstance, FastifyReply } from 'fastify'
import { maxNamespaceBytes } from '../../../core/codec/index.ts'
import { readerOf } from '../budget/requests.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import { requireKept } from './pruned.ts'
import { patterns } from '../schemas/patterns.ts'
import { noContent, problems } from '../schemas/routes.ts'
import { hexHash, objectOf } from '../schemas/shared.ts'
import type { StreamSink } from '../stream/readers.ts'
import { flagText, heightOf, listNamespaces, numberText, sinceParam, timeOf } from './parameters.ts'

interface Query {
  readonly from?: string
  readonly since?: string
  readonly to?: string
  /** Equivalent to the Last-Event-ID header. */
  readonly lastEventId?: string
  /** One entry per occurrence in the query. */
  readonly namespace?: readonly string[]
  readonly pending?: 'true' | 'false'
  readonly genesisHash?: string
}

const maxNamespaces = 100
const isHeight = new RegExp(patterns.number)
const namespaceText = { type: 'string', minLength: 1, maxLength: maxNamespaceBytes } as const

const description =
  'Server-Sent Events: one `block` event per final block, in height order. The event\'s `id` is the height, and its `data` is one\nline of JSON: the block as returned by `/v1/blocks/{height}`. With `namespace`, it is\n`{"height","id","time","namespace","messages"}` with that namespace\'s messages and their indexes in the block, and blocks without\nany are skipped. `namespace` may be repeated up to 100 times; with several, the field is `namespaces` instead of `namespace`.\n\nWith `pending=true`, messages are also reported as they enter this node\'s pool, in `pending` events without an id:\n`{"messages","missedCount"}`. These are best effort: a slow reader misses some, and `missedCount` says how many.\n\nNo block is skipped or duplicated, even across restarts and nodes. A client that reconnects to any node with the\n`Last-Event-ID` header (as browsers do) or `lastEventId` (as `EventSource` polyfills do) resumes after that height. The header\ntakes precedence, and `from` applies if neither is given. The stream waits for heights that are not final yet, and sends a\nkeep-alive comment after 15 seconds of silence.\n\nA height is meaningful only within one chain. With `genesisHash` in the URL, a client that reconnects to an address that now\nserves another network gets 409 instead of that network\'s blocks. Every `/v1` response identifies the chain in its\n`diseq-genesis-hash` header.\n\nA slow reader catches up at its own pace. One that stops reading receives a `lagging` event, `{"height","finalHeight"}`, and is\ndisconnected; it can reconnect and resume.'

export function registerStream(scope: FastifyInstance, context: ApiContext): void {
  const schema = {
    operationId: 'streamBlocks',
    summary: 'Stream final blocks, starting at any height',
    description,
    tags: ['blocks'],
    querystring: objectOf(
      {
        from: numberText('The first height. Default: the next block to become final.'),
        since: sinceParam,
        to: numberText('The last height. The stream ends after it, and a client that reconnects gets 204.'),
        lastEventId: numberText('The last height that the client has; the stream resumes after it.'),
        namespace: {
          type: 'array',
          items: namespaceText,
          maxItems: maxNamespaces,
          description: 'Only messages in these namespaces; repeat the parameter for each.',
        },
        pending: flagText("If true, also report messages as they enter this node's pool."),
        genesisHash: {
          ...hexHash,
          description:
            'The chain that the position refers to, as reported by `/v1/status`. A mismatch returns 409.',
        },
      },
      { optional: ['from', 'since', 'to', 'lastEventId', 'namespace', 'pending', 'genesisHash'] },
    ),
    response: {
      ...problems(['invalid-parameter', 'other-chain', 'pruned']),
      204: noContent,
      200: {
        description: 'An endless event stream.',
        content: { 'text/event-stream': { schema: { type: 'string' } } },
      },
    },
  }
  const { readers, pending, ports } = context
  const options = {
    schema,
    preValidation: listNamespaces,
    config: { shows: 'namespaces', isUnproven: true },
  } as const
  scope.get<{ Querystring: Query }>('/v1/stream', options, async (request, reply) => {
    const { from, since, lastEventId, genesisHash } = request.query
    const namespaces = namespacesOf(request.query)
    requireChain(genesisHash, ports.status().genesisHash)
    const last = request.headers['last-event-id'] || lastEventId
    const sinceMs = since === undefined ? undefined : timeOf(since)
    const sinceHeight = sinceMs === undefined ? undefined : await ports.heightAt(sinceMs)
    const start = Math.max(startOf(last, from) ?? sinceHeight ?? ports.tipHeight() + 1, sinceHeight ?? 0)
    const to = request.query.to === undefined ? Number.POSITIVE_INFINITY : heightOf(request.query.to)
    if (start > to) return reply.code(204).send()
    // Every node has genesis, but a stream from there needs block 1 too.
    requireKept(ports, Math.max(1, start))
    if (!readers.hasRoom() || !context.blockWaits.hasRoom) {
      const sentence = 'This node has too many stream clients; try another node, or retry later.'
      throw new ApiError('busy', sentence, { retryAfterSeconds: 5 })
    }
    const raw = openStream(reply)
    // The client may have disconnected during the search for `since`.
    if (raw === undefined || raw.destroyed) return reply
    const sink = sinkOf(reply)
    const forget = [readers.add(sink, { from: start, to, since: sinceMs ?? 0, namespaces })]
    if (request.query.pending === 'true') forget.push(pending.add(sink, namespaces))
    raw.once('close', () => {
      for (const end of forget) end()
    })
    return reply
  })
}

/** Deduplicates and sorts, so that clients with the same namespaces share cached events. */
function namespacesOf({ namespace }: Query): readonly string[] | undefined {
  if (namespace === undefined) return undefined
  const namespaces = [...new Set(namespace)].sort()
  if (namespaces.some((name) => Buffer.byteLength(name) > maxNamespaceBytes))
    throw new ApiError('invalid-parameter', `A namespace must be 1 to ${maxNamespaceBytes} bytes of UTF-8.`)
  return namespaces
}

/** Refuses a position from another chain. A client that resumed from it would splice two chains together. */
function requireChain(wanted: string | undefined, own: string): void {
  if (wanted === undefined || wanted === own) return
  throw new ApiError(
    'other-chain',
    `This node is on the chain with genesis ${own}, but the position refers to genesis ${wanted}.`,
  )
}

/** The first height to send. Last-Event-ID takes precedence, because a reconnecting client reuses its original URL. */
function startOf(lastEventId: string | string[] | undefined, from: string | undefined): number | undefined {
  if (lastEventId === undefined) return from === undefined ? undefined : heightOf(from)
  if (typeof lastEventId !== 'string' || !isHeight.test(lastEventId)) {
    throw new ApiError('invalid-parameter', 'The Last-Event-ID header must be a block height.')
  }
  return heightOf(lastEventId) + 1
}

/** Hijacks the response for streaming, keeping the headers set by hooks (CORS). Returns undefined for HEAD, which gets
 *  only the headers. */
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

export function sinkOf(reply: FastifyReply): StreamSink {
  const { raw } = reply
  raw.on('error', () => raw.destroy())
  return {
    reads: readerOf(reply),
    write: (bytes, flushed) => void raw.write(bytes, () => flushed()),
    end: (bytes) => void raw.end(bytes),
    destroy: () => void raw.destroy(),
  }
}
