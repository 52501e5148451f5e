// Read-only routes about the node: status, peers, pool, current height, evidence, genesis and limits.
import type { FastifyContextConfig, FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { bytesToHex, encodeEvidence } from '../../../core/codec/index.ts'
import type { SignedPayload } from '../../../core/types/index.ts'
import { takeTurn } from '../budget/requests.ts'
import type { ApiContext } from '../context.ts'
import { messageToJson } from '../message-input.ts'
import type { PoolView } from '../ports.ts'
import { json, noContent, problems } from '../schemas/routes.ts'
import { integer, listOf, nullable, objectOf, ref, type Schema, timeMs, u32 } from '../schemas/shared.ts'
import { numberOf, numberText } from './parameters.ts'
import { plainProblems, sendJson, sendTagged } from './replies.ts'
import { jsonBytes, onDemand } from '../pieces.ts'

const defaultPoolLimit = 100
const maxPoolLimit = 1_000
/** The list ends with the message that exceeds this amount of data. */
const maxPoolDataBytes = 4 * 1024 * 1024
const tags = ['node']

export function registerNodeRoutes(scope: FastifyInstance, context: ApiContext): void {
  addStatus(scope, context)
  addPool(scope, context)
  addCommitments(scope, context)
  addGenesis(scope, context)
  addConfig(scope, context)
}

function addStatus(scope: FastifyInstance, { ports, tickets }: ApiContext): void {
  addView(scope, {
    path: '/v1/status',
    operationId: 'getStatus',
    summary: "Get the node's identity and status",
    schema: ref('Status'),
    config: { shows: 'chain' },
    read: ({ caller }, reply) => {
      tickets.nameSettled(reply)
      const { messageCount, sizeBytes, maxBytes } = ports.pool({ limit: 0 })
      const readiness = ports.readiness()
      const why = readiness.isReady
        ? {}
        : {
            reason: readiness.reason,
            reasonCode: readiness.code,
            isBehind: readiness.isBehind,
            isAtTip: readiness.isAtTip,
          }
      const { isReady } = readiness
      const hidden = caller.allows('monitoring')
        ? {}
        : {
            alarms: [],
            warnings: [],
            memory: undefined,
            disk: undefined,
            backup: undefined,
            changeRequests: undefined,
            retiredKeys: undefined,
          }
      return { ...ports.status(), ...hidden, isReady, ...why, pool: { messageCount, sizeBytes, maxBytes } }
    },
  })
  addView(scope, {
    path: '/v1/peers',
    config: { shows: 'monitoring' },
    operationId: 'getPeers',
    summary: 'List connected peers',
    schema: objectOf({ peers: listOf(ref('Peer')) }),
    read: () => ({ peers: ports.peers() }),
  })
  addView(scope, {
    path: '/v1/evidence',
    size: 'large',
    operationId: 'getEvidence',
    summary: 'List evidence of double-signing',
    schema: objectOf({ evidence: listOf(ref('Evidence')) }),
    read: () => ({
      evidence: ports.evidence().map((evidence) => ({
        validator: evidence.validator,
        height: evidence.height,
        first: payloadToJson(evidence.first),
        second: payloadToJson(evidence.second),
        proof: {
          type: 'diseq/1/evidence',
          evidence: Buffer.from(encodeEvidence(evidence)).toString('base64'),
        },
      })),
    }),
  })
}

function addPool(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'getPool',
    summary: 'List pending messages, oldest first',
    tags,
    querystring: objectOf(
      {
        limit: numberText(
          `Maximum number of messages, capped at ${maxPoolLimit}; fewer are returned if they are large. Default: ${defaultPoolLimit}.`,
        ),
      },
      { optional: ['limit'] },
    ),
    response: {
      ...problems(['invalid-parameter']),
      200: json(
        'The counts cover the whole pool.',
        objectOf<PoolView>({
          messageCount: u32,
          sizeBytes: integer,
          maxBytes: { ...integer, description: 'The limit on `sizeBytes`.' },
          expectedWaitMs: {
            ...nullable(integer),
            description: 'For a message submitted now. Null if the pool fits in the next block or two.',
          },
          messages: listOf(ref('PoolMessage')),
        }),
      ),
    },
  }
  scope.get<{ Querystring: { limit?: string } }>('/v1/pool', { schema }, async (request, reply) => {
    const pace = await takeTurn(reply, 'single')
    const limit = numberOf(request.query.limit, { fallback: defaultPoolLimit, max: maxPoolLimit })
    const { messages, ...totals } = ports.pool({ limit })
    let dataBytes = 0
    const last = messages.findIndex(({ message }) => {
      dataBytes += message.data.length
      return dataBytes >= maxPoolDataBytes
    })
    const listed = last === -1 ? messages : messages.slice(0, last + 1)
    const shown = onDemand(listed, ({ message, ...rest }) => ({ ...rest, ...messageToJson(message) }))
    return sendJson(reply, await jsonBytes({ ...totals, messages: shown }, pace))
  })
}

