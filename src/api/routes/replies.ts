// Replies of `/v1`: JSON that caches never keep unless the route says so, and numbers in queries.
import type { FastifyReply, FastifyRequest } from 'fastify'
import { parseTime } from '../../codec/index.ts'
import { ApiError } from '../errors.ts'
import { patterns } from '../schemas/patterns.ts'
import { problems } from '../schemas/routes.ts'

const jsonType = 'application/json; charset=utf-8'

/** `text`: JSON, already written. */
export function sendJson(reply: FastifyReply, text: string): FastifyReply {
  return reply.header('content-type', jsonType).send(text)
}

/** As `sendJson`, with an ETag: 304 without a body if the client has the reply. The tag is weak, because nodes may have
 *  different quorums of votes for one block. */
export function sendTagged(
  request: FastifyRequest,
  reply: FastifyReply,
  content: { readonly tag: string; readonly cacheControl: string; readonly text: () => string },
): FastifyReply {
  const etag = `W/"${content.tag}"`
  reply.header('etag', etag).header('cache-control', content.cacheControl)
  if (isTagKnown(request.headers['if-none-match'], etag)) return reply.code(304).send()
  return sendJson(reply, content.text())
}

/** For replies that never change. */
export const immutable = 'public, max-age=31536000, immutable'
/** For replies that a client has to request again each time, although the answer may be 304. */
export const revalidate = 'no-cache'

/** Schema of a number in a query. Queries are text and nothing is coerced, so the schema checks the text's form. */
export function numberText(description: string): { type: 'string'; pattern: string; description: string } {
  return { type: 'string', pattern: patterns.number, description }
}

/** Number of a parameter that passed `numberText`, at most `max`. */
export function numberOf(
  text: string | undefined,
  bounds: { readonly fallback: number; readonly max: number },
): number {
  return Math.min(text === undefined ? bounds.fallback : Number(text), bounds.max)
}

/** Height of a parameter that passed its pattern. Greater ones than a double holds count as the greatest that it does,
 *  which no chain reaches. */
export function heightOf(text: string): number {
  return Math.min(Number(text), Number.MAX_SAFE_INTEGER)
}

export const sinceParam = {
  type: 'string',
  description:
    'Only blocks at or after this time: RFC 3339 with a time zone, or milliseconds since the Unix epoch. A time after the latest block selects the next block.',
} as const

/** @throws ApiError if the text is not what `sinceParam` describes. */
export function timeOf(text: string): number {
  const time = parseTime(text)
  if (!time.ok) throw new ApiError('invalid-parameter', `The parameter since is invalid: ${time.reason}.`)
  return time.value
}

/** Refusals of a route without input. */
export const plainProblems = problems([])

/** Whether `if-none-match` names this tag, weak or strong. */
export function isTagKnown(header: string | undefined, etag: string): boolean {
  if (header === undefined) return false
  return (
    header === '*' ||
    header.split(',').some((known) => known.trim().replace(/^W\//, '') === etag.replace(/^W\//, ''))
  )
}
