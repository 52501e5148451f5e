// HTTP requests with failover and retries: asks the next node if one does not respond, and backs off while one is
// busy. Requests are idempotent, because identical messages have the same id.
import { type NodeAddress, parseNode, withCredentials } from './credentials.ts'
import { requireDuration, sleep } from './durations.ts'
import { type ClientError, isInvalid, isPruned, OverQuota, worstOf } from './errors.ts'
import {
  errorOfReply,
  exchange,
  isBusyForAll,
  isNotThere,
  isOverQuota,
  type ReceivedReply,
  type Reply,
} from './exchange.ts'
import { type At, firstAnswer } from './failover.ts'
import { NodeHealth, type Nodes } from './endpoints.ts'

export interface RequestOptions {
  /** Makes the HTTP requests. Replace the global `fetch` to add a client certificate or a proxy. */
  readonly fetch: typeof globalThis.fetch
  /** How long a node may be silent, before or within its response. An upload gets more time by its size. Must be
   *  positive. */
  readonly timeoutMs: number
  /** How long to retry a node that is full or rate limiting, or that was reachable before and is now down. */
  readonly busyTimeoutMs: number
  /** Resolves after `ms` milliseconds, or immediately when `signal` aborts. */
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<void>
  /** A monotonic clock in milliseconds, by default `performance.now`. Tests replace it together with `sleep`. */
  readonly now: () => number
}

export interface HttpOptions extends RequestOptions, Nodes {
  /** As in `Exchange`. */
  readonly nodeId?: string | undefined
}

export type OneNode = At<HttpOptions>

export interface ClientOptions extends Partial<RequestOptions> {
  /** One or more nodes: each a URL, which may contain `user:password@`, or `{ url, token }`. A read also goes to
   *  the next node after a second. Messages go to one node until it fails or freezes, and keep their order across
   *  a failover. */
  readonly nodes: readonly NodeAddress[]
  /** Number of nodes to send each message to at once (default: 1). With more, a node that drops messages causes no
   *  delay. */
  readonly fanout?: number
  /** Sends to the nodes round-robin to spread the load. Order is not preserved. */
  readonly isSpread?: boolean
  /** Whether proofs include validator set changes, so that they verify with only the genesis file. Defaults to true,
   *  except in `NamespaceSequencer`. Verifiers from release 0.1.0 need false once the validator set has changed. */
  readonly withSets?: boolean
}

/** Applies the defaults. @throws TypeError for a missing or invalid address, RangeError for an invalid duration. */
export function httpOptionsOf(options: ClientOptions & { readonly health?: NodeHealth }): HttpOptions {
  const { nodes, fetch, timeoutMs = 30_000, busyTimeoutMs = 60_000 } = options
  // With an empty list, the client would wait forever.
  if (!Array.isArray(nodes) || nodes.length === 0)
    throw new TypeError('nodes: expected a list of at least one address')
  if (requireDuration('timeoutMs', timeoutMs) === 0)
    throw new RangeError('timeoutMs: must not be 0; use Infinity for no limit')
  const parsed = nodes.map(parseNode)
  return {
    nodes: parsed.map(({ url }) => url.replace(/\/+$/, '')),
    fetch: withCredentials(fetch ?? ((input, init) => globalThis.fetch(input, init)), parsed),
    timeoutMs,
    busyTimeoutMs: requireDuration('busyTimeoutMs', busyTimeoutMs),
    sleep: options.sleep ?? sleep,
    now: options.now ?? (() => performance.now()),
    health: options.health ?? new NodeHealth(),
  }
}

export interface Request {
  readonly path: string
  /** Fallback path for older nodes that do not support `path`. */
  readonly olderPath?: string
  /** The POST body. Without it, the request is a GET. */
  readonly json?: string
  /** Index of the node to try first. */
  readonly startAt?: number
  /** After a 404, also try the other nodes, which may be further ahead. */
  readonly isElsewhereAsked?: boolean
  readonly timeoutMs?: number
  /** How long the node may hold the request, in addition to the timeout. */
  readonly waitMs?: number
  /** Called before each retry of a request whose content the node may have no room or quota for. It may throw. */
  readonly onThrottled?: (() => void) | undefined
}

/** The retry delay if a busy node sends no Retry-After. */
const retryAfterDefaultMs = 1_000
const retryAfterMaxMs = 30_000

/** Returns the first usable response from any node: 2xx, or a node's own 404, which callers may expect.
 *  @throws ClientError */
