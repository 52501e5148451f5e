// Accounts, `/v1/usage` and `/v1/selection-proofs` take patterns such as `acme/*`. Other routes take names, and would answer
// a pattern with an empty result. A name may end in `*` too, so it is refused only if it has no messages and there is a
// sign that it is meant as a pattern.
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { parametersOf } from './access.ts'
import { takeTurn, endTurn } from './budget/requests.ts'
import { ApiError } from './errors.ts'
import type { NamespacePort } from './ports.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    /** The route's answer is no proof, so it may depend on what is in other namespaces. */
    isUnproven?: true
  }
}

export function refuseWildcards(scope: FastifyInstance, ports: Pick<NamespacePort, 'namespaces'>): void {
  scope.addHook('preHandler', (request, reply, done) => {
    if (request.routeOptions.config.shows !== 'namespaces') return done()
    const names = parametersOf(request, 'namespace').filter((name) => name.endsWith('*'))
    if (names.length === 0) return done()
    const check = async (): Promise<void> => {
      await takeTurn(reply, 'single')
      for (const name of new Set(names)) if (await isPattern(ports, request, name)) throw refusalOf(name)
      endTurn(request)
    }
    check().then(() => done(), done)
  })
}

async function isPattern(
  ports: Pick<NamespacePort, 'namespaces'>,
  { caller, routeOptions }: FastifyRequest,
  name: string,
): Promise<boolean> {
  const firstWith = async (prefix: string) =>
    (await ports.namespaces({ prefix, after: '', limit: 1 }))?.namespaces
  const own = await firstWith(name)
  if (own === undefined || own[0]?.namespace === name) return false
  if (caller.account?.terms.namespaces?.includes(name) === true) return true
  const prefix = name.slice(0, -1)
  if (routeOptions.config.isUnproven !== true || !caller.allows({ prefix })) return false
  return (await firstWith(prefix))?.[0] !== undefined
}

function refusalOf(name: string): ApiError {
  const list = `/v1/namespaces?${new URLSearchParams({ prefix: name.slice(0, -1) })}`
  const sentence = `No namespace is named ${JSON.stringify(name)}, and "*" is not a wildcard here; pass one of the names that ${list} lists.`
  return new ApiError('invalid-parameter', sentence)
}
