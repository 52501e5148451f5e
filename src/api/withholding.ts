// While a node's stored blocks are not known to lead to its checkpoint, they may be forged (protocol R3). It then
// answers only the routes that describe the node itself.
import type { FastifyInstance } from 'fastify'
import { ApiError } from './errors.ts'
import type { ApiPorts } from './ports.ts'

const aboutTheNode = /^\/(health\/|metrics|openapi\.json|v1\/(status|config|genesis|peers|operator))/

export function withholdChain(app: FastifyInstance, ports: Pick<ApiPorts, 'withheld'>): void {
  app.addHook('onRequest', (request, _reply, done) => {
    const reason = ports.withheld?.()
    const isRefused = reason !== undefined && !aboutTheNode.test(request.routeOptions.url ?? '')
    done(isRefused ? new ApiError('not-ready', reason, { retryAfterSeconds: 1 }) : undefined)
  })
}