export async function requestJson(options: HttpOptions, request: Request): Promise<Reply> {
  const [only, other] = options.nodes
  if (only !== undefined && other === undefined) return requestUntilNotBusy(options, only, request)
  let notFound: Reply | undefined
  const ask = async (http: OneNode): Promise<Reply | undefined> => {
    const reply = await requestUntilNotBusy(http, http.node, request)
    if (reply.status !== 404 || request.isElsewhereAsked !== true) return reply
    notFound = reply
    return undefined
  }
  const { answer, errors } = await firstAnswer(options, ask, {
    startAt: request.startAt,
    patience: request.waitMs
      ? (node, signal) => options.health.untilFrozen(options, node, signal)
      : undefined,
    onFailure: requireValid,
  })
  // If a node has pruned the block, the block exists and a 404 would be misleading.
  const reply = answer ?? (errors.some(isPruned) ? undefined : notFound)
  if (reply !== undefined) return reply
  throw worstOf(errors) ?? new TypeError('a client needs the address of at least one node')
}

/** Ends a race at an error that every node would return. */
export function requireValid(error: ClientError): void {
  if (isInvalid(error)) throw error
}

async function requestUntilNotBusy(options: HttpOptions, node: string, request: Request): Promise<Reply> {
  const { signal } = options
  const deadline = options.now() + options.busyTimeoutMs
  let { path, olderPath } = request
  for (;;) {
    const reply = await exchangeWithAny(options, node, { ...request, path })
    const { status } = reply
    if ((status >= 200 && status < 300) || isNotThere(reply)) return reply
    if (status === 404 && olderPath !== undefined) {
      path = olderPath
      olderPath = undefined
      continue
    }
    await options.sleep(noteRefusal(options, node, reply, { ...request, path, deadline }), signal)
  }
}

/** Returns how long to wait for a busy node, in ms. @throws the reply's error, unless a retry by the deadline may succeed. */
function noteRefusal(
  options: HttpOptions,
  node: string,
  reply: ReceivedReply,
  { path, onThrottled, deadline }: Request & { readonly deadline: number },
): number {
  const error = errorOfReply({ ...reply, path })
  const { status } = reply
  const isThrottled = error.code === 'busy' && !isBusyForAll(reply)
  if (isThrottled) onThrottled?.()
  const askedMs = retryAfterMs(reply.retryAfter)
  const waitMs = Math.min(askedMs, retryAfterMaxMs)
  if (error.code === 'busy' && reply.retryAfter !== null)
    options.health.pauses.set(node, { untilMs: options.now() + waitMs, error })
  if (isThrottled && status === 429 && askedMs > options.busyTimeoutMs) throw new OverQuota(error, waitMs)
  // A quota refills no sooner than the node says, whereas a full pool may drain at any time.
  if (error.code !== 'busy' || options.now() + (status === 429 ? askedMs : waitMs) > deadline)
    throw isOverQuota(reply) ? new OverQuota(error, waitMs) : error
  return waitMs
}

/** One exchange, repeated if another node behind the same address may have what this one lacks. */
async function exchangeWithAny(options: HttpOptions, node: string, request: Request): Promise<ReceivedReply> {
  const { fetch, signal, health, nodeId } = options
  const { path, json, isElsewhereAsked } = request
  const timeoutMs = (request.timeoutMs ?? options.timeoutMs) + (request.waitMs ?? 0)
  const onBytes = (sizeBytes: number) => {
    health.heard(node)
    options.onBytes?.(sizeBytes)
  }
  for (let repeats = 0; ; repeats++) {
    const reply = await exchange({ fetch, node, path, json, timeoutMs, signal, nodeId, onBytes })
    health.heard(node, reply.status)
    if (repeats > 0 && reply.status === 200) health.balancers.contradicted(node, reply.nodeId)
    // A proxy's own errors name no node.
    else if (reply.genesisHash !== undefined || isPruned(reply)) health.balancers.heard(node, reply.nodeId)
    const lack = isPruned(reply) ? 'pruned' : isElsewhereAsked && isNotThere(reply) && 'absent'
    if (!lack || !health.balancers.isWorthRepeating(node, lack, repeats)) return reply
  }
}

/** Parses Retry-After: seconds or an HTTP date. */
function retryAfterMs(header: string | null): number {
  if (header === null) return retryAfterDefaultMs
  const ms = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now()
  return Number.isFinite(ms) ? Math.max(ms, 0) : retryAfterDefaultMs
}
