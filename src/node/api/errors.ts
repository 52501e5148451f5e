// Error responses: a one-sentence message, sent as a problem document (RFC 9457) on `/v1` and as plain text on the
// original DISEQ's routes. Routes throw `ApiError`; the handlers here convert it, and fastify's own errors, into
// responses.
import type { Socket } from 'node:net'
import type { ErrorObject } from 'ajv'
import type { FastifyError, FastifyReply, FastifyRequest } from 'fastify'
import { ReadRefused } from './budget/read-budget.ts'
import type { NotReadyCode } from './node-views.ts'
import type { SubmitRefusal } from './ports.ts'
import { formOfPattern } from './schemas/patterns.ts'

// An import of node:http would also load Node's fetch client, which is 4% of a node's startup time.
const { STATUS_CODES, maxHeaderSize } = process.getBuiltinModule('node:http')

declare module 'fastify' {
  interface FastifyContextConfig {
    /** `text` on the original DISEQ's routes; defaults to `problem`. */
    errorStyle?: 'text' | 'problem'
  }
}

export const problemType = 'application/problem+json; charset=utf-8'

const quotedLengthMax = 100

const statusOfCode = {
  'bad-request': 400,
  'bad-url': 400,
  'invalid-json': 400,
  'invalid-parameter': 400,
  rejected: 400,
  unauthorized: 401,
  forbidden: 403,
  'not-found': 404,
  'method-not-allowed': 405,
  'request-timeout': 408,
  'not-a-group': 409,
  'other-chain': 409,
  pruned: 410,
  'other-node': 412,
  'body-too-large': 413,
  'message-too-large': 413,
  'too-many-messages': 413,
  'unsupported-media-type': 415,
  expired: 422,
  'invalid-body': 422,
  'invalid-namespace': 422,
  'proof-too-large': 422,
  'reserved-namespace-invalid': 422,
  'over-quota': 429,
  'rate-limited': 429,
  'headers-too-large': 431,
  internal: 500,
  busy: 503,
  'no-validator': 503,
  'not-ready': 503,
  'pool-full': 503,
} as const

/** Clients should branch on this code, never on the message. */
export type ProblemCode = keyof typeof statusOfCode
export const problemCodes = Object.keys(statusOfCode) as readonly ProblemCode[]

export function statusOf(code: ProblemCode): number {
  return statusOfCode[code]
}

export interface ProblemDetails {
  readonly retryAfterSeconds?: number
  /** Zero-based index of the refused message in the request. */
  readonly index?: number
  /** Messages that were accepted before the error: those of a streamed request, or of a group that was split. */
  readonly ids?: readonly string[]
  /** Height of the first block that this node has. */
  readonly firstHeight?: number
  /** The lowest `since` that this node accepts. */
  readonly minSince?: number | undefined
  /** For `pool-full`: the node has refused the request before storing any of its messages. */
  readonly nothingStored?: true | undefined
  /** Why the node is not ready, if that is the cause. */
  readonly reasonCode?: NotReadyCode | 'no-such-route' | undefined
  /** For `not-found`: whether it means the same at a node that is behind. */
  readonly isUnaffectedByLag?: boolean
}

export class ApiError extends Error {
  override readonly name = 'ApiError'
  readonly code: ProblemCode
  readonly details: ProblemDetails

  /** @param sentence a one-sentence message for the client. */
  constructor(code: ProblemCode, sentence: string, details: ProblemDetails = {}) {
    super(sentence)
    this.code = code
    this.details = details
  }

  get status(): number {
    return statusOf(this.code)
  }
}

const codeOfRefusal = {
  'pool-full': 'pool-full',
  'too-large': 'message-too-large',
  'invalid-namespace': 'invalid-namespace',
  'reserved-namespace-invalid': 'reserved-namespace-invalid',
  expired: 'expired',
  pruned: 'pruned',
  'not-a-group': 'not-a-group',
  'not-ready': 'not-ready',
  'no-validator': 'no-validator',
  unauthorized: 'unauthorized',
  forbidden: 'forbidden',
  'over-quota': 'over-quota',
  'exceeds-quota': 'too-many-messages',
} as const satisfies Record<SubmitRefusal['code'], ProblemCode>

