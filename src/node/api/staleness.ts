// A negative answer counts only for the blocks that the node has (protocol CL7). A node that is not ready marks such an
// answer with a header. The status stays, because programs poll for a 404 to end, and verify old blocks by the 404 that
// ends the validator set changes.
import type { FastifyInstance, FastifyReply } from 'fastify'
import { ApiError } from './errors.ts'
import type { NotReadyCode } from './node-views.ts'
import type { ApiPorts } from './ports.ts'

export type StalenessPorts = Pick<ApiPorts, 'readiness' | 'bestKnownHeight' | 'tipHeight'>

const header = 'diseq-not-ready'

/** The routes whose successful response may imply that there is nothing more, or nothing newer. */
const upToTheTip = new Set([
  '/get/block/:height',
  '/get/height',
  '/get/state_root_hash',
  '/v1/attestations',
  '/v1/attestations/:height',
  '/v1/attesters',
  '/v1/blocks',
  '/v1/evidence',
  '/v1/namespace-messages',
  '/v1/namespaces',
  '/v1/namespaces/:namespace/messages',
  '/v1/usage',
  '/v1/validators',
  '/v1/validators/requests',
  '/v1/validators/sets',
])

/** Why the node's latest block may not be the chain's. The code is `catching-up` whenever it knows of a later one. */
export function stalenessOf(
  ports: StalenessPorts,
): { readonly code: NotReadyCode; readonly reason: string } | undefined {
  const readiness = ports.readiness()
  if (readiness.isReady) return undefined
  return readiness.isBehind ? { ...readiness, code: 'catching-up' } : readiness
}

/** Names the block from which consumers count their lag: the node's latest, or the one that it is catching up to. */
export function nameFinalHeight(ports: StalenessPorts, reply: FastifyReply): void {
  const [tip, known] = [ports.tipHeight(), ports.bestKnownHeight()]
  reply.header('diseq-final-height', String(known > tip && !ports.readiness().isReady ? known : tip))
}

export function markIfStale(ports: StalenessPorts, reply: FastifyReply): void {
  const stale = stalenessOf(ports)
  if (stale !== undefined) reply.header(header, stale.code)
}

export function markStaleRoutes(app: FastifyInstance, ports: StalenessPorts): void {
  app.addHook('onRequest', (request, reply, done) => {
    if (upToTheTip.has(request.routeOptions.url ?? '')) markIfStale(ports, reply)
    done()
  })
}

/** Marks a `not-found`, and adds the reason to its sentence. */
export function markNotFound(ports: StalenessPorts, reply: FastifyReply, error: ApiError): ApiError {
  const stale = error.details.isUnaffectedByLag ? undefined : stalenessOf(ports)
  if (stale === undefined) return error
  reply.header(header, stale.code)
  nameFinalHeight(ports, reply)
  const sentence = `${error.message} This node is not ready (${stale.reason}), and knows only the blocks up to ${ports.tipHeight()}.`
  return new ApiError('not-found', sentence, { ...error.details, reasonCode: stale.code })
}

/** Call before an answer that a relayer takes for "up to date", and must not get from a stale node.
 *  @param cutOffCode the error unless the node is catching up. @throws ApiError */
export function requireCurrent(ports: StalenessPorts, cutOffCode: 'not-ready' | 'no-validator'): void {
  const stale = stalenessOf(ports)
  if (stale === undefined) return
  throw new ApiError(
    stale.code === 'catching-up' ? 'not-ready' : cutOffCode,
    `This node is not ready (${stale.reason}), so there may be blocks after ${ports.tipHeight()}; try another node.`,
    { retryAfterSeconds: 1, reasonCode: stale.code },
  )
}
