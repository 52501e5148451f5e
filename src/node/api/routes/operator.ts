// Operator routes. Whoever may read the metrics may read the alarms, unreachable peers and disk usage. The other routes change
// the node or list its access, and need the token in its home: a proxy or a tunnel makes any client look local.
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { type ApiContext, readJsonBodies } from '../context.ts'
import { ApiError } from '../errors.ts'
import { logLevels, type OperatorView } from '../ports.ts'
import { accessSchema } from '../schemas/access.ts'
import { bodyProblems, json, problems } from '../schemas/routes.ts'
import { base64, hexSignature, integer, listOf, nullable, objectOf, timeMs, u32 } from '../schemas/shared.ts'
import { sendJson } from './replies.ts'

const tags = ['node']
const text = { type: 'string' } as const
const logLevel = { type: 'string', enum: logLevels } as const

export function registerOperatorRoutes(scope: FastifyInstance, context: ApiContext): void {
  const { ports } = context
  readJsonBodies(scope, context)
  const view = {
    operationId: 'getOperatorView',
    summary: 'Get alarms with their remedies, unreachable peers and disk usage',
    tags,
    response: {
      ...problems(['forbidden']),
      200: json(
        'The operator view.',
        objectOf<OperatorView>({
          alarms: listOf(objectOf({ name: text, problem: text, remedy: text })),
          p2pAddresses: listOf(text, { description: 'Multiaddrs at which peers can dial this node.' }),
          unreachable: listOf(
            objectOf({ peerId: nullable(text), validator: nullable(u32), address: text, reason: text }),
            { description: 'Validators and bootstrap peers whose last dial failed.' },
          ),
          refused: listOf(objectOf({ peerId: text, host: text, time: timeMs }), {
            description: 'The last 16 peers that this node refused, newest first.',
          }),
          disk: objectOf({
            freeBytes: integer,
            daysLeft: {
              type: ['number', 'null'],
              format: 'double',
              description: 'Null while free space is not shrinking.',
            },
          }),
          logLevel,
        }),
      ),
    },
  }
  scope.get('/v1/operator', { schema: view, config: { shows: 'monitoring' } }, (_request, reply) =>
    sendJson(reply, JSON.stringify(ports.operator())),
  )

  const access = {
    operationId: 'getAccess',
    summary: 'List who can read or write through this node, and why (needs node.token)',
    tags,
    response: {
      ...problems(['forbidden']),
      200: json('`reads` and `writes` list namespaces, in which a final `*` matches any rest.', accessSchema),
    },
  }
  scope.get('/v1/operator/access', { schema: access, ...operatorOnly }, (_request, reply) =>
    sendJson(reply, JSON.stringify(ports.access())),
  )

  const incoming = {
    operationId: 'admitIncoming',
    summary:
      "Admit the incoming validators of a change request that this node's validator has signed (needs node.token)",
    description:
      '`diseq validators sign` calls it. They are admitted until the next change of validators, or until the request expires.',
    tags,
    body: {
      content: { 'application/json': { schema: objectOf({ request: base64, signature: hexSignature }) } },
    },
    response: {
      ...problems([...bodyProblems, 'forbidden', 'rejected']),
      200: json(
        'The peer ids of the incoming validators, except denied ones.',
        objectOf({ admitted: listOf(text) }),
      ),
    },
  }
  scope.post<{ Body: { request: string; signature: string } }>(
    '/v1/operator/incoming',
    { schema: incoming, ...operatorOnly },
    async ({ body }, reply) => {
      const result = await ports.admitIncoming(
        Buffer.from(body.request, 'base64'),
        Buffer.from(body.signature, 'hex'),
      )
      if ('refusal' in result) throw new ApiError('rejected', result.refusal)
      return sendJson(reply, JSON.stringify(result))
    },
  )

  const level = {
    operationId: 'setLogLevel',
    summary: 'Set the log level until the node stops (needs node.token)',
    tags,
    body: { content: { 'application/json': { schema: objectOf({ logLevel }) } } },
    response: { ...problems([...bodyProblems, 'forbidden']), 200: json('Done.', objectOf({ logLevel })) },
  }
  scope.post<{ Body: { logLevel: (typeof logLevels)[number] } }>(
    '/v1/operator/log-level',
    { schema: level, ...operatorOnly },
    (request, reply) => {
      ports.setLogLevel(request.body.logLevel)
      return sendJson(reply, JSON.stringify({ logLevel: request.body.logLevel }))
    },
  )
}

const operatorOnly = { config: { shows: 'membership' }, onRequest: requireHomeToken } as const

async function requireHomeToken({ caller }: FastifyRequest): Promise<void> {
  if (caller.hasHomeToken) return
  throw new ApiError(
    'forbidden',
    "This route is restricted to the operator; send the node.token of the node's home as a bearer token, or pass --home to the command.",
  )
}
