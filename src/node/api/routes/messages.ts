// `/v1/messages`: submits one message, an array or an NDJSON stream, optionally waiting for finality, and looks up a
// message by id.
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Message, MessageId } from '../../../core/types/index.ts'
import { requireMessageRight } from '../access.ts'
import { jsonType, linesType } from '../body-type.ts'
import { takeTurn } from '../budget/requests.ts'
import { type ApiContext, readJsonBodies, readJsonBody, submitBody } from '../context.ts'
import { ApiError } from '../errors.ts'
import { requireKept, sinceKept } from './pruned.ts'
import { type MessageInput, messageOfInput, messageToJson } from '../message-input.ts'
import type { Accepted, MessagePosition, MessageState } from '../ports.ts'
import { bodyProblems, json, problems } from '../schemas/routes.ts'
import { hexHash, listOf, objectOf, ref } from '../schemas/shared.ts'
import { submitLines } from '../streamed-messages.ts'
import { requireOwnBlocks } from '../withholding.ts'
import { addWriteRoute, validating } from '../write-route.ts'
import { flagText, heightOf, heightText } from './parameters.ts'
import { asJson, sendJson } from './replies.ts'
import { registerStateRoutes, statesPerStep } from './message-states.ts'
import { areAdjacent } from '../../../util/adjacent.ts'
import { looksLikeUnixTime } from '../../../util/unix-time.ts'

export function registerMessageRoutes(scope: FastifyInstance, context: ApiContext): void {
  readJsonBodies(scope, context)
  addSubmit(scope, context)
  registerStateRoutes(scope, context)
  addLookUp(scope, context)
}

/** Sent when `wait=final` times out. */
const notYetFinal =
  'The messages are accepted but not yet final. Repeat the request to keep waiting, or poll /v1/messages/{id}.'

interface SubmitQuery {
  readonly wait?: 'final'
  readonly receipt?: 'true' | 'false'
  readonly group?: 'true' | 'false'
  readonly since?: string
}

function addSubmit(scope: FastifyInstance, context: ApiContext): void {
  const { maxMessagesPerRequest, maxStreamedMessages, waitFinalTimeoutMs } = context.options
  const list = listOf(ref('MessageInput'), { minItems: 1, maxItems: maxMessagesPerRequest })
  const bodySchema = { anyOf: [ref('MessageInput'), list] }
  const schema = {
    operationId: 'submitMessages',
    summary: 'Submit messages',
    description:
      'Accepts one message, a list, or newline-delimited JSON. One invalid message rejects a whole list; ' +
      'after pool-full, part of it may have been accepted, so send it again. ' +
      "Responds with 202 once the messages are on this node's disk. Submission is idempotent: messages " +
      'with the same namespace, data, timestamp and expiresAt have the same id and are sequenced once. ' +
      'To send identical data more than once, give each message its own timestamp. Lines are accepted ' +
      'in groups, with backpressure; if one is rejected, the response identifies it and lists the ids ' +
      `accepted before it. At most ${maxStreamedMessages} lines per request. ` +
      'Name your chain in the diseq-genesis-hash header, and a node of any other responds with 409. ' +
      'To keep the order, name the node of the last acknowledgement in the diseq-node header, as its headers diseq-node and ' +
      'diseq-instance joined by a slash. Another node, or the same one after a restart, then responds with 412. ' +
      'If a proxy may repeat requests, number them in the diseq-request header, as SENDER/NUMBER; the response to a repeat has diseq-repeated. ' +
      'The response header diseq-min-height names the lowest block that may contain one of the messages. When you resend ' +
      'them, pass the lowest value of all their acknowledgements as since. A pruning node that may be behind responds with 503. ' +
      'The response header diseq-ticket numbers the acknowledgement, and diseq-settled (TICKET/HEIGHT/BLOCK_ID/DROPPED) says that ' +
      'the messages of all tickets above DROPPED and up to TICKET are final as of that block. Look up other messages by id.',
    tags: ['messages'],
    querystring: objectOf(
      {
        wait: {
          type: 'string',
          enum: ['final'],
          description: `Wait until every message is final or can no longer become final. After ${waitFinalTimeoutMs} ms, respond with 202 and the ids.`,
        },
        receipt: flagText(
          "If true, include a receipt: the node's signed acknowledgement of the messages, one signature per request.",
        ),
        group: flagText(
          'If true, the messages are sequenced atomically: adjacent and in this order in one block, or not at all. Requires a list that fits in one batch and has no message that is also sent outside it. With wait=final, a group that was split by such a copy gets 409 although its messages are final.',
        ),
        since: heightText(
          'The height of the lowest block that may contain one of the messages, which makes a resend safe. A Unix time is refused. Unless they are all duplicates, a node that lacks the ids of any block from there on responds with 410, and stores none.',
        ),
      },
      { optional: ['wait', 'receipt', 'group', 'since'] },
    ),
    body: {
      content: {
        [jsonType]: { schema: bodySchema },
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
        'pruned',
        'not-a-group',
        'other-chain',
        'other-node',
        'invalid-namespace',
        'reserved-namespace-invalid',
        'over-quota',
        'no-validator',
        'pool-full',
        'not-ready',
      ]),
      200: json('With wait=final: no message is still pending.', ref('Submitted')),
      202: json("Accepted: stored on this node's disk and being gossiped.", ref('Submitted')),
    },
  }
  const queryOf = validating<SubmitQuery>('querystring', schema.querystring)
  const inputOf = validating<MessageInput | readonly MessageInput[]>('body', bodySchema)
  const messagesOf = (body: unknown): Message[] => {
    const input = inputOf(body)
    return Array.isArray(input) ? input.map(messageOfInput) : [messageOfInput(input as MessageInput, 0)]
  }
  addWriteRoute(scope, { url: '/v1/messages', schema }, async (request, reply) => {
    const isLines = request.headers['content-type']?.startsWith(linesType) === true
    let messages = isLines ? undefined : messagesOf(await readJsonBody(context, request, request.raw))
    const query = queryOf(request.query)
    const nextHeight = context.ports.tipHeight() + 1
    const accepted = await submit(context, reply, query, messages)
    // A request that waits for finality would keep them in memory.
    messages = undefined
    return acknowledge(context, reply, query, accepted, nextHeight)
  })
}

