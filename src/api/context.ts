// State shared by a server's routes, and helpers that read request bodies within its limits.
import type { Readable } from 'node:stream'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { weighJson } from '../codec/index.ts'
import { type BodyBudget, BodyReader, parseJson } from './body.ts'
import type { BlockWaits } from './block-waits.ts'
import { BodyCharge } from './body-charge.ts'
import { asUtf8 } from './body-text.ts'
import { charsetOf, jsonType, nameBodyTypes } from './body-type.ts'
import { askForBody } from './continuing.ts'
import { ApiError } from './errors.ts'
import type { ApiOptions } from './options.ts'
import type { ApiPorts } from './ports.ts'
import type { RateLimiter } from './rate-limit.ts'
import type { LiveClients } from './stream/live.ts'
import type { PendingReaders } from './stream/pending.ts'
import type { StreamReaders } from './stream/readers.ts'
import type { FinalityWaiters, WaitingLine, Waits } from './waiting.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Whether consumers request this route for as long as they run. */
    isFollowed?: true
  }
  interface FastifyRequest {
    /** Reader of this request's body; null before a body is read. */
    bodyReader: BodyReader | null
    /** The client's address, resolved through trusted proxies, or the key of its token. */
    clientAddress: string
  }
}

export interface ApiContext {
  readonly ports: ApiPorts
  readonly options: ApiOptions
  readonly budget: BodyBudget
  readonly waits: Waits
  readonly blockWaits: BlockWaits
  /** Queue of NDJSON uploads waiting for mempool capacity. */
  readonly roomLine: WaitingLine
  readonly finality: FinalityWaiters
  readonly readers: StreamReaders
  readonly live: LiveClients
  readonly pending: PendingReaders
  /** Undefined if there is no limit. */
  readonly limiter: RateLimiter | undefined
  /** The same limit again for the routes that consumers follow, so that they cannot use up a writer's (protocol CL6). */
  readonly followLimiter: RateLimiter | undefined
}

/** A JSON body may have this many parts (arrays, objects and fields) for each message that a request may hold. A
 *  message has five parts, and clients may add fields. */
const partsOfMessage = 10
/** Parsing cost of one array, object or field, expressed in bytes. */
const bytesPerPart = 64

/** Returns the request's body reader, which the server releases after responding. */
export function createBodyReader(context: ApiContext, request: FastifyRequest): BodyReader {
  const { requestTimeoutMs, streamedPauseMs } = context.options
  request.bodyReader ??= new BodyReader(context.budget, {
    wholeMs: requestTimeoutMs,
    lineMs: streamedPauseMs,
  })
  return request.bodyReader
}

export function createBodyCharge({ limiter, options }: ApiContext, request: FastifyRequest): BodyCharge {
  return new BodyCharge(limiter, request.clientAddress, options.now)
}

/** Reads the whole body as UTF-8, within the body size limit. Its size is charged to the client's rate limit up front
 *  if there is a Content-Length, and otherwise before parsing. */
export async function readWholeBody(
  context: ApiContext,
  request: FastifyRequest,
  payload: Readable,
  charge = createBodyCharge(context, request),
): Promise<Buffer> {
  const announcedBytes = Number(request.headers['content-length'])
  const reader = createBodyReader(context, request)
  const { maxBodyBytes } = context.options
  if (announcedBytes <= maxBodyBytes) charge.begin(announcedBytes)
  const body = await reader.read(payload, announcedBytes, maxBodyBytes, () => askForBody(request.raw))
  if (Number.isNaN(announcedBytes)) charge.begin(body.length)
  return asUtf8(body, charsetOf(request.headers['content-type']))
}

/** Lets the routes of a scope accept JSON bodies. */
export function readJsonBodies(scope: FastifyInstance, context: ApiContext): void {
  nameBodyTypes(scope)
  scope.addContentTypeParser(jsonType, async (request: FastifyRequest, payload: Readable) => {
    const charge = createBodyCharge(context, request)
    const body = await readWholeBody(context, request, payload, charge)
    const { parts, excess } = weighJson(body, partsOfMessage * context.options.maxMessagesPerRequest)
    // Many small values cost as much to parse as a large body. The body's actual bytes are already charged.
    charge.add(Math.max(0, parts * bytesPerPart - body.length))
    if (excess !== undefined)
      throw new ApiError('invalid-body', `The body is too large to process: ${excess}.`)
    return parseJson(body, 'The body')
  })
}
