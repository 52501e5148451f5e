// Sends one JSON request to one node and classifies the response. A proxy may be in front of the node, or another
// service may be at its address, so only responses from the node itself are authoritative.
import { ByteCollector } from '../../util/byte-collector.ts'
import { CatchingUp, ClientError, DiskStalled, NoValidator, ProxyRefusal, TooOldToResend } from './errors.ts'
import type { OneNode } from './options.ts'
import { chainHeader, nodeIdHeader, nodeIdOf, RoundTrip } from './round-trip.ts'
import { pageOrigin } from './unreachable.ts'

export interface Exchange {
  readonly path: string
  /** The POST body. Without it, the request is a GET. */
  readonly json?: string | undefined
  /** The header `diseq-request` of a POST. */
  readonly requestId?: string | undefined
  /** Replaces the client's timeout. */
  readonly timeoutMs?: number
  /** The query parameter `waitMs`: how long the node may hold the request, in addition to the timeout. */
  readonly waitMs?: number | undefined
}

export interface Reply {
  readonly status: number
  readonly body: unknown
  readonly node: string
  /** The node's genesis hash; undefined if the node is too old to send it. */
  readonly genesisHash: string | undefined
  /** The id of the node that has responded; see `nodeIdOf`. */
  readonly nodeId?: string | undefined
  /** The header `diseq-min-height` of an acknowledgement: the lowest block that may contain one of its messages. */
  readonly minHeight?: number | undefined
  /** The header `diseq-ticket` of an acknowledgement, and the header `diseq-settled` (protocol CL10). */
  readonly ticket?: number | undefined
  readonly settled?: string | undefined
  /** Whether the node has had this request before (protocol CL4). */
  readonly isRepeated?: boolean
  /** The node's reason code, if it is not ready and the response may lack what later blocks have (protocol CL7). */
  readonly notReady?: string | undefined
}

export interface ReceivedReply extends Reply {
  readonly retryAfter: string | null
  readonly statusText: string
}

/** Maximum response size: the largest block in JSON, plus headroom. A node that sends more is malicious. */
export const maxReplyBytes = 64 * 1024 * 1024

const problemPrefix = 'urn:diseq:problem:'

/** @throws ClientError if there is no response, it cannot have come from a node, or that node is on another chain. */
export async function exchange(context: OneNode, request: Exchange): Promise<ReceivedReply> {
  const { json, timeoutMs = context.timeoutMs } = request
  // A node of a recreated chain would hold a GET to its end before the response shows that chain, so a GET waits only where
  // the last request has succeeded. A POST names its chain, and is refused at once (protocol CL6).
  const mayWait = json !== undefined || context.endpoints.of(context.node).isOnChain
  const waitMs = mayWait ? (request.waitMs ?? 0) : 0
  const query =
    request.waitMs === undefined ? '' : `${request.path.includes('?') ? '&' : '?'}waitMs=${waitMs}`
  const path = request.path + query
  const limits = { timeoutMs: timeoutMs + waitMs, isHeld: waitMs > 0, uploadBytes: json?.length ?? 0 }
  const roundTrip = new RoundTrip(context, limits)
  try {
    const response = await roundTrip.start(
      path,
      json === undefined ? getOptions(context) : postOptions(context, request),
    )
    // Most redirects turn a POST into a GET, so report the redirect as the cause of the failure.
    const isMisled =
      response.redirected && json !== undefined && [401, 403, 404, 405].includes(response.status)
    const reply = await replyOf(context.node, roundTrip, response)
    if (!isMisled) return reply
    throw new ClientError(
      'bad-reply',
      `${context.node} redirects to ${new URL(response.url).origin}: use that address`,
      reply,
    )
  } finally {
    roundTrip.close()
  }
}

const accept = 'application/json'
/** A URL with TLS or a path is a proxy's, which may lead to another machine. */
const localNodeUrl = /^http:\/\/(localhost|127(\.\d+){3}|\[::1\])(:\d+)?$/

