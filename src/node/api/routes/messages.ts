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

/** Markdown, for the OpenAPI document and the HTTP reference. */
function submitDescription(maxStreamedMessages: number): string {
  return [
    'The body is one message, a list of messages, or newline-delimited JSON (NDJSON). The node responds with 202 once the messages are on its disk, which is normally before they are final.',
    '**Retries.** Submission is idempotent. Messages with the same `namespace`, `data`, `timestamp` and `expiresAt` have the same id, and are sequenced once. To send identical data more than once, give each message its own `timestamp`.',
    '**Lists.** If one message is invalid, the node rejects the whole list. After the error `pool-full`, the node may have accepted a part of the list, so send the whole list again.',
    `**NDJSON.** A request may have up to ${maxStreamedMessages} lines. The node accepts them in chunks as they arrive, with backpressure. If it rejects a line, the error identifies that line, and lists the ids of the messages that were accepted before it.`,
    '**Failover.** When you resend messages to another node, pass the `diseq-min-height` header of their acknowledgement as `since`. If you have several acknowledgements, pass the lowest value. A node that prunes blocks responds with 503 while it may be behind the chain.',
    '**Request headers,** all optional:',
    [
      "- `diseq-genesis-hash`: your chain's genesis hash. A node of another chain responds with 409.",
      '- `diseq-node: NODE/INSTANCE`: keeps the order of your messages behind a load balancer or across a restart. Copy the two values from the headers `diseq-node` and `diseq-instance` of the previous acknowledgement. A different node, or the same node after a restart, responds with 412.',
      '- `diseq-request: SENDER/NUMBER`: lets you detect that a proxy has repeated a request. Choose a random SENDER of up to 32 letters and digits, and increase NUMBER with each request. If the node has seen that number before, its response has the header `diseq-repeated`.',
    ].join('\n'),
    '**Response headers:**',
    [
      '- `diseq-min-height`: the height of the lowest block that may contain one of the messages.',
      '- `diseq-ticket`: the sequence number of this acknowledgement.',
      '- `diseq-settled: TICKET/HEIGHT/BLOCK_ID/DROPPED`: tells you which earlier acknowledgements have become final. As of the block with that HEIGHT and BLOCK_ID, a message is final if its ticket is above DROPPED and at most TICKET. Look up any other message by its id.',
    ].join('\n'),
  ].join('\n\n')
}

function addSubmit(scope: FastifyInstance, context: ApiContext): void {
  const { maxMessagesPerRequest, maxStreamedMessages, waitFinalTimeoutMs } = context.options
  const list = listOf(ref('MessageInput'), { minItems: 1, maxItems: maxMessagesPerRequest })
  const bodySchema = { anyOf: [ref('MessageInput'), list] }
  const schema = {
    operationId: 'submitMessages',
    summary: 'Submit messages',
    description: submitDescription(maxStreamedMessages),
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
