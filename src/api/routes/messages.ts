// `/v1/messages`: submits one message, a list, or a stream of lines, optionally waits until they are final, and looks
// up a message.
import type { Readable } from 'node:stream'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { MessageId } from '../../types/index.ts'
import { jsonType, linesType } from '../body-type.ts'
import { type ApiContext, readJsonBodies } from '../context.ts'
import { ApiError, errorOfRefusal } from '../errors.ts'
import { demandKept, sinceKept } from './pruned.ts'
import { type MessageInput, messageOfInput, messageToJson } from '../message-input.ts'
import type { Accepted, MessagePlace, MessageState } from '../ports.ts'
import { patterns } from '../schemas/patterns.ts'
import { bodyProblems, json, problems } from '../schemas/routes.ts'
import { hexHash, listOf, objectOf, ref } from '../schemas/shared.ts'
import { submitLines } from '../streamed-messages.ts'
import { registerMessageStates } from './message-states.ts'
import { heightOf, sendJson } from './replies.ts'

export function registerMessageRoutes(scope: FastifyInstance, context: ApiContext): void {
  readJsonBodies(scope, context)
  // Passed on as a stream, whose lines are read one by one.
  scope.addContentTypeParser(linesType, async (_request: FastifyRequest, payload: Readable) => payload)
  addSubmit(scope, context)
  registerMessageStates(scope, context)
  addLookUp(scope, context)
}

/** Sent to a client that waited in vain. */
const notYetFinal =
  'The messages are accepted and not yet final. Send the same request again to wait on, or ask /v1/messages/{id}.'

interface SubmitRoute {
  Body: MessageInput | readonly MessageInput[] | Readable
  Querystring: { wait?: 'final'; receipt?: 'true' | 'false'; group?: 'true' | 'false' }
}

function addSubmit(scope: FastifyInstance, context: ApiContext): void {
  const { maxMessagesPerRequest, maxStreamedMessages, waitFinalTimeoutMs } = context.options
  const list = listOf(ref('MessageInput'), { minItems: 1, maxItems: maxMessagesPerRequest })
  const schema = {
    operationId: 'submitMessages',
    summary: 'Submit messages',
    description:
      "One message, a list (all are taken or none), or lines of JSON. Answered 202 once they are on this node's disk; " +
      'sending the same message again gives the same id. Messages of equal namespace, data, timestamp and expiresAt are one ' +
      'message, which counts once: give each a timestamp of its own to send equal data on purpose. Lines are taken in groups, and read as fast as there is room: where one is refused, the reply ' +
      `names it and the ids of those before it that were accepted. At most ${maxStreamedMessages} lines.`,
    tags: ['messages'],
    querystring: objectOf(
      {
        wait: {
          type: 'string',
          enum: ['final'],
          description: `Answer once all are final, or no longer can be; after ${waitFinalTimeoutMs} ms 202 all the same, with the ids.`,
        },
        receipt: {
          type: 'string',
          enum: ['true', 'false'],
          description: "true: with the node's signed word that it has them, one signature for the request.",
        },
        group: {
          type: 'string',
          enum: ['true', 'false'],
          description:
            'true: one block takes all of them next to each other, in this order, or no block takes any. For a list of at most one batch, whose messages were not sent before.',
        },
      },
      { optional: ['wait', 'receipt', 'group'] },
    ),
    body: {
      content: {
        [jsonType]: { schema: { anyOf: [ref('MessageInput'), list] } },
        [linesType]: { schema: ref('MessageInput') },
      },
    },
    response: {
      ...problems([
        ...bodyProblems,
        'invalid-parameter',
        'message-too-large',
        'too-many-messages',
        'expired',
        'not-a-group',
        'invalid-namespace',
        'reserved-namespace-invalid',
        'pool-full',
        'not-ready',
      ]),
      200: json('With wait=final: none is pending any more.', ref('Submitted')),
      202: json("Accepted: on this node's disk, and on its way.", ref('Submitted')),
    },
  }
  scope.post<SubmitRoute>('/v1/messages', { schema }, async (request, reply) => {
    const { ids, duplicates = [] } = await submit(context, request, reply)
    // Made now, so that its time is that of the promise and not of the end of a wait.
    const receipt = request.query.receipt === 'true' ? `,"receipt":${context.ports.receipt(ids)}` : ''
    const more = `${duplicates.length === 0 ? '' : `,"duplicates":[${duplicates.join()}]`}${receipt}`
    const accepted = `"ids":[${ids.length === 0 ? '' : `"${ids.join('","')}"`}]${more}`
    if (request.query.wait !== 'final') return sendJson(reply.code(202), `{${accepted}}`)
    const states = await waitForFinal(context, reply, ids)
    if (states === undefined) return sendJson(reply.code(202), `{${accepted},"detail":"${notYetFinal}"}`)
    return sendJson(reply, `{"messages":${stateListText(ids, states)},${accepted}}`)
  })
}

