// JSON responses of the `/v1` routes, which are not cached unless the route says so.
import type { FastifyReply, FastifyRequest } from 'fastify'
import { problems } from '../schemas/routes.ts'

const jsonType = 'application/json; charset=utf-8'

/** `text`: already serialized JSON. */
export function sendJson(reply: FastifyReply, text: string | Buffer): FastifyReply {
  return reply.header('content-type', jsonType).send(text)
}

/** Like `sendJson`, for an async handler to return. If it returned the reply instead, fastify would wait for the end of
 *  the response with six more listeners. */
export function asJson(reply: FastifyReply, text: string): string {
  reply.header('content-type', jsonType)
  return text
}

/** Like `sendJson`, with an ETag: responds with 304 if the client's copy is current. The tag is weak, because nodes may
 *  hold different quorums of votes for the same block. Caches must always revalidate, because the address may since
 *  serve a recreated or rolled-back chain, and the next client may have other rights. */
export async function sendTagged(
  request: FastifyRequest,
  reply: FastifyReply,
  content: { readonly tag: string; readonly text: () => string | Promise<Buffer> },
): Promise<FastifyReply> {
  const etag = `W/"${content.tag}"`
  reply.header('etag', etag).header('cache-control', revalidate)
  if (isTagKnown(request.headers['if-none-match'], etag)) return reply.code(304).send()
  return sendJson(reply, await content.text())
}

/** For responses that clients must revalidate on every use. */
export const revalidate = 'no-cache'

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
