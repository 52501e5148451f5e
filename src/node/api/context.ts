// State shared by a server's routes, and helpers that read request bodies within its limits.
import type { Readable } from 'node:stream'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { isReserved, weighJson } from '../../core/codec/index.ts'
import type { Message } from '../../core/types/index.ts'
import { BodyReader, parseJson } from './body.ts'
import type { BlockWaits } from './block-waits.ts'
import { BodyCharge } from './body-charge.ts'
import { asUtf8 } from './body-text.ts'
import { charsetOf, jsonType, nameBodyTypes } from './body-type.ts'
import type { BodyBudget } from './budget/write-budget.ts'
import { costOfJson, smallBytes, type WriteQueue, type WriteTurn } from './budget/write-queue.ts'
import { askForBody } from './continuing.ts'
import { ApiError, errorOfRefusal } from './errors.ts'
import type { ApiOptions } from './options.ts'
import type { Accepted, ApiPorts } from './ports.ts'
import type { RateLimiter } from './rate-limit.ts'
import type { StateLookups } from './state-lookups.ts'
import type { LiveClients } from './stream/live.ts'
import type { PendingReaders } from './stream/pending.ts'
import type { StreamReaders } from './stream/readers.ts'
import type { Tickets } from './tickets.ts'
import type { FinalityWaiters, WaitingLine, Waits } from './waiting.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Whether consumers request this route for as long as they run. */
    isFollowed?: true
  }
  interface FastifyRequest {
    /** Reader of this request's body; null before a body is read. */
    bodyReader: BodyReader | null
    /** The turn of a write whose body was read whole. It lasts until the messages are submitted or the request fails. */
    write: { readonly turn: WriteTurn; readonly costBytes: number } | null
    /** The client's address, resolved through trusted proxies, or the key of its token. */
    clientAddress: string
  }
}

export interface ApiContext {
  readonly ports: ApiPorts
  readonly options: ApiOptions
  readonly budget: BodyBudget
  readonly writes: WriteQueue
  readonly waits: Waits
  readonly blockWaits: BlockWaits
  /** Queue of NDJSON uploads waiting for mempool capacity. */
  readonly roomLine: WaitingLine
  readonly finality: FinalityWaiters
  readonly lookups: StateLookups
  readonly tickets: Tickets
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
async function readWholeBody(
  context: ApiContext,
  request: FastifyRequest,
  payload: Readable,
  charge: BodyCharge,
): Promise<Buffer> {
  const announcedBytes = Number(request.headers['content-length'])
  const reader = createBodyReader(context, request)
  const { maxBodyBytes } = context.options
  if (announcedBytes <= maxBodyBytes) {
    charge.begin(announcedBytes)
    requirePoolRoom(context, request, announcedBytes)
  }
  const body = await reader.read(payload, announcedBytes, maxBodyBytes, () => askForBody(request.raw))
  if (Number.isNaN(announcedBytes)) charge.begin(body.length)
  return asUtf8(body, charsetOf(request.headers['content-type']))
}

function isWrite(request: FastifyRequest): boolean {
  return request.routeOptions.config.shows === 'write'
}

function requirePoolRoom({ writes }: ApiContext, request: FastifyRequest, costBytes: number): void {
  const refusal = writes.knownRefusal(costBytes, request.clientAddress)
  if (refusal !== undefined && isWrite(request)) throw errorOfRefusal(refusal)
}

/** Resolves when a body may be parsed; undefined if it may be parsed at once. */
function turnToParse(
  context: ApiContext,
  request: FastifyRequest,
  costBytes: number,
): Promise<void> | undefined {
  requirePoolRoom(context, request, costBytes)
  const turn = context.writes.take(costBytes, request.raw.socket)
  if (isWrite(request)) request.write = { turn, costBytes }
  const start = (): void => (isWrite(request) ? requirePoolRoom(context, request, costBytes) : turn.end())
  if (turn.due !== undefined) return turn.due.then(start)
  start()
  return undefined
}

/** Reads the whole body for a route that parses it itself. */
export async function readRawBody(
  context: ApiContext,
  request: FastifyRequest,
  payload: Readable,
): Promise<Buffer> {
  const body = await readWholeBody(context, request, payload, createBodyCharge(context, request))
  const due = turnToParse(context, request, body.length)
  if (due !== undefined) await due
  return body
}

/** Reads and parses a JSON body. */
export async function readJsonBody(
  context: ApiContext,
  request: FastifyRequest,
  payload: Readable,
): Promise<unknown> {
  const charge = createBodyCharge(context, request)
  const body = await readWholeBody(context, request, payload, charge)
  const { parts, excess } = weighJson(body, partsOfMessage * context.options.maxMessagesPerRequest)
  const costBytes = costOfJson(body.length, parts)
  // The body's actual bytes are already charged.
  charge.add(costBytes - body.length)
  if (excess !== undefined) throw new ApiError('invalid-body', `The body is too large to process: ${excess}.`)
  // Refusing a large body now would waste the work of reading and weighing it, at each of its client's retries. A small
  // one has passed no check yet.
  if (body.length > smallBytes) request.bodyReader?.overdraw(costBytes - body.length)
  else request.bodyReader?.hold(costBytes - body.length)
  const due = turnToParse(context, request, costBytes)
  if (due !== undefined) await due
  return parseJson(body, 'The body')
}

/** Lets the routes of a scope accept JSON bodies. */
export function readJsonBodies(scope: FastifyInstance, context: ApiContext): void {
  nameBodyTypes(scope)
  scope.addContentTypeParser(jsonType, (request: FastifyRequest, payload: Readable) =>
    readJsonBody(context, request, payload),
  )
}

interface SubmitOptions {
  readonly isGroup?: boolean
  readonly since?: number | undefined
  readonly hasReceipt?: boolean
}

/** Submits the messages of a body that was read whole, and ends its turn. @throws ApiError if they are refused. */
export async function submitBody(
  { ports, writes, limiter, options }: ApiContext,
  { clientAddress: address, caller, write }: FastifyRequest,
  messages: readonly Message[],
  { isGroup = false, since, hasReceipt = false }: SubmitOptions = {},
): Promise<Accepted> {
  const costBytes = write?.costBytes ?? 0
  const submission = await ports.submitMessages(messages, { address, caller, since, isGroup })
  writes.note(costBytes, address, submission)
  write?.turn.end()
  if (submission.kind === 'refused') throw errorOfRefusal(submission)
  // These take more work than their size shows: a batch of their own, a signature, or a read from the disk.
  const isCostly =
    isGroup || hasReceipt || Boolean(submission.duplicates?.length) || messages.some(isReserved)
  if (!isCostly) limiter?.refundWrite(address, costBytes, options.now())
  return submission
}