function addCommitments(scope: FastifyInstance, { ports }: ApiContext): void {
  const commitment = objectOf({
    validator: u32,
    time: timeMs,
    entries: listOf(objectOf({ batchId: { type: 'string' }, receivedAt: timeMs })),
    signature: { type: 'string' },
  })
  addView(scope, {
    path: '/v1/commitments',
    size: 'large',
    operationId: 'getCommitments',
    summary: 'List the pool commitments and votes of the current height',
    schema: objectOf({
      height: integer,
      view: u32,
      commitments: listOf(commitment),
      votes: listOf(ref('Vote')),
    }),
    read: () => {
      const { height, view, commitments, votes } = ports.commitments()
      return {
        height,
        view,
        commitments: commitments.map(({ validator, time, entries, signature }) => ({
          validator,
          time,
          entries,
          signature: bytesToHex(signature),
        })),
        votes: votes.map((vote) => ({ ...vote, signature: bytesToHex(vote.signature) })),
      }
    },
  })
}

function addGenesis(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'getGenesis',
    summary: 'Get the genesis file, which is all that a verifier needs',
    tags,
    response: { ...plainProblems, 200: json('The file, verbatim.', { type: 'object' }), 304: noContent },
  }
  scope.get('/v1/genesis', { schema, config: { shows: 'chain' } }, (request, reply) => {
    const tag = ports.status().genesisHash
    return sendTagged(request, reply, { tag, text: () => ports.genesisText() })
  })
}

function addConfig(scope: FastifyInstance, { ports, options }: ApiContext): void {
  const http = {
    maxBodyBytes: options.maxBodyBytes,
    maxMessagesPerRequest: options.maxMessagesPerRequest,
    maxStreamedMessages: options.maxStreamedMessages,
    maxStreamedBytes: options.maxStreamedBytes,
    waitFinalTimeoutMs: options.waitFinalTimeoutMs,
    merkleProofTimeoutMs: options.merkleProofTimeoutMs,
    requestTimeoutMs: options.requestTimeoutMs,
    maxStreamReaders: options.maxStreamReaders,
    rateLimit: options.rateLimit === false ? null : options.rateLimit,
  }
  const { rateLimit, ...numbers } = http
  const number = (limits: object): Record<string, Schema> =>
    Object.fromEntries(Object.keys(limits).map((name) => [name, integer]))
  const rate = objectOf(
    { requestsPerSecond: integer, burst: integer, smallWritesPerSecond: integer },
    { optional: ['smallWritesPerSecond'] },
  )
  addView(scope, {
    path: '/v1/config',
    operationId: 'getConfig',
    config: { shows: 'chain' },
    summary: "Get the chain-wide limits and this server's limits",
    schema: objectOf({
      protocol: objectOf(number(ports.limits())),
      http: objectOf({ ...number(numbers), rateLimit: { anyOf: [rate, { type: 'null' }] } }),
    }),
    read: () => ({ protocol: ports.limits(), http: { ...numbers, rateLimit } }),
  })
}

/** Adds a route that returns one view and takes no input. */
function addView(
  scope: FastifyInstance,
  view: {
    readonly path: string
    readonly operationId: string
    readonly summary: string
    readonly schema: Schema
    readonly config?: FastifyContextConfig
    /** `large`: it can have thousands of entries, so it is read within the budget. */
    readonly size?: 'small' | 'large'
    readonly read: (request: FastifyRequest, reply: FastifyReply) => object
  },
): void {
  const { operationId, summary, config = {}, size = 'small' } = view
  const schema = {
    operationId,
    summary,
    tags,
    response: { ...plainProblems, 200: json(summary, view.schema) },
  }
  scope.get(view.path, { schema, config }, async (request, reply) => {
    if (size === 'small') return sendJson(reply, JSON.stringify(view.read(request, reply)))
    const pace = await takeTurn(reply, 'single')
    return sendJson(reply, await jsonBytes(view.read(request, reply), pace))
  })
}

function payloadToJson({ kind, bytes, signature }: SignedPayload): object {
  return { kind, bytes: Buffer.from(bytes).toString('base64'), signature: bytesToHex(signature) }
}
