// `/v1/live` and `/v1/heights`: current and recent consensus activity, as seen by this node.
import type { FastifyInstance } from 'fastify'
import { takeTurn } from '../budget/requests.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import { jsonBytes } from '../pieces.ts'
import type { ApiPorts } from '../ports.ts'
import { json, problems } from '../schemas/routes.ts'
import { listOf, objectOf, ref } from '../schemas/shared.ts'
import { numberOf, numberText } from './parameters.ts'
import { sendJson } from './replies.ts'
import { openStream, sinkOf } from './stream.ts'

const tags = ['node']
const maxHeights = 500

const description =
  'Server-Sent Events. Each `live` event is one line of JSON, sent on change and at most five times per second:\n`{"finalHeight","height","view","leader","phase","committed","notarized","finalized","connected","online","pool":{"messageCount","sizeBytes"}}`.\n`phase` is the current consensus phase (null while idle). The lists hold validator indexes: those whose pool commitments and\nvotes this node has for the current view, those it is connected to, and those it knows to be online, directly or through\nrelays. A slow client skips intermediate states.'

export function registerLiveRoutes(scope: FastifyInstance, context: ApiContext): void {
  addLive(scope, context)
  addHeights(scope, context)
}

/** One line of JSON. */
export function liveText(ports: ApiPorts): string {
  const { phaseMs: _, ...progress } = ports.progress()
  const { messageCount, sizeBytes } = ports.pool({ limit: 0 })
  return JSON.stringify({ finalHeight: ports.tipHeight(), ...progress, pool: { messageCount, sizeBytes } })
}

function addLive(scope: FastifyInstance, { live }: ApiContext): void {
  const schema = {
    operationId: 'streamLive',
    summary: 'Stream the consensus state of the current height',
    description,
    tags,
    response: {
      ...problems([]),
      200: {
        description: 'An endless event stream.',
        content: { 'text/event-stream': { schema: { type: 'string' } } },
      },
    },
  }
  scope.get('/v1/live', { schema }, (_request, reply) => {
    if (!live.hasRoom()) {
      const sentence = 'This node has too many live clients; try another node, or retry later.'
      throw new ApiError('busy', sentence, { retryAfterSeconds: 5 })
    }
    const raw = openStream(reply)
    if (raw !== undefined) raw.once('close', live.add(sinkOf(reply)))
  })
}

function addHeights(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'listHeights',
    summary: 'List block summaries: who participated, and how long each phase took on this node',
    tags,
    querystring: objectOf(
      {
        from: numberText('The first height. By default the list ends with the latest block.'),
        limit: numberText(`Maximum number of heights, capped at ${maxHeights}. Default: 100.`),
      },
      { optional: ['from', 'limit'] },
    ),
    response: {
      ...problems(['invalid-parameter']),
      200: json('Summaries, sorted by height.', objectOf({ heights: listOf(ref('HeightSummary')) })),
    },
  }
  scope.get<{ Querystring: { from?: string; limit?: string } }>(
    '/v1/heights',
    { schema },
    async (request, reply) => {
      const count = numberOf(request.query.limit, { fallback: 100, max: maxHeights })
      const fallback = ports.tipHeight() - count + 1
      const from = Math.max(1, numberOf(request.query.from, { fallback, max: Number.MAX_SAFE_INTEGER }))
      const pace = await takeTurn(reply, 'single')
      const heights = await ports.heightSummaries({ from, count }, pace)
      return sendJson(reply, await jsonBytes({ heights }, pace))
    },
  )
}