/** @param messages undefined for NDJSON, whose lines are submitted while they arrive. */
function submit(
  context: ApiContext,
  { request, raw: response }: FastifyReply,
  query: SubmitQuery,
  messages: readonly Message[] | undefined,
): Promise<Accepted> {
  const isGroup = query.group === 'true'
  const since = query.since === undefined ? undefined : sinceOf(context, query.since)
  if (messages !== undefined)
    return submitBody(context, request, messages, { isGroup, since, hasReceipt: query.receipt === 'true' })
  if (isGroup) throw new ApiError('invalid-parameter', 'A group must be sent as a list, not as lines.')
  return submitLines(context, request, { payload: request.raw, response, since })
}

/** Sets the response's status and headers, and returns its body.
 *  @param nextHeight as it was before the messages were submitted. */
async function acknowledge(
  context: ApiContext,
  reply: FastifyReply,
  query: SubmitQuery,
  { ids, duplicates = [] }: Accepted,
  nextHeight: number,
): Promise<string> {
  context.tickets.issue(reply, ids)
  const finalHeight =
    duplicates.length === 0
      ? Infinity
      : await lowestHeightOf(
          context,
          duplicates.flatMap((at) => ids[at] ?? []),
        )
  // A node that is not ready states its height too. After a restore, the chain may really continue from there (protocol CL8).
  reply.header('diseq-min-height', String(Math.min(finalHeight, nextHeight)))
  // Created before waiting, so that it carries the time of acceptance.
  const receipt = query.receipt === 'true' ? `,"receipt":${context.ports.receipt(ids)}` : ''
  const more = `${duplicates.length === 0 ? '' : `,"duplicates":[${duplicates.join()}]`}${receipt}`
  const accepted = `"ids":[${ids.length === 0 ? '' : `"${ids.join('","')}"`}]${more}`
  const isAwaited = query.wait === 'final'
  const states = isAwaited ? await waitForFinal(context, reply, ids) : undefined
  context.tickets.nameSettled(reply)
  if (!isAwaited) return asJson(reply.code(202), `{${accepted}}`)
  if (states === undefined) return asJson(reply.code(202), `{${accepted},"detail":"${notYetFinal}"}`)
  if (query.group === 'true') requireWholeGroup(ids, states)
  return asJson(reply, `{"messages":${stateListText(ids, states)},${accepted}}`)
}

