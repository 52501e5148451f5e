// Gzips large responses for clients that accept it; blocks are mostly base64 and hex. Compression runs on zlib's
// worker threads.
import { gzip } from 'node:zlib'
import type { FastifyInstance, FastifyReply } from 'fastify'

/** Smaller responses fit in one packet, so compression gains nothing. */
const minLength = 1_400

/** Compresses the responses of the routes in `scope`, except streams and small responses. */
export function compressReplies(scope: FastifyInstance): void {
  scope.addHook('onSend', (request, reply, payload, done) => {
    const isLarge = typeof payload === 'string' && payload.length >= minLength
    // A 304 must carry the same Vary as the full response, whose size is unknown here.
    if (isLarge || reply.statusCode === 304) reply.header('vary', varyWith(reply, 'accept-encoding'))
    if (!isLarge) return done(null, payload)
    if (!acceptsGzip(request.headers['accept-encoding'])) return done(null, payload)
    gzip(payload, { level: 3 }, (error, compressed) => {
      if (error !== null) return done(error)
      reply.header('content-encoding', 'gzip')
      done(null, compressed)
    })
  })
}

/** Returns the `Vary` header with a name appended. */
export function varyWith(reply: FastifyReply, name: string): string {
  const vary = reply.getHeader('vary')
  return vary === undefined ? name : `${String(vary)}, ${name}`
}

/** Whether an `Accept-Encoding` header allows gzip. */
export function acceptsGzip(accept: string | string[] | undefined): boolean {
  const parts = String(accept ?? '').split(',')
  return parts.some((part) => /^\s*gzip\s*(?:;(?!\s*q=0(\.0*)?\s*$).*)?$/i.test(part))
}
