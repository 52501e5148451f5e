// While a node's stored blocks are not known to lead to its checkpoint, they may be forged (protocol R3). It then
// answers only the routes that describe the node itself. While it lacks blocks that it has had, it reports nothing as
// absent or pending.
import type { FastifyInstance } from 'fastify'
import { ApiError } from './errors.ts'
import type { ApiPorts } from './ports.ts'
import { markNotFound, type StalenessPorts } from './staleness.ts'

const aboutTheNode = /^\/(health\/|metrics|openapi\.json|v1\/(account$|status|config|genesis|peers|operator))/

export function withholdChain(
  app: FastifyInstance,
  ports: StalenessPorts & Pick<ApiPorts, 'withheld' | 'lacksBlocks'>,
): void {
  app.addHook('onRoute', (route) => {
    // The server's handler gets what this one throws.
    route.errorHandler ??= (error, _request, reply) => {
      if (!(error instanceof ApiError && error.code === 'not-found')) throw error
      requireOwnBlocks(ports)
      throw markNotFound(ports, reply, error)
    }
  })
  app.addHook('onRequest', (request, _reply, done) => {
    const reason = ports.withheld?.()
    const isRefused = reason !== undefined && !aboutTheNode.test(request.routeOptions.url ?? '')
    done(isRefused ? new ApiError('not-ready', reason, { retryAfterSeconds: 1 }) : undefined)
  })
}

/** Call before reporting something as absent, or as not final. @throws ApiError */
export function requireOwnBlocks(ports: Pick<ApiPorts, 'lacksBlocks'>): void {
  if (ports.lacksBlocks?.() !== true) return
  throw new ApiError('busy', 'This node is restoring its latest blocks; retry later.', {
    retryAfterSeconds: 1,
  })
}