/** The routes that read take a time as `since`, so the two are easily confused. A height that is merely above this node's
 *  tip is valid, because the client may have it from a node that is further ahead. @throws ApiError */
function sinceOf({ ports }: ApiContext, text: string): number {
  if (!looksLikeUnixTime(Number(text), ports.bestKnownHeight(), Date.now())) return heightOf(text)
  const remedy = 'pass the diseq-min-height header of the acknowledgement'
  throw new ApiError('invalid-parameter', `since ${text} is a time, but must be a block height: ${remedy}.`)
}

/** The lowest block that contains one of these messages; Infinity if none is final. */
async function lowestHeightOf({ lookups }: ApiContext, ids: readonly MessageId[]): Promise<number> {
  let lowest = Infinity
  for (let at = 0; at < ids.length; at += statesPerStep)
    for (const found of await lookups.statesOf(ids.slice(at, at + statesPerStep)))
      if (found.state === 'final') lowest = Math.min(lowest, found.height)
  return lowest
}

/** Returns the states once no message is pending; undefined on timeout or if too many requests are waiting, which
 *  results in a 202. */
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

/** A node accepts a group without knowing whether another node has a copy of one of its messages, which may be sequenced
 *  first. @throws ApiError */
function requireWholeGroup(ids: readonly MessageId[], states: readonly MessageState[]): void {
  const final = states.filter((each) => each.state === 'final')
  if (final.length < states.length || areAdjacent(final)) return
  const sentence = 'The messages are final, but not as a group, because one of them was also sent outside it.'
  throw new ApiError('not-a-group', sentence, { ids })
}

function stateListText(ids: readonly MessageId[], states: readonly MessageState[]): string {
  return JSON.stringify(ids.map((id, index) => ({ id, ...states[index] })))
}

function addLookUp(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'getMessage',
    summary: "Get a message's status",
    tags: ['messages'],
    params: objectOf({ id: hexHash }),
    querystring: {
      type: 'object',
      properties: {
        data: flagText("If true, also return a final message's data, its other fields and its block's time."),
        height: heightText(
          'Look up its position in this block. Default: the latest block that contains it (on a chain with eras, a message can recur in a later era).',
        ),
      },
    },
    response: {
      ...problems(['invalid-parameter', 'not-found', 'pruned']),
      200: json('Its state, and its position once it is final.', ref('MessageState')),
    },
  }
  type Route = { Params: { id: string }; Querystring: { height?: string; data?: string } }
  scope.get<Route>('/v1/messages/:id', { schema, config: { shows: 'chain' } }, async (request, reply) => {
    const id = request.params.id as MessageId
    if (request.query.data === 'true') await takeTurn(reply, 'single')
    const contentAt = (position: MessagePosition) =>
      request.query.data === 'true' ? contentOf(ports, request, position) : {}
    if (request.query.height !== undefined) {
      const height = heightOf(request.query.height)
      requireKept(ports, height)
      const [position] = height > ports.tipHeight() ? [] : await ports.messagePositions([id], height)
      if (position?.height !== height)
        throw new ApiError('not-found', `No final message with this id was found in block ${height}.`, {
          isUnaffectedByLag: Number(height) <= ports.tipHeight(),
        })
      return sendJson(
        reply,
        JSON.stringify({ id, state: 'final', ...position, ...(await contentAt(position)) }),
      )
    }
    const [state] = await ports.messageStates([id])
    if (state?.state !== 'final') requireOwnBlocks(ports)
    if (state === undefined || state.state === 'unknown') {
      throw new ApiError('not-found', `No message with this id was found on this node${sinceKept(ports)}.`)
    }
    const content = state.state === 'final' ? await contentAt(state) : {}
    return sendJson(reply, JSON.stringify({ id, ...state, ...content }))
  })
}

/** @throws ApiError `pruned` if only the message's position is still known. */
async function contentOf(
  ports: ApiContext['ports'],
  request: FastifyRequest,
  position: MessagePosition,
): Promise<object> {
  const [message, time] = await Promise.all([ports.messageAt(position), ports.blockTime(position.height)])
  requireKept(ports, position.height)
  requireMessageRight(request, message?.namespace)
  return { time, ...(message && messageToJson(message)) }
}
