// Sends a request to one of several nodes. Tries the next node if one does not answer, and waits if one is full.
// Repeating a request is harmless, because equal messages have equal ids.
import { demandDuration, sleep } from './durations.ts'
import { ClientError, isPruned } from './errors.ts'
import { errorOfReply, exchange, isNotThere, type Reply } from './exchange.ts'

export interface HttpOptions {
  /** Base addresses without a slash at the end, such as `http://127.0.0.1:8080`. */
  readonly nodes: readonly string[]
  readonly fetch: typeof globalThis.fetch
  /** Timeout for one response, including its body. Must be positive. */
  readonly timeoutMs: number
  /** How long to retry a node that is full or rate limiting, or that was reachable before and is now down. */
  readonly busyTimeoutMs: number
  /** Resolves after `ms` milliseconds, or immediately when `signal` aborts. */
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<void>
  readonly now: () => number
}

export interface ClientOptions extends Partial<Omit<HttpOptions, 'nodes'>> {
  /** URLs of one or more nodes. Reads go to the first that responds. Messages go to one node until it fails, and keep
   *  their order across a failover. */
  readonly nodes: readonly string[]
  /** Number of nodes to send each message to at once (default: 1). With more, a node that drops messages causes no
   *  delay. */
  readonly fanout?: number
  /** Sends to the nodes round-robin to spread the load. Order is not preserved. */
  readonly isSpread?: boolean
  /** Whether proofs include validator set changes, so that they verify with only the genesis file. Defaults to true,
   *  except in `NamespaceSequencer`. Verifiers from release 0.1.0 need false once the validator set has changed. */
  readonly withSets?: boolean
}

/** Adds the defaults. @throws TypeError for no or an invalid address, RangeError for an invalid time. */
export function httpOptionsOf(options: ClientOptions): HttpOptions {
  const { nodes, fetch, timeoutMs = 30_000, busyTimeoutMs = 60_000 } = options
  // A list without addresses would be waited on for ever.
  if (!Array.isArray(nodes) || nodes.length === 0)
    throw new TypeError('nodes: expected a list of at least one address')
  if (demandDuration('timeoutMs', timeoutMs) === 0)
    throw new RangeError('timeoutMs: must not be 0; use Infinity for no limit')
  return {
    nodes: nodes.map(baseAddress),
    fetch: fetch ?? ((input, init) => globalThis.fetch(input, init)),
    timeoutMs,
    busyTimeoutMs: demandDuration('busyTimeoutMs', busyTimeoutMs),
    sleep: options.sleep ?? sleep,
    now: options.now ?? (() => performance.now()),
  }
}

export interface Request {
  readonly path: string
  /** Path of the same resource on nodes that do not know `path` yet. */
  readonly olderPath?: string
  /** Body of a POST. Without it the request is a GET. */
  readonly json?: string
  /** Index of the node to ask first. */
  readonly startAt?: number
  /** Also asks the other nodes after a 404, because they may know more. */
  readonly isElsewhereAsked?: boolean
  readonly timeoutMs?: number
}

/** Wait for a busy node that names no time. */
const retryAfterDefaultMs = 1_000
const retryAfterMaxMs = 30_000

/** Returns the reply of the first node that gives one: 2xx, or a node's own 404, which callers may expect.
 *  @throws ClientError */
export async function requestJson(options: HttpOptions, request: Request): Promise<Reply> {
  const { nodes } = options
  let notFound: Reply | undefined
  let pruned: ClientError | undefined
  let lastError: unknown
  for (let turn = 0; turn < nodes.length; turn++) {
    const node = nodes[((request.startAt ?? 0) + turn) % nodes.length]
    if (node === undefined) break
    try {
      const reply = await requestUntilNotBusy(options, node, request)
      if (reply.status !== 404 || request.isElsewhereAsked !== true) return reply
      notFound = reply
    } catch (error) {
      // Another node may be able to answer. A refusal is the same on all nodes, unless a block was pruned.
      if (!(error instanceof ClientError)) throw error
      if (isPruned(error)) {
        pruned = error
        continue
      }
      if (error.code === 'refused') throw error
      lastError = error
    }
  }
  // The block is there, perhaps on a node that did not answer.
  if (pruned !== undefined) throw lastError ?? pruned
  if (notFound !== undefined) return notFound
  throw lastError ?? new TypeError('a client needs the address of at least one node')
}

async function requestUntilNotBusy(options: HttpOptions, node: string, request: Request): Promise<Reply> {
  const { fetch } = options
  const { json, timeoutMs = options.timeoutMs } = request
  const deadline = options.now() + options.busyTimeoutMs
  let { path, olderPath } = request
  for (;;) {
    const reply = await exchange({ fetch, node, path, json, timeoutMs })
    const { status } = reply
    if ((status >= 200 && status < 300) || isNotThere(reply)) return reply
    if (status === 404 && olderPath !== undefined) {
      path = olderPath
      olderPath = undefined
      continue
    }
    const error = errorOfReply({ ...reply, path })
    const waitMs = retryAfterMs(reply.retryAfter)
    if (error.code !== 'busy' || options.now() + waitMs > deadline) throw error
    await options.sleep(waitMs)
  }
}

/** Reads seconds or an HTTP date. */
function retryAfterMs(header: string | null): number {
  if (header === null) return retryAfterDefaultMs
  const ms = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now()
  return Number.isFinite(ms) ? Math.min(Math.max(ms, 0), retryAfterMaxMs) : retryAfterDefaultMs
}

/** Programs pass lines of files and `URL` objects too. */
function baseAddress(node: string): string {
  const address = String(node).trim()
  const isAddress = /^https?:\/\//i.test(address) && URL.canParse(address)
  if (!isAddress) throw new TypeError(`${address}: expected an address such as http://127.0.0.1:8080`)
  return address.replace(/\/+$/, '')
}
