// Sends one HTTP request to one node and classifies the response. A proxy may be in front of the node, or another
// service may be at its address, so only responses from the node itself are authoritative.
import { Deadline } from './silence.ts'
import { ClientError, DiskStalled } from './errors.ts'
import { pageOrigin, unreachable } from './unreachable.ts'

export interface Exchange {
  readonly fetch: typeof globalThis.fetch
  readonly node: string
  readonly path: string
  /** The POST body. Without it, the request is a GET. */
  readonly json?: string | undefined
  /** The longest silence. */
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
  /** Any other node behind the address refuses the POST with 412. */
  readonly nodeId?: string | undefined
  /** Called for each part of a successful response's body. */
  readonly onBytes?: ((sizeBytes: number) => void) | undefined
}

export interface Reply {
  readonly status: number
  readonly body: unknown
  readonly node: string
  /** The node's genesis hash; undefined if the node is too old to send it. */
  readonly genesisHash: string | undefined
  /** Tells the nodes behind a load balancer apart; undefined if the node is too old to send it. */
  readonly nodeId?: string | undefined
}

export interface ReceivedReply extends Reply {
  readonly retryAfter: string | null
  readonly statusText: string
}

/** Maximum response size: the largest block in JSON, plus headroom. A node that sends more is malicious. */
export const maxReplyBytes = 64 * 1024 * 1024

const nodeIdHeader = 'diseq-node'
const problemPrefix = 'urn:diseq:problem:'

/** @throws ClientError if there is no response, or it cannot have come from a node. */
export async function exchange({
  fetch,
  node,
  path,
  json,
  timeoutMs,
  signal,
  nodeId,
  onBytes,
}: Exchange): Promise<ReceivedReply> {
  const accept = 'application/json'
  const headers = { 'content-type': 'application/json', accept, ...(nodeId && { [nodeIdHeader]: nodeId }) }
  const post = { method: 'POST', headers, body: json ?? null }
  // Force revalidation: caches keep final blocks forever, but another network may now be at this address. Browsers use
  // fetch's `cache` option, because a `cache-control` header would cost a CORS preflight. Other platforms use the
  // header, because they may not support the option (Cloudflare Workers reject it).
  const get =
    pageOrigin() === undefined
      ? { headers: { accept, 'cache-control': 'max-age=0' } }
      : { headers: { accept }, cache: 'no-cache' as const }
  const controller = new AbortController()
  const cancel = () => controller.abort()
  const deadline = new Deadline(timeoutMs, json?.length ?? 0, cancel)
  signal?.addEventListener('abort', cancel)
  try {
    signal?.throwIfAborted()
    const response = await fetch(`${node}${path}`, {
      ...(json === undefined ? get : post),
      signal: controller.signal,
    })
    const { ok, redirected, status, statusText } = response
    deadline.heard(0)
    const text = await textOf(response, node, (sizeBytes) => {
      deadline.heard(sizeBytes)
      if (ok) onBytes?.(sizeBytes)
    })
    // Most redirects turn a POST into a GET, so report the redirect as the cause of the failure.
    if (redirected && !ok && json !== undefined) {
      const sentence = `${node} redirects to ${new URL(response.url).origin}: use that address`
      throw new ClientError('bad-reply', sentence, { node, status })
    }
    return {
      status,
      statusText,
      node,
      body: parseBody(text, response, node),
      genesisHash: genesisHashOf(response),
      nodeId: nodeIdOf(response),
      retryAfter: response.headers.get('retry-after'),
    }
  } catch (error) {
    if (error instanceof ClientError) throw error
    if (signal?.aborted) throw new ClientError('timeout', `${node} has stopped responding`, { node })
    if (!controller.signal.aborted && (error as Error | undefined)?.name !== 'TimeoutError')
      throw unreachable(node, error)
    throw new ClientError('timeout', `${node} ${deadline.reason}`, { node, cause: error })
  } finally {
    deadline.end()
    signal?.removeEventListener('abort', cancel)
  }
}

export function genesisHashOf({ headers }: Response): string | undefined {
  return headers.get('diseq-genesis-hash') ?? undefined
}

export function nodeIdOf({ headers }: Response): string | undefined {
  return headers.get(nodeIdHeader) ?? undefined
}

/** Whether a 404 is a node's own "resource not found". Proxies and other services also return 404, and so does a node
 *  for an unknown route. */
export function isNotThere({ status, body }: Pick<Reply, 'status' | 'body'>): boolean {
  if (status !== 404) return false
  const { type, detail } = (body ?? {}) as { type?: unknown; detail?: unknown }
  return type === `${problemPrefix}not-found` && !String(detail).startsWith('There is no such route')
}

/** Whether a busy node would refuse any other request of this client too. */
export function isBusyForAll({ body }: Pick<Reply, 'body'>): boolean {
  const { type } = (body ?? {}) as { type?: unknown }
  return type === `${problemPrefix}rate-limited` || type === `${problemPrefix}not-ready`
}

/** Whether a node's status or error says that its disk has stalled. */
export function isDiskStalled({ body }: Pick<Reply, 'body'>): boolean {
  return (body as { reasonCode?: unknown } | null | undefined)?.reasonCode === 'disk-stalled'
}

export function isOverQuota({ body }: Pick<Reply, 'body'>): boolean {
  return (body as { type?: unknown } | null | undefined)?.type === `${problemPrefix}over-quota`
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
  if (isDiskStalled({ body }))
    return new DiskStalled('failed', `${node} responded: ${sentence}`, { node, status })
  const { type } = (body ?? {}) as { type?: unknown }
  // Fail over instead of retrying a node that reaches no validator.
  if ((status === 503 && type !== `${problemPrefix}no-validator`) || status === 429)
    return new ClientError('busy', `${node} is busy: ${sentence}`, { node, status })
  const code = type === `${problemPrefix}other-chain` ? 'other-chain' : status >= 500 ? 'failed' : 'refused'
  return new ClientError(code, `${node} responded: ${sentence}`, { node, status })
}

async function textOf(
  response: Response,
  node: string,
  onBytes: (sizeBytes: number) => void,
): Promise<string> {
  if (response.body === null) return ''
  const decoder = new TextDecoder()
  let text = ''
  let sizeBytes = 0
  for await (const chunk of chunksOf(response.body)) {
    sizeBytes += chunk.length
    if (sizeBytes > maxReplyBytes) throw tooLarge(node)
    onBytes(chunk.length)
    text += decoder.decode(chunk, { stream: true })
  }
  return text + decoder.decode()
}

/** The error for an oversized response. */
export function tooLarge(node: string): ClientError {
  return new ClientError('bad-reply', `${node} sent a response larger than ${maxReplyBytes >> 20} MiB`, {
    node,
  })
}

/** Yields a body's chunks, and cancels it if the caller stops early. Not all browsers support async iteration of
 *  streams. */
export async function* chunksOf(body: ReadableStream<Uint8Array>): AsyncGenerator<Uint8Array> {
  const reader = body.getReader()
  try {
    for (;;) {
      const { done, value } = await reader.read()
      if (done) return
      yield value
    }
  } finally {
    // Cancellation errors are ignored.
    reader.cancel().catch(() => undefined)
  }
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
function problemDetail(body: unknown): string | undefined {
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