/** Converts a refused submission to an error. `offset`: how many of the request's messages were already accepted. */
export function errorOfRefusal(refusal: SubmitRefusal, offset = 0): ApiError {
  const index = refusal.index === undefined ? {} : { index: offset + refusal.index }
  const mayRetry = refusal.code === 'pool-full' || refusal.code === 'over-quota'
  const retry = mayRetry ? { retryAfterSeconds: refusal.retryAfterSeconds ?? 1 } : {}
  const { reasonCode, minSince, stored } = refusal
  const nothingStored = (refusal.code === 'pool-full' && stored === undefined && offset === 0) || undefined
  const details = { ...index, ...retry, reasonCode, minSince, nothingStored }
  return new ApiError(codeOfRefusal[refusal.code], sentenceOf(refusal.reason), details)
}

/** Formats the node's reason as a sentence. A leading field name is not capitalized. */
function sentenceOf(reason: string): string {
  const begun = /^[a-z]+[ ,]/.test(reason) ? `${reason.charAt(0).toUpperCase()}${reason.slice(1)}` : reason
  return begun.endsWith('.') ? begun : `${begun}.`
}

/** The fastify error handler. Internal errors are logged, and their text is not exposed to the client. */
export function replyWithError(
  error: FastifyError | ApiError,
  request: FastifyRequest,
  reply: FastifyReply,
): FastifyReply {
  const known = error instanceof ApiError ? error : apiErrorOf(error, request)
  if (known.code === 'internal') request.log.error({ err: error }, 'a request failed')
  return sendError(known, request, reply)
}

export function sendError(error: ApiError, request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const { retryAfterSeconds } = error.details
  // Override any caching headers that the route set for a successful response.
  reply.removeHeader('etag').code(error.status).header('cache-control', 'no-store')
  if (retryAfterSeconds !== undefined) reply.header('retry-after', String(retryAfterSeconds))
  // Basic makes a browser ask for a login.
  const scheme = /^bearer /i.test(request.headers.authorization ?? '') ? 'Bearer' : 'Basic'
  if (error.status === 401) reply.header('www-authenticate', `${scheme} realm="DISEQ"`)
  // Keep the connection open and drain the refused body. Most clients read the response only after sending
  // everything, so closing the connection, as fastify would, loses the response.
  reply.removeHeader('connection')
  if (error.status === 408) reply.header('connection', 'close')
  if (request.routeOptions.config.errorStyle === 'text') {
    return reply.header('content-type', 'text/plain; charset=utf-8').send(error.message)
  }
  return reply.header('content-type', problemType).send(problemText(error))
}

const lingerMs = 2_000

/** Responds to malformed HTTP or a header timeout.
 *  @returns the status code; undefined if the socket is no longer writable. */
export function replyToBadConnection(error: { readonly code: string }, socket: Socket): number | undefined {
  if (error.code === 'ECONNRESET' || !socket.writable) return undefined
  const problem = problemOfConnection(error.code)
  const body = problemText(problem)
  const headers = [
    `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status]}`,
    'connection: close',
    `content-type: ${problemType}`,
    `content-length: ${Buffer.byteLength(body)}`,
  ]
  socket.end(`${headers.join('\r\n')}\r\n\r\n${body}`)
  // No timeout applies any more, so the client could keep its side open. Closing at once could reset the response.
  setTimeout(() => socket.destroy(), lingerMs).unref()
  return problem.status
}

function problemOfConnection(code: string): ApiError {
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT')
    return new ApiError('request-timeout', 'Timed out waiting for the request.')
  if (code === 'HPE_HEADER_OVERFLOW')
    return new ApiError(
      'headers-too-large',
      `The URL and the headers are larger than ${maxHeaderSize} bytes.`,
    )
  return new ApiError('bad-request', 'The request is not valid HTTP/1.1.')
}

export function problemText(error: ApiError): string {
  const { index, ids, firstHeight, minSince, nothingStored, reasonCode } = error.details
  return JSON.stringify({
    type: `urn:diseq:problem:${error.code}`,
    title: STATUS_CODES[error.status],
    status: error.status,
    detail: error.message,
    code: error.code,
    index,
    ids,
    firstHeight,
    minSince,
    nothingStored,
    reasonCode,
  })
}

