// Helpers for `/v1` routes: JSON responses, which are not cached unless the route says so, and numeric query
// parameters.
import type { FastifyReply, FastifyRequest } from 'fastify'
import { parseTime } from '../../codec/index.ts'
import { ApiError } from '../errors.ts'
import { patterns } from '../schemas/patterns.ts'
import { problems } from '../schemas/routes.ts'

const jsonType = 'application/json; charset=utf-8'

/** `text`: already serialized JSON. */
export function sendJson(reply: FastifyReply, text: string | Buffer): FastifyReply {
  return reply.header('content-type', jsonType).send(text)
}

/** Like `sendJson`, with an ETag: responds with 304 if the client's copy is current. The tag is weak, because nodes may
 *  hold different quorums of votes for the same block. */
export async function sendTagged(
  request: FastifyRequest,
  reply: FastifyReply,
  content: {
    readonly tag: string
    readonly cacheControl: string
    readonly text: () => string | Promise<Buffer>
  },
): Promise<FastifyReply> {
  const etag = `W/"${content.tag}"`
  reply.header('etag', etag).header('cache-control', content.cacheControl)
  if (isTagKnown(request.headers['if-none-match'], etag)) return reply.code(304).send()
  return sendJson(reply, await content.text())
}

/** For responses that never change. */
export const immutable = 'public, max-age=31536000, immutable'
/** For responses that clients must revalidate on every use. */
export const revalidate = 'no-cache'

/** Schema for a numeric query parameter. Query values are strings and are not coerced, so it checks a pattern. */
export function numberText(description: string): { type: 'string'; pattern: string; description: string } {
  return { type: 'string', pattern: patterns.number, description }
}

/** Parses a parameter validated by `numberText`, capped at `max`. */
export function numberOf(
  text: string | undefined,
  bounds: { readonly fallback: number; readonly max: number },
): number {
  return Math.min(text === undefined ? bounds.fallback : Number(text), bounds.max)
}

/** Parses a validated height. It is capped at the largest safe integer, which no chain will reach. */
export function heightOf(text: string): number {
  return Math.min(Number(text), Number.MAX_SAFE_INTEGER)
}

export const sinceParam = {
  type: 'string',
  description:
    'Only blocks at or after this time: RFC 3339 with a time zone, or milliseconds since the Unix epoch. A time after the latest block selects the next block.',
} as const

/** @throws ApiError if the text is not what `sinceParam` describes. */
export function timeOf(text: string, parameter = 'since'): number {
  const time = parseTime(text)
  if (!time.ok)
    throw new ApiError('invalid-parameter', `The parameter ${parameter} is invalid: ${time.reason}.`)
  return time.value
}

/** A single `namespace` parameter is parsed as a string, so wrap it in an array. */
export function listNamespaces(request: FastifyRequest, _reply: FastifyReply, done: () => void): void {
  const query = request.query as { namespace?: unknown }
  if (query.namespace !== undefined) query.namespace = [query.namespace].flat()
  done()
}

/** Error responses of a route that takes no input. */
export const plainProblems = problems([])

/** Whether `if-none-match` matches this tag, using weak comparison. */
export function isTagKnown(header: string | undefined, etag: string): boolean {
  if (header === undefined) return false
  return (
    header === '*' ||
    header.split(',').some((known) => known.trim().replace(/^W\//, '') === etag.replace(/^W\//, ''))
  )
}