async function submit(
  context: ApiContext,
  request: FastifyRequest<SubmitRoute>,
  reply: FastifyReply,
): Promise<Accepted> {
  const { body } = request
  const isGroup = request.query.group === 'true'
  if (request.headers['content-type']?.startsWith(linesType) === true) {
    if (isGroup) throw new ApiError('invalid-parameter', 'A group is sent as a list, not as lines.')
    return submitLines(context, request, { payload: body as Readable, response: reply.raw })
  }
  const inputs = Array.isArray(body) ? (body as readonly MessageInput[]) : [body as MessageInput]
  const submission = await context.ports.submitMessages(inputs.map(messageOfInput), {
    address: request.clientAddress,
    isGroup,
  })
  if (submission.kind === 'refused') throw errorOfRefusal(submission)
  return submission
}

/** States when no message is pending; undefined if that takes too long or too many requests wait. The answer is then
 *  202. */
async function waitForFinal(
  { waits, finality, options }: ApiContext,
  reply: FastifyReply,
  ids: readonly MessageId[],
): Promise<readonly MessageState[] | undefined> {
  if (!finality.hasRoomFor(ids.length)) return undefined
  const wait = { response: reply.raw, timeoutMs: options.waitFinalTimeoutMs }
  const states = await waits.run(wait, (signal) => finality.settled(ids, signal))
  return states?.some(({ state }) => state === 'pending') === true ? undefined : states
}

function stateListText(ids: readonly MessageId[], states: readonly MessageState[]): string {
  return JSON.stringify(ids.map((id, index) => ({ id, ...states[index] })))
}

function addLookUp(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'getMessage',
    summary: 'Where a message is',
    tags: ['messages'],
    params: objectOf({ id: hexHash }),
    querystring: {
      type: 'object',
      properties: {
        data: {
          type: 'string',
          enum: ['true', 'false'],
          description: "true: for a final message, also its data, its other fields and its block's time.",
        },
        height: {
          type: 'string',
          pattern: patterns.positive,
          description:
            'Its place in this block. By default the newest: in a chain with eras a message may come again after an era.',
        },
      },
    },
    response: {
      ...problems(['invalid-parameter', 'not-found', 'pruned']),
      200: json('Its state; with its place once it is final.', ref('MessageState')),
    },
  }
  type Route = { Params: { id: string }; Querystring: { height?: string; data?: string } }
  scope.get<Route>('/v1/messages/:id', { schema }, async (request, reply) => {
    const id = request.params.id as MessageId
    const contentAt = (place: MessagePlace) => (request.query.data === 'true' ? contentOf(ports, place) : {})
    if (request.query.height !== undefined) {
      const height = heightOf(request.query.height)
      demandKept(ports, height)
      const [place] = height > ports.tipHeight() ? [] : await ports.messagePlaces([id], height)
      if (place?.height !== height)
        throw new ApiError('not-found', `This node knows no final message with this id in block ${height}.`)
      return sendJson(reply, JSON.stringify({ id, state: 'final', ...place, ...(await contentAt(place)) }))
    }
    const [state] = await ports.messageStates([id])
    if (state === undefined || state.state === 'unknown') {
      throw new ApiError('not-found', `This node knows no message with this id${sinceKept(ports)}.`)
    }
    const content = state.state === 'final' ? await contentAt(state) : {}
    return sendJson(reply, JSON.stringify({ id, ...state, ...content }))
  })
}

/** @throws ApiError `pruned` if only the message's position is still known. */
async function contentOf(ports: ApiContext['ports'], place: MessagePlace): Promise<object> {
  const [message, time] = await Promise.all([ports.messageAt(place), ports.blockTime(place.height)])
  demandKept(ports, place.height)
  return { time, ...(message && messageToJson(message)) }
}
