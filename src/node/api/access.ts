// Enforces read rights, and closes requests that lose theirs (docs/run/accounts.md). A route declares what it shows, and
// one that declares nothing requires the right to read everything.
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { type Accounts, billedPatterns, type Caller, type Need } from '../../state/accounts/index.ts'
import { linesType } from './body-type.ts'
import { ApiError } from './errors.ts'
import { closeWhenDenied } from './waiting.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    /** - `public`: nothing of the chain.
     *  - `write`: only the ids and states of the messages that it submits. The node checks those against the account.
     *  - `chain`: headers and states, but no message's content unless the handler calls `requireMessageRight`.
     *  - `monitoring`: the node's health, and nothing of any message.
     *  - `namespaces`: only those that its `namespace` parameters name, or everything if there are none.
     *  - `prefix`: only the namespaces that start with its `prefix` parameter.
     *  - `patterns`: only the namespaces that match `patternsOf` the request.
     *  - `membership`: who has or wants access. It requires the right to read everything, but the operator needs it also
     *    while the node serves no messages. */
    shows?: 'public' | 'membership' | 'write' | 'chain' | 'monitoring' | 'namespaces' | 'prefix' | 'patterns'
  }
  interface FastifyRequest {
    caller: Caller
  }
}

/** Anybody may submit a valid reserved message, so a body up to this size is read even without the right to write. */
const reservedBodyBytes = 512 * 1024

/** Identifies each request's caller. Call it ahead of rate limiting: a token has its own limit, wherever it is used. */
export function nameCallers(app: FastifyInstance, accounts: Accounts): void {
  app.decorateRequest('caller')
  app.addHook('onRequest', (request, _reply, done) => {
    request.caller = accounts.callerOf(request.headers.authorization, request.clientAddress)
    request.clientAddress = request.caller.key ?? request.clientAddress
    done()
  })
}

export function enforceRights(app: FastifyInstance): void {
  app.addHook('onRequest', (request, reply, done) => {
    const { caller } = request
    const needs = needsOf(request)
    const lacking = needs.find((need) => !caller.allows(need))
    if (lacking === 'write' && mayBeReserved(request)) return done()
    if (lacking !== undefined) return done(denied(caller, lacking))
    closeWhenDenied(reply.raw, caller, needs)
    done()
  })
}

/** For a message that was requested by its id. @throws ApiError, which does not reveal the namespace. */
export function requireMessageRight({ caller }: FastifyRequest, namespace: string | undefined): void {
  if (!caller.allows({ namespace })) throw denied(caller, 'message')
}

/** For a route that submits no message, and so needs no right to write, but changes the node.
 *  @throws ApiError if the request has the token of a read-only account. */
export async function refuseReadOnlyToken({ caller }: FastifyRequest): Promise<void> {
  if (caller.hasHomeToken || caller.account?.isAnonymous !== false || caller.allows('write')) return
  throw denied(caller, 'operate')
}

/** The error to send. A caller that may not write is told so, whatever else is wrong with its request. */
export function deniedOr<E>(error: E, request: FastifyRequest): E | ApiError {
  const isWrite = request.routeOptions.config.shows === 'write'
  const isTold = error instanceof ApiError && [401, 403, 429].includes(error.status)
  return isWrite && !isTold && request.caller?.allows('write') === false
    ? denied(request.caller, 'write')
    : error
}

function denied(caller: Caller, need: Need | 'message' | 'operate'): ApiError {
  const { code, reason } = caller.deny(need)
  return new ApiError(code, reason)
}

/** The values of a parameter in a request's path and query. */
export function parametersOf({ params, query }: FastifyRequest, name: string): string[] {
  return [params, query].flatMap((part) => (part as Record<string, string | string[]>)[name] ?? [])
}

/** The namespaces that a request selects, or else those of its account, if that is clear. A final `*` matches any rest. */
export function patternsOf(request: FastifyRequest): readonly string[] | undefined {
  const prefixes = parametersOf(request, 'prefix').map((prefix) => `${prefix}*`)
  const named = [...parametersOf(request, 'namespace'), ...prefixes]
  if (named.length > 0) return named
  // The operator's token may write to one namespace, but stands for the whole node.
  return request.caller.hasHomeToken ? ['*'] : billedPatterns(request.caller.account?.terms ?? {})
}

function needsOf(request: FastifyRequest): readonly Need[] {
  const { shows = 'all' } = request.routeOptions.config
  if (shows === 'public') return []
  if (shows === 'membership') return request.caller.hasHomeToken ? [] : ['all']
  if (shows === 'patterns') return ['chain', ...(patternsOf(request) ?? []).map(needOfPattern)]
  if (shows !== 'namespaces' && shows !== 'prefix') return [shows]
  const named = parametersOf(request, shows === 'prefix' ? shows : 'namespace')
  if (shows === 'prefix') return (named.length === 0 ? [''] : named).map((prefix) => ({ prefix }))
  return named.length === 0 ? ['all'] : named.map((namespace) => ({ namespace }))
}

function needOfPattern(pattern: string): Need {
  return pattern.endsWith('*') ? { prefix: pattern.slice(0, -1) } : { namespace: pattern }
}

function mayBeReserved({ headers }: FastifyRequest): boolean {
  return Number(headers['content-length']) <= reservedBodyBytes && headers['content-type'] !== linesType
}
