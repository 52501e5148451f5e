// Request and response handling for the original DISEQ's routes: any JSON content type, strict parsing of the raw
// body, and plain-text responses and errors.
import { Readable } from 'node:stream'
import type { FastifyInstance, FastifyReply, FastifyRequest, RouteShorthandOptions } from 'fastify'
import { paced, type Steps } from '../../../util/steps.ts'
import { compressedBody, isCompressed, jsonType, unsupportedMediaType } from '../body-type.ts'
import { inTurn, type Reader } from '../budget/read-budget.ts'
import { readerOf } from '../budget/requests.ts'
import { varyWith } from '../compression.ts'
import { type ApiContext, readRawBody } from '../context.ts'
import { ApiError, type ProblemCode } from '../errors.ts'
import { sentences } from '../schemas/routes.ts'
import type { Schema } from '../schemas/shared.ts'
import type { JsonRead } from '../strict-json.ts'

const plainText = 'text/plain; charset=utf-8'
const anyJsonType = /^\s*application\/(?:[^;\s/]+\+)?json\s*(?:;|$)/i
/** Characters per write when streaming a list. A pool or a block can be megabytes of decimal numbers. */
const chunkLength = 64 * 1024

/** Passes raw bodies to the scope's routes. Like the original DISEQ, checks the content type before the body. */
export function takeJsonBodies(scope: FastifyInstance, context: ApiContext): void {
  scope.addHook('onRequest', (request, _reply, done) => {
    if (request.method !== 'POST') return done()
    const { 'content-type': type, 'content-encoding': encoding } = request.headers
    if (!anyJsonType.test(type ?? '')) return done(unsupportedMediaType([jsonType], type))
    done(isCompressed(encoding) ? compressedBody(encoding) : undefined)
  })
  scope.addContentTypeParser('*', (request: FastifyRequest, payload: Readable) =>
    readRawBody(context, request, payload),
  )
}

/** Builds a route's options. `body` and `params` only document what the strict parser accepts; ajv does not validate
 *  them, because it cannot distinguish 120 from 120.0. */
export function originalRoute(about: {
  readonly operationId: string
  readonly summary: string
  readonly description?: string
  readonly body?: Schema
  readonly params?: Schema
  readonly response: Readonly<Record<number, Schema>>
  readonly refusals?: readonly ProblemCode[]
}): RouteShorthandOptions {
  const { refusals = [], response, ...schema } = about
  return {
    schema: { ...schema, tags: ['original'], response: { ...sentences(refusals), ...response } },
    config: { errorStyle: 'text' },
    validatorCompiler: () => () => true,
  }
}

export function sendText(reply: FastifyReply, text: string | Buffer): FastifyReply {
  return reply.header('content-type', plainText).send(text)
}

/** Like `sendText`, for an async handler to return. It is cheaper for the same reason as `asJson`. */
export function asText(reply: FastifyReply, text: string): string {
  reply.header('content-type', plainText)
  return text
}

/** Parses a usual body at once, and the rest of any other within the read budget. @throws ReadRefused */
export async function parseInTurn<T>(reply: FastifyReply, steps: Steps<T>): Promise<T> {
  const first = steps.next()
  if (first.done === true) return first.value
  return inTurn(readerOf(reply).begin('single'), (pace) => paced(steps, pace))
}

/** @param tooLarge creates the route's error for an array that exceeds its limit. */
export function readOrRefuse<T>(read: JsonRead<T>, tooLarge: (reason: string) => ApiError): T {
  if (read.ok) return read.value
  if (read.fault === 'size') throw tooLarge(read.reason)
  throw new ApiError(read.fault === 'syntax' ? 'invalid-json' : 'invalid-body', read.reason)
}

/** Streams a list with backpressure, in the original DISEQ's format or as JSON on request. */
export function listReply<T>(
  request: FastifyRequest,
  reply: FastifyReply,
  list: {
    readonly items: readonly T[]
    readonly asText: (item: T) => string
    readonly asJson: (item: T) => string
  },
): FastifyReply {
  const isJson = asksForJson(request.headers.accept)
  const pieces = isJson ? piecesOf(list.items, list.asJson, ',') : piecesOf(list.items, list.asText, ', ')
  return reply
    .header('content-type', isJson ? 'application/json; charset=utf-8' : plainText)
    .header('vary', varyWith(reply, 'accept'))
    .send(Readable.from(inTurns(pieces, readerOf(reply)), { objectMode: false }))
}

/** Formats each piece in a turn of its own, so that a slow client keeps none. */
async function* inTurns(pieces: Iterator<string, void>, reader: Reader): AsyncGenerator<string, void> {
  for (;;) {
    const next = await inTurn(reader.begin('single', 'stream'), async () => pieces.next())
    if (next.done === true) return
    yield next.value
  }
}

function* piecesOf<T>(
  items: readonly T[],
  format: (item: T) => string,
  separator: string,
): Generator<string, void> {
  let piece = '['
  for (const [index, item] of items.entries()) {
    piece += index === 0 ? format(item) : separator + format(item)
    if (piece.length < chunkLength) continue
    yield piece
    piece = ''
  }
  yield `${piece}]`
}

/** JSON must be requested explicitly, because the original DISEQ's clients accept any type. */
function asksForJson(accept: string | undefined): boolean {
  if (accept === undefined) return false
  return accept
    .split(',')
    .some((part) => /^\s*application\/json\s*(?:;(?!\s*q=0(\.0*)?\s*$).*)?$/i.test(part))
}