/** Converts the read budget's refusals, and errors that fastify raised before our handlers ran. */
function apiErrorOf(error: FastifyError, request: FastifyRequest): ApiError {
  if (error instanceof ReadRefused) return new ApiError('busy', error.message, { retryAfterSeconds: 1 })
  if (error.validation !== undefined)
    return validationError(error.validationContext ?? '', error.validation as ErrorObject[], request.body)
  switch (error.code) {
    case 'FST_ERR_CTP_INVALID_MEDIA_TYPE':
      return new ApiError('unsupported-media-type', 'The "Content-Type" header is malformed.')
    case 'FST_ERR_CTP_BODY_TOO_LARGE':
      return new ApiError('body-too-large', 'The body is too large.')
    case 'FST_ERR_BAD_URL':
    case 'FST_ERR_MAX_PARAM_LENGTH':
      return new ApiError('bad-url', 'The URL is malformed or too long.')
  }
  return new ApiError('internal', "Internal error; see the node's log.")
}

const partOfContext: Readonly<Record<string, string>> = {
  querystring: 'query',
  params: 'path',
}

/** @param context the part of the request that failed its schema, as fastify names it. */
export function validationError(context: string, found: readonly ErrorObject[], body?: unknown): ApiError {
  const [first] = found
  // Query values are strings, so a type error means that a parameter was repeated.
  const isTwice = context === 'querystring' && first?.keyword === 'type'
  const sentence = isTwice
    ? `${first.instancePath.slice(1)} must be given only once`
    : sentenceOfValidation(found, body)
  if (context === 'body')
    return new ApiError('invalid-body', `Invalid body: ${sentence}.`, errorLocationOf(found, body))
  return new ApiError('invalid-parameter', `Invalid ${partOfContext[context] ?? 'form'}: ${sentence}.`)
}

/** The index of the invalid message in an array body. */
function errorLocationOf(errors: readonly ErrorObject[], body: unknown): ProblemDetails {
  const index = /^\/(\d+)/.exec(firstFault(errors, body)?.instancePath ?? '')?.[1]
  return Array.isArray(body) && index !== undefined ? { index: Number(index) } : {}
}

/** Picks the error to report. If the schema allows an object or an array, only errors for the form that was sent
 *  count. */
function firstFault(errors: readonly ErrorObject[], value: unknown): ErrorObject | undefined {
  const kind = Array.isArray(value) ? 'array' : 'object'
  const isOtherKind = ({ keyword, instancePath, params }: ErrorObject): boolean =>
    keyword === 'anyOf' || (keyword === 'type' && instancePath === '' && params.type !== kind)
  const relevant = errors.filter((error) => !isOtherKind(error))
  return relevant.find(({ instancePath }) => instancePath !== '') ?? relevant[0] ?? errors[0]
}

/** Quotes a client's text for an error message, without repeating more than its start. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > quotedLengthMax ? `${text.slice(0, quotedLengthMax)}…` : text)
}

/** Describes a value's first validation error, as a sentence fragment. */
export function sentenceOfValidation(errors: readonly ErrorObject[], value: unknown): string {
  const first = firstFault(errors, value)
  if (first === undefined) return 'it does not match the schema'
  const at = first.instancePath === '' ? 'it' : first.instancePath.slice(1).replaceAll('/', '.')
  if (first.keyword === 'additionalProperties') {
    return `${at} has the unknown field ${quoted(String(first.params.additionalProperty))}`
  }
  if (first.keyword === 'enum') return `${at} must be one of: ${first.params.allowedValues.join(', ')}`
  // A null value stands for an omitted field, so do not suggest null as a type.
  if (first.keyword === 'type') return `${at} must be ${String(first.params.type).replace(/,null$/, '')}`
  if (first.keyword === 'maximum' && first.instancePath.endsWith('/timestamp'))
    return `${at} ${first.message}: it is a 32-bit nonce, not a time in milliseconds`
  const form = first.keyword === 'pattern' ? formOfPattern.get(String(first.params.pattern)) : undefined
  if (form !== undefined) return `${at} must be ${form}`
  return `${at} ${first.message ?? 'does not match the schema'}`
}