/** Forces revalidation: caches keep final blocks forever, but another network may now be at this address. Browsers use
 *  fetch's `cache` option, because a `cache-control` header would cost a CORS preflight. Other platforms use the
 *  header, because they may not support the option (Cloudflare Workers reject it). */
function getOptions({ node, nodeId }: OneNode): RequestInit {
  const headers = { accept, ...(nodeId && { [nodeIdHeader]: nodeId }) }
  if (pageOrigin() !== undefined) return { headers, cache: 'no-cache' }
  // On loopback, compressing a response takes longer than sending it.
  const encoding = localNodeUrl.test(node) && { 'accept-encoding': 'identity' }
  return { headers: { ...headers, ...encoding, 'cache-control': 'max-age=0' } }
}

function postOptions(
  { nodeId, endpoints: { genesisHash } }: OneNode,
  { json, requestId }: Exchange,
): RequestInit {
  const named = {
    ...(genesisHash && { [chainHeader]: genesisHash }),
    ...(nodeId && { [nodeIdHeader]: nodeId }),
    ...(requestId && { 'diseq-request': requestId }),
  }
  return {
    method: 'POST',
    headers: { 'content-type': 'application/json', accept, ...named },
    body: json ?? null,
  }
}

/** Reads a response to its end. @throws ClientError */
export async function textOf(
  node: string,
  roundTrip: RoundTrip,
  response: Response,
  maxBytes = maxReplyBytes,
): Promise<string> {
  const bytes = new ByteCollector()
  for await (const chunk of roundTrip.chunksOf(response)) {
    if (bytes.length + chunk.length > maxBytes) throw tooLarge(node, maxBytes)
    bytes.add(chunk)
  }
  return new TextDecoder().decode(bytes.take())
}

/** Reads a response as `textOf` does, and parses its body and headers. */
export async function replyOf(
  node: string,
  roundTrip: RoundTrip,
  response: Response,
): Promise<ReceivedReply> {
  const { status, statusText, headers } = response
  return {
    status,
    statusText,
    node,
    body: parseBody(await textOf(node, roundTrip, response), response, node),
    genesisHash: headers.get(chainHeader) ?? undefined,
    nodeId: nodeIdOf(headers),
    minHeight: Number(headers.get('diseq-min-height')) || undefined,
    ticket: Number(headers.get('diseq-ticket')) || undefined,
    settled: headers.get('diseq-settled') ?? undefined,
    isRepeated: headers.has('diseq-repeated'),
    notReady: headers.get('diseq-not-ready') ?? undefined,
    retryAfter: headers.get('retry-after'),
  }
}

/** Whether a 404 is a node's own "resource not found". Proxies and other services also return 404, and so does a node
 *  for an unknown route. */
export function isNotThere(reply: Pick<Reply, 'status' | 'body'>): boolean {
  const { reasonCode } = (reply.body ?? {}) as { reasonCode?: unknown }
  return isNodesNotFound(reply) && reasonCode !== 'no-such-route'
}

/** Whether a response is a node's own 404, for a resource or for a route. */
function isNodesNotFound({ status, body }: Pick<Reply, 'status' | 'body'>): boolean {
  return status === 404 && problemOf(body).code === 'not-found'
}

interface Problem {
  /** The problem code. Only a node's own error has one; a proxy's does not. */
  readonly code?: string
  /** The message that caused the error, by its index in the request. */
  readonly index?: number
  /** Why the node is not ready. */
  readonly reasonCode?: unknown
  readonly minSince?: unknown
}

/** The fields of an error response. */
export function problemOf(body: unknown): Problem {
  const { type, reasonCode, minSince, index } = (body ?? {}) as Record<string, unknown>
  const isOwn = typeof type === 'string' && type.startsWith(problemPrefix)
  const own = isOwn && {
    code: type.slice(problemPrefix.length),
    ...(Number.isInteger(index) && { index: Number(index) }),
  }
  return { reasonCode, minSince, ...own }
}

