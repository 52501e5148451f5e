// `/v1/messages/states`: looks up the states of many messages, with optional long polling. Each wait is short enough
// for proxy timeouts; clients that want to wait longer repeat the request.
import type { FastifyInstance } from 'fastify'
import type { MessageId } from '../../types/index.ts'
import type { ApiContext } from '../context.ts'
import { bodyProblems, json, problems } from '../schemas/routes.ts'
import { hexHash, listOf, objectOf, ref } from '../schemas/shared.ts'
import { requireOwnBlocks } from '../withholding.ts'
import { numberOf, numberText, sendJson } from './replies.ts'

export function registerMessageStates(scope: FastifyInstance, context: ApiContext): void {
  const { ports, finality, waits, options } = context
  const { maxMessagesPerRequest, waitFinalTimeoutMs } = options
  const schema = {
    operationId: 'getMessageStates',
    summary: 'Get the status of several messages',
    description: 'Returns their states in the order requested.',
    tags: ['messages'],
    querystring: objectOf(
      {
        waitMs: numberText(
          `Wait up to this many milliseconds (capped at ${waitFinalTimeoutMs}) until no message is pending or unknown. Default: respond immediately.`,
        ),
      },
      { optional: ['waitMs'] },
    ),
    body: {
      content: {
        'application/json': {
          schema: objectOf({ ids: listOf(hexHash, { minItems: 1, maxItems: maxMessagesPerRequest }) }),
        },
      },
    },
    response: {
      ...problems([...bodyProblems, 'invalid-parameter']),
      200: json('One state per id.', objectOf({ messages: listOf(ref('KnownState')) })),
    },
  }
  scope.post<{ Body: { ids: readonly MessageId[] }; Querystring: { waitMs?: string } }>(
    '/v1/messages/states',
    { schema, config: { shows: 'chain' } },
    async (request, reply) => {
      const { ids } = request.body
      const timeoutMs = numberOf(request.query.waitMs, { fallback: 0, max: waitFinalTimeoutMs })
      if (timeoutMs > 0 && finality.hasRoomFor(ids.length)) {
        const wait = { response: reply.raw, timeoutMs }
        await waits.run(wait, (signal) => finality.settled(ids, signal))
      }
      const states = await ports.messageStates(ids)
      if (states.some(({ state }) => state !== 'final')) requireOwnBlocks(ports)
      return sendJson(reply, JSON.stringify({ messages: ids.map((id, index) => ({ id, ...states[index] })) }))
    },
  )
}
