// Service routes: health checks, metrics, the OpenAPI document and the explorer.
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { acceptsGzip } from '../compression.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import { type PageFile, policyOf } from '../page.ts'
import { json, noContent, problems } from '../schemas/routes.ts'
import { objectOf } from '../schemas/shared.ts'
import { isTagKnown, plainProblems, revalidate, sendJson } from './replies.ts'

const tags = ['service']
const config = { shows: 'public' } as const

export function registerProbes(scope: FastifyInstance, { ports }: ApiContext): void {
  const probe = (status: string): object => objectOf({ status: { type: 'string', enum: [status] } }) as object
  const live = {
    operationId: 'checkLiveness',
    summary: 'Liveness check',
    tags,
    response: { ...plainProblems, 200: json('The process is running.', { ...probe('live') }) },
  }
  scope.get('/health/live', { schema: live, config }, (_request, reply) =>
    sendJson(reply, '{"status":"live"}'),
  )

  const ready = {
    operationId: 'checkReadiness',
    summary: 'Readiness check: whether the node is in sync with the chain',
    description:
      'A node that is not ready still accepts messages, unless its disk has stalled, it cannot catch up, or it prunes and may be behind.',
    tags,
    response: { ...problems(['not-ready']), 200: json('The node is ready.', { ...probe('ready') }) },
  }
  scope.get('/health/ready', { schema: ready, config }, (_request, reply) => {
    const problem = readinessProblem(ports)
    if (problem !== undefined) throw problem
    return sendJson(reply, '{"status":"ready"}')
  })
}

/** Undefined if the node is ready. */
export function readinessProblem(ports: ApiContext['ports']): ApiError | undefined {
  const readiness = ports.readiness()
  const reason = readiness.isReady ? ports.validatorNameProblem?.() : readiness.reason
  return reason === undefined ? undefined : new ApiError('not-ready', reason)
}

/** Registers `/metrics` only if the node provides metrics. */
export function registerMetrics(scope: FastifyInstance, { ports }: ApiContext): void {
  if (ports.metricsText === undefined) return
  const schema = {
    operationId: 'getMetrics',
    summary: 'Get metrics in the Prometheus text format',
    tags,
    response: {
      ...plainProblems,
      200: { description: 'The metrics.', content: { 'text/plain': { schema: { type: 'string' } } } },
    },
  }
  scope.get('/metrics', { schema, config: { shows: 'monitoring' } }, async (_request, reply) => {
    const text = await ports.metricsText?.()
    return reply.header('content-type', 'text/plain; version=0.0.4; charset=utf-8').send(text ?? '')
  })
}

/** The OpenAPI document is generated lazily, after all routes have been added. */
export function registerDescription(scope: FastifyInstance): void {
  let text: string | undefined
  const schema = {
    operationId: 'getOpenApiDocument',
    summary: 'Get this OpenAPI document',
    tags,
    response: { ...plainProblems, 200: json('OpenAPI 3.1.', { type: 'object' }) },
  }
  scope.get('/openapi.json', { schema, config }, (_request, reply) => {
    text ??= JSON.stringify(scope.swagger())
    return sendJson(reply, text)
  })
}

/** Serves the explorer and its assets, or a script-free placeholder with links if it was not built. */
export function registerPage(scope: FastifyInstance, { options }: ApiContext): void {
  const schema = {
    operationId: 'getExplorer',
    summary: 'Open the explorer, which verifies what it shows in the browser',
    tags,
    response: {
      ...plainProblems,
      200: { description: "The explorer's HTML.", content: { 'text/html': { schema: { type: 'string' } } } },
      304: noContent,
    },
  }
  // The files contain nothing of the chain, but a refusal makes the browser ask for a token.
  const config = { shows: 'chain' } as const
  const { page } = options
  if (page === undefined) {
    scope.get('/', { schema, config }, (_request, reply) =>
      reply
        .header('content-type', 'text/html; charset=utf-8')
        .header('content-security-policy', policyOf(plainPage))
        .send(plainPage),
    )
    return
  }
  const policy = policyOf(String(page.get('/')?.bytes))
  for (const [path, file] of page) {
    scope.get(path, { schema: { ...schema, hide: path !== '/' }, config }, (request, reply) =>
      sendFile(request, reply.header('content-security-policy', policy), file),
    )
  }
}

function sendFile(request: FastifyRequest, reply: FastifyReply, file: PageFile): FastifyReply {
  reply
    .header('etag', `"${file.tag}"`)
    .header('cache-control', revalidate)
    .header('vary', 'accept-encoding')
    .header('x-content-type-options', 'nosniff')
    .header('referrer-policy', 'no-referrer')
  if (isTagKnown(request.headers['if-none-match'], `"${file.tag}"`)) return reply.code(304).send()
  reply.header('content-type', file.contentType)
  if (!acceptsGzip(request.headers['accept-encoding'])) return reply.send(file.bytes)
  return reply.header('content-encoding', 'gzip').send(file.gzipped)
}

const plainPage =
  '<!doctype html>\n<html lang="en">\n<meta charset="utf-8">\n<title>DISEQ node</title>\n<p>This is a DISEQ node. The explorer has not been built (npm run build), but the API is available:\n<a href="v1/status">status</a>, <a href="v1/blocks">blocks</a>, <a href="openapi.json">OpenAPI document</a>.</p>\n</html>\n'
