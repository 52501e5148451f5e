// CORS: lets browsers on origins that the operator allows read from the API and submit messages.
import type { FastifyInstance } from 'fastify'

// Includes headers that libraries send but the node ignores, and `authorization` in case a proxy requires it.
const allowedHeaders =
  'accept, authorization, cache-control, content-type, diseq-genesis-hash, diseq-node, diseq-request, if-none-match, last-event-id, pragma, x-requested-with'
const exposedHeaders =
  'allow, diseq-final-height, diseq-genesis-hash, diseq-instance, diseq-min-height, diseq-node, diseq-not-ready, diseq-repeated, diseq-settled, diseq-ticket, etag, retry-after'
const preflightSeconds = '86400'

/** Does nothing if no origin is allowed. Cookies and credentials are not supported. */
export function allowOrigins(app: FastifyInstance, origins: readonly string[]): void {
  if (origins.length === 0) return
  const allowsAll = origins.includes('*')
  app.addHook('onRequest', async (request, reply) => {
    const { origin } = request.headers
    if (!allowsAll) reply.header('vary', 'origin')
    if (origin === undefined || !(allowsAll || origins.includes(origin))) return
    reply
      .header('access-control-allow-origin', allowsAll ? '*' : origin)
      .header('access-control-expose-headers', exposedHeaders)
    if (request.method !== 'OPTIONS' || request.headers['access-control-request-method'] === undefined) return
    return reply
      .header('access-control-allow-methods', 'GET, HEAD, POST')
      .header('access-control-allow-headers', allowedHeaders)
      .header('access-control-max-age', preflightSeconds)
      .code(204)
      .send()
  })
}
