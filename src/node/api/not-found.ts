// Handles unknown paths and methods: 404 and 405 exactly as the original DISEQ sent them (empty body, same `allow`
// format), or a problem document under `/v1`. Also responds to OPTIONS requests.
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { ApiError, sendError } from './errors.ts'

interface KnownPath {
  readonly pattern: RegExp
  readonly isOriginal: boolean
  readonly methods: Set<string>
}

/** Known paths, collected while routes are added. */
export class KnownPaths {
  readonly #paths = new Map<string, KnownPath>()

  /** Records every route subsequently added to `app`. */
  watch(app: FastifyInstance): void {
    app.addHook('onRoute', ({ url, method, config }) => {
      const pattern = new RegExp(`^${url.replaceAll('.', '\\.').replaceAll(/:[A-Za-z]+/g, '[^/]+')}$`)
      const known = this.#paths.get(url) ?? {
        pattern,
        isOriginal: config?.errorStyle === 'text',
        methods: new Set(),
      }
      for (const each of [method].flat()) known.methods.add(each)
      this.#paths.set(url, known)
    })
  }

  /** Whether this exact path has routes, but none for this method. Without this check, a route with a parameter might
   *  take the request: GET `/v1/messages/states` would match `/v1/messages/:id`. */
  lacksMethod({ url, method }: FastifyRequest): boolean {
    const known = this.#paths.get(pathOf(url))
    return known !== undefined && !known.methods.has(method)
  }

  find(path: string): KnownPath | undefined {
    for (const known of this.#paths.values()) if (known.pattern.test(path)) return known
    return undefined
  }

  /** `GET,HEAD` or `POST`, in the original DISEQ's format. */
  allowed(known: KnownPath): string {
    return [...known.methods].sort().join(',')
  }
}

export function replyNotFound(paths: KnownPaths, request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const path = pathOf(request.url)
  const known = paths.find(path)
  if (known === undefined || known.methods.has(request.method)) {
    if (!isOurs(path)) return reply.code(404).send()
    return sendError(
      new ApiError('not-found', 'There is no such route; /openapi.json lists them.', {
        reasonCode: 'no-such-route',
      }),
      request,
      reply,
    )
  }
  const allowed = paths.allowed(known)
  reply.header('allow', allowed)
  if (known.isOriginal) return reply.code(405).send()
  // CORS preflight requests are excluded: only cors.ts may approve them.
  const isPreflight = request.headers['access-control-request-method'] !== undefined
  if (request.method === 'OPTIONS' && !isPreflight) return reply.code(204).send()
  return sendError(new ApiError('method-not-allowed', `This route allows only ${allowed}.`), request, reply)
}

/** A request target without its query. */
export function pathOf(url: string): string {
  const queryAt = url.indexOf('?')
  return queryAt < 0 ? url : url.slice(0, queryAt)
}

function isOurs(path: string): boolean {
  return /^\/(v1|health)(\/|$)/i.test(path)
}
