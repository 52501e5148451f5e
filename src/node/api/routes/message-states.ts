// `/v1/messages/states` and `/v1/messages/proofs`: where writers learn what became of their messages. Each wait is short
// enough for proxy timeouts; clients that want to wait longer repeat the request.
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { MessageId } from '../../../core/types/index.ts'
import { type Pace, unpaced } from '../../../util/steps.ts'
import { endTurn, laneOf, takeTurn } from '../budget/requests.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import { jsonBytes, onDemand } from '../pieces.ts'
import type { MessageState } from '../ports.ts'
import { positionsProof } from '../schemas/proofs.ts'
import { bodyProblems, json, problems } from '../schemas/routes.ts'
import { hexHash, listOf, objectOf, ref, type Schema } from '../schemas/shared.ts'
import { markIfStale } from '../staleness.ts'
import { requireOwnBlocks } from '../withholding.ts'
import { numberOf, numberText } from './parameters.ts'
import { requireKept } from './pruned.ts'
import { sendJson } from './replies.ts'

interface StatesRoute {
  Body: { ids: readonly MessageId[] }
  Querystring: { waitMs?: string }
}

/** Writers poll for the states of their messages, so a request for up to this many takes no turn. */
export const statesPerStep = 500

const stateProblems = [...bodyProblems, 'invalid-parameter', 'no-validator', 'not-ready'] as const
const stateList = listOf(ref('KnownState'))

export function registerStateRoutes(scope: FastifyInstance, context: ApiContext): void {
  addStates(scope, context)
  addProofs(scope, context)
}

function addStates(scope: FastifyInstance, context: ApiContext): void {
  const schema = {
    operationId: 'getMessageStates',
    summary: 'Get the status of several messages',
    description:
      'Returns their states in the order requested. `unknown` covers only the blocks that the node has. ' +
      'A node that is behind the chain adds the header diseq-not-ready, or responds with 503 if a resend could be sequenced twice. ' +
      'The response has the header diseq-settled, like an acknowledgement and the status.',
    tags: ['messages'],
    ...inputSchemas(context),
    response: {
      ...problems(stateProblems),
      200: json('One state per id.', objectOf({ messages: stateList })),
    },
  }
  scope.post<StatesRoute>(
    '/v1/messages/states',
    { schema, config: { shows: 'chain' } },
    async (request, reply) => {
      const { states, pace } = await readStates(context, request, reply)
      return sendJson(reply, await jsonBytes({ messages: withIds(request.body.ids, states) }, pace))
    },
  )
}

function addProofs(scope: FastifyInstance, context: ApiContext): void {
  const { ports } = context
  const schema = {
    operationId: 'getMessageProofs',
    summary: 'Get the status of several messages, with proofs of their positions',
    description:
      'Like /v1/messages/states, with one proof for each block that contains final ones. The proofs show no data, so any account may ask. ' +
      'They cover the lowest blocks that the node has not pruned: at most 256, and fewer if they are large. Ask again for the rest. ' +
      'If it has pruned all of them, the node responds with 410.',
    tags: ['messages'],
    ...inputSchemas(context),
    response: {
      ...problems([...stateProblems, 'pruned']),
      200: json(
        'One state per id, and the proofs by ascending height.',
        objectOf({ messages: stateList, blocks: listOf(positionsProof) }),
      ),
    },
  }
  scope.post<StatesRoute>(
    '/v1/messages/proofs',
    { schema, config: { shows: 'chain' } },
    async (request, reply) => {
      const { states, pace: statesPace } = await readStates(context, request, reply)
      const messages = withIds(request.body.ids, states)
      const final = states.filter((each) => each.state === 'final')
      if (final.length === 0) return sendJson(reply, await jsonBytes({ messages, blocks: [] }, statesPace))
      const from = final.reduce((lowest, { height }) => Math.min(lowest, height), Infinity)
      const to = final.reduce((highest, { height }) => Math.max(highest, height), 0)
      endTurn(request)
      const pace = await takeTurn(
        reply,
        laneOf(reply, { from, count: to - from + 1, tip: ports.tipHeight() }),
      )
      const blocks = await ports.positionProofs(final, pace)
      if (blocks.length === 0) requireKept(ports, to, 'request the proofs from a node that keeps all blocks')
      return sendJson(reply, await jsonBytes({ messages, blocks }, pace))
    },
  )
}

function inputSchemas({ options }: ApiContext): { readonly querystring: Schema; readonly body: object } {
  const waitMs = numberText(
    `Wait up to this many milliseconds (capped at ${options.waitFinalTimeoutMs}) until no message is pending or unknown. Default: respond immediately.`,
  )
  const ids = listOf(hexHash, { minItems: 1, maxItems: options.maxMessagesPerRequest })
  return {
    querystring: objectOf({ waitMs }, { optional: ['waitMs'] }),
    body: { content: { 'application/json': { schema: objectOf({ ids }) } } },
  }
}

/** Waits as requested, and sets the response's headers. @throws ApiError if the node cannot vouch for the states. */
async function readStates(
  { ports, finality, waits, tickets, options }: ApiContext,
  request: FastifyRequest<StatesRoute>,
  reply: FastifyReply,
): Promise<{ readonly states: readonly MessageState[]; readonly pace: Pace }> {
  const { ids } = request.body
  const timeoutMs = numberOf(request.query.waitMs, { fallback: 0, max: options.waitFinalTimeoutMs })
  if (timeoutMs > 0 && finality.hasRoomFor(ids.length)) {
    // Behind a load balancer, holding a request only to refuse it keeps the client from the other nodes.
    const some = ids.slice(0, statesPerStep)
    if (ports.isNearTip?.() === false && ports.vouchesFor?.(some, await ports.messageStates(some)) === false)
      throw mayBeBehind({ isWait: true })
    const wait = { response: reply.raw, timeoutMs }
    await waits.run(wait, (signal) => finality.settled(ids, signal))
  }
  const pace = ids.length > statesPerStep ? await takeTurn(reply, 'single') : unpaced
  const states: MessageState[] = []
  for (let at = 0; at < ids.length; at += statesPerStep) {
    await pace.pause()
    states.push(...(await ports.messageStates(ids.slice(at, at + statesPerStep))))
  }
  if (states.some(({ state }) => state !== 'final')) requireOwnBlocks(ports)
  if (ports.vouchesFor?.(ids, states) === false) throw mayBeBehind({ isWait: timeoutMs > 0 })
  if (states.some(({ state }) => state === 'unknown')) markIfStale(ports, reply)
  tickets.nameSettled(reply)
  return { states, pace }
}

function withIds(ids: readonly MessageId[], states: readonly MessageState[]): object {
  return onDemand(ids, (id, index) => ({ id, ...states[index] }))
}

/** Clients of every release keep waiting after `not-ready`, and fail over at once after `no-validator`. */
function mayBeBehind({ isWait }: { readonly isWait: boolean }): ApiError {
  const sentence =
    'This node may be behind the chain, so it cannot tell whether the messages are final; ask another node.'
  return new ApiError(isWait ? 'not-ready' : 'no-validator', sentence, {
    retryAfterSeconds: 1,
    reasonCode: 'catching-up',
  })
}
