// One HTTP request and its response, as bytes. Every request of a client passes through here: it is bounded by the call's
// signal and the node's silence, its response must be of the client's chain, and what it shows of the node is recorded.
import { Connections } from './connections.ts'
import type { Endpoint } from './endpoints.ts'
import { ClientError, cancelled, DeadConnection } from './errors.ts'
import type { OneNode } from './options.ts'
import { onAbort, unlessAborted } from './signals.ts'
import { Silence, type SilenceLimit } from './silence.ts'
import { isHttp2Only, isReset, unreachable } from './unreachable.ts'

export const chainHeader = 'diseq-genesis-hash'
export const nodeIdHeader = 'diseq-node'

/** Names the node that has responded, until it restarts. */
export function nodeIdOf(headers: Headers): string | undefined {
  const [node, instance] = [headers.get(nodeIdHeader), headers.get('diseq-instance')]
  return node === null || instance === null ? (node ?? undefined) : `${node}/${instance}`
}

/** A node that has left requests unanswered for this long may be frozen. */
export const suspicionMs = 600

interface RequestLimits extends SilenceLimit {
  /** Whether the node may hold its response until it has something to send. */
  readonly isHeld: boolean
}

export class RoundTrip {
  readonly #context: OneNode
  readonly #endpoint: Endpoint
  readonly #controller = new AbortController()
  readonly #silence: Silence
  readonly #isHeld: boolean
  readonly #removeListener: () => void
  /** The endpoint's state at the start. */
  readonly #before: Pick<Endpoint, 'heardAtMs' | 'isConnected'>
  #connections: Connections
  #isSilent = false

  /** Call `close` afterwards. */
  constructor(context: OneNode, limits: RequestLimits) {
    const endpoint = context.endpoints.of(context.node)
    this.#context = context
    this.#endpoint = endpoint
    this.#isHeld = limits.isHeld
    this.#before = { heardAtMs: endpoint.heardAtMs, isConnected: endpoint.isConnected }
    this.#connections = Connections.to(endpoint.origin)
    if (!limits.isHeld && !context.signal?.aborted) endpoint.askedAtMs ??= performance.now()
    this.#silence = new Silence(limits, () => {
      this.#isSilent = true
      this.#controller.abort()
    })
    this.#removeListener = onAbort(context.signal, () => this.#controller.abort(context.signal?.reason))
  }

  /** Aborts at the call's signal, and after too long a silence. */
  get signal(): AbortSignal {
    return this.#controller.signal
  }

  /** Resolves at the response's headers. @throws ClientError */
  async start(path: string, init: RequestInit): Promise<Response> {
    const { node, endpoints } = this.#context
    if (this.#context.signal?.aborted) throw cancelled(node, this.#context.signal)
    const response = await this.#fetch(node + path, init).catch((cause: unknown) => {
      throw this.#errorOf(cause)
    })
    this.#silence.heard(0)
    const genesisHash = response.headers.get(chainHeader) ?? undefined
    const nodeId = nodeIdOf(response.headers)
    // A proxy's own errors name no node.
    if (genesisHash !== undefined || response.status === 410) endpoints.balancers.heard(node, nodeId)
    try {
      endpoints.responded(node, response.status, genesisHash)
    } catch (error) {
      response.body?.cancel().catch(() => undefined)
      throw error
    }
    const finalHeight = Number(response.headers.get('diseq-final-height') ?? undefined)
    if (response.status === 404)
      this.#endpoint.awaitedHeight = Number.isSafeInteger(finalHeight) ? finalHeight : 0
    else if (Number.isSafeInteger(finalHeight)) this.#endpoint.finalHeight = finalHeight
    if (response.status === 404) this.#endpoint.wasNotReady = response.headers.has('diseq-not-ready')
    return response
  }

  /** Yields the body's chunks, and cancels it if the caller stops early. Not all browsers support async iteration of
   *  streams. @throws ClientError */
  async *chunksOf({ body, ok }: Response): AsyncGenerator<Uint8Array> {
    if (body === null) return
    const { signal } = this.#controller
    const reader = body.getReader()
    const cancel = () => void reader.cancel().catch(() => undefined)
    // A user's `fetch` may ignore the signal.
    onAbort(signal, cancel)
    try {
      for (let part = await reader.read(); !part.done; part = await reader.read()) {
        this.#silence.heard(part.value.length)
        if (ok) this.#endpoint.heard()
        if (ok) this.#context.onBytes?.(part.value.length)
        yield part.value
      }
      signal.throwIfAborted()
    } catch (cause) {
      throw this.#errorOf(cause)
    } finally {
      cancel()
    }
  }

  close(): void {
    this.#silence.end()
    this.#removeListener()
  }

  async #fetch(url: string, init: RequestInit, mayFallBack = true): Promise<Response> {
    const { fetch } = this.#context
    const { signal } = this.#controller
    try {
      return await unlessAborted(fetch(url, this.#connections.attachTo({ ...init, signal })), signal)
    } catch (error) {
      if (!mayFallBack || !isHttp2Only(error)) throw error
      this.#connections.retire(true)
      this.#connections = Connections.to(this.#endpoint.origin)
      return this.#fetch(url, init, false)
    }
  }

  /** Converts the cause of a failed request to a ClientError, and records the failure in the endpoint. */
  #errorOf(cause: unknown): ClientError {
    const { node, signal } = this.#context
    if (cause instanceof ClientError && cause !== signal?.reason) return cause
    if (signal?.aborted && !this.#isSilent) {
      this.#noteAbandoned()
      return cancelled(node, signal)
    }
    const isTimeout = this.#isSilent || (cause as Error | undefined)?.name === 'TimeoutError'
    const error = isTimeout
      ? new ClientError('timeout', `${node} ${this.#silence.reason}`, { node, cause })
      : unreachable(node, cause)
    this.#endpoint.isConnected = false
    this.#endpoint.isOnChain = false
    if (!isTimeout && !isReset(error)) return error
    this.#connections.retire()
    return this.#before.isConnected ? new DeadConnection(error.code, error.message, error) : error
  }

  /** Handles a request that was cancelled while its node was silent: retires the connections, and marks the node as
   *  stalled after `suspicionMs`. Otherwise a program whose calls all end before a timeout would never get past a dead
   *  connection or a frozen node. */
  #noteAbandoned(): void {
    const { heardAtMs, askedAtMs = Infinity } = this.#endpoint
    if (this.#isHeld || heardAtMs !== this.#before.heardAtMs) return
    this.#connections.retire()
    if (performance.now() - askedAtMs >= suspicionMs) this.#context.endpoints.stalled(this.#context.node)
  }
}