/** `String(value)` would throw for JSON such as `{"toString":1}`. */
function startsWith(value: unknown, prefix: string): boolean {
  return typeof value === 'string' && value.startsWith(prefix)
}

/** Whether a node's status or error says that its disk has stalled. */
export function isDiskStalled({ body }: Pick<Reply, 'body'>): boolean {
  return problemOf(body).reasonCode === 'disk-stalled'
}

/** Maps an unsuccessful response to an error. */
export function errorOfReply({
  status,
  statusText,
  body,
  node,
  path,
}: Omit<ReceivedReply, 'retryAfter' | 'genesisHash'> & { readonly path: string }): ClientError {
  const sentence = problemDetail(body) ?? `${status} ${statusText}`.trim()
  if (status === 404) {
    const [route] = path.split('?')
    return new ClientError(
      'bad-reply',
      `${node} has no route ${route}: it is not a DISEQ node, runs another version, or is behind a misconfigured proxy`,
      { node, status },
    )
  }
  const { code, index, reasonCode, minSince } = problemOf(body)
  const [response, details] = [`${node} responded: ${sentence}`, { node, status, problemCode: code, index }]
  if (reasonCode === 'disk-stalled') return new DiskStalled('failed', response, details)
  if (status === 410 && typeof minSince === 'number') return new TooOldToResend(node, minSince)
  // Fail over instead of retrying a node that reaches no validator.
  if (code === 'no-validator')
    return new (reasonCode === 'catching-up' ? CatchingUp : NoValidator)('failed', response, details)
  if (status === 503 || status === 429)
    return new ClientError('busy', `${node} is busy: ${sentence}`, details)
  // JSON without its content type stays unparsed, and may be a node's.
  const isOfProxy = problemDetail(body) === undefined && !startsWith(body, '{')
  if (status < 500 && isOfProxy) return new ProxyRefusal('refused', response, details)
  return new ClientError(
    code === 'other-chain' ? code : status >= 500 ? 'failed' : 'refused',
    response,
    details,
  )
}

/** The error for an oversized response. */
export function tooLarge(node: string, maxBytes = maxReplyBytes): ClientError {
  return new ClientError('bad-reply', `${node} sent a response larger than ${maxBytes >> 20} MiB`, {
    node,
  })
}

/** Parses a JSON body. Error responses from proxies are often not JSON, in which case the status is enough. */
function parseBody(text: string, { ok, status, headers, url }: Response, node: string): unknown {
  const isJson = /^application\/([a-z.-]+\+)?json\b/i.test(headers.get('content-type') ?? '')
  if (!isJson) {
    if (!ok) return text
    const sentence = `${node} does not respond like a DISEQ node: no JSON from ${url}`
    throw new ClientError('bad-reply', sentence, { node, status })
  }
  try {
    return JSON.parse(text)
  } catch (error) {
    if (!ok) return text
    throw new ClientError('bad-reply', `${node} sent invalid JSON`, { node, status, cause: error })
  }
}

/** The message of a problem details document (RFC 9457). */
export function problemDetail(body: unknown): string | undefined {
  if (typeof body !== 'object' || body === null) return undefined
  const { detail, title } = body as { detail?: unknown; title?: unknown }
  if (typeof detail === 'string' && detail !== '') return detail
  return typeof title === 'string' && title !== '' ? title : undefined
}

/** @param field a field that a node's response always has, to distinguish it from another service's JSON. */
export function bodyOf<T>({ body, node, status }: Reply, field?: string): T {
  const isObject = typeof body === 'object' && body !== null
  if (isObject && (field === undefined || field in body)) return body as T
  throw new ClientError('bad-reply', `${node} does not respond like a DISEQ node`, { node, status })
}
