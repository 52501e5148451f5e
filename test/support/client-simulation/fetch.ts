// One program's `fetch`, with the connection pools and redirects of Node's. Over HTTP/1.1 a request has a connection to
// itself, which an abort closes. Over HTTP/2 all requests of a dispatcher share one, which an abort keeps.
import type { Random } from '../../../src/simulation/world/random.ts'
import type { Address } from './address.ts'
import { type Caller, ClientConnection } from './connection.ts'
import type { HttpRequest } from './exchange.ts'
import type { Context } from './history.ts'

/** Undici closes an HTTP/1.1 connection that is idle for this long. */
const idleMaxMs = 4_000
const redirectsMax = 20

interface FetchOptions {
  readonly name: string
  readonly isHttp2: boolean
  readonly addresses: ReadonlyMap<string, Address>
  readonly random: Random
  readonly context: Context
}

export class SimulatedFetch {
  requestCount = 0
  /** The origins that have responded, or refused a connection. */
  readonly heard = new Set<string>()
  readonly #options: FetchOptions
  readonly #open = new Set<{ readonly text: string }>()
  /** By dispatcher and origin. */
  readonly #pools = new Map<unknown, Map<string, ClientConnection[]>>()
  #connectionCount = 0

  constructor(options: FetchOptions) {
    this.#options = options
  }

  /** Describes the requests whose responses have neither ended nor been cancelled. */
  get openRequests(): string[] {
    return [...this.#open].map(({ text }) => text)
  }

  readonly fetch: typeof globalThis.fetch = async (input, init = {}) => {
    let url = new URL(String(input))
    let { method = 'GET', body } = init
    const headers = Object.fromEntries(new Headers(init.headers))
    for (let redirects = 0; redirects <= redirectsMax; redirects++) {
      const path = url.pathname + url.search
      const request = { method, path, headers: { ...headers }, body: body?.toString() }
      // The client knows only the address that it has asked, not where that redirects to.
      const response = await this.#exchange(url.origin, request, init).finally(() => {
        if (redirects === 0 && !init.signal?.aborted) this.heard.add(url.origin)
      })
      const location = response.headers.get('location')
      if (location === null || init.redirect === 'manual')
        return Object.defineProperties(response, {
          url: { value: url.href },
          redirected: { value: redirects > 0 },
        })
      await response.arrayBuffer()
      if (init.redirect === 'error') break
      const next = new URL(location, url)
      if (next.origin !== url.origin) delete headers.authorization
      if (response.status < 307) [method, body] = ['GET', undefined]
      url = next
    }
    throw new TypeError('fetch failed', { cause: new Error('unexpected redirect') })
  }

  #exchange(origin: string, request: HttpRequest, { signal, dispatcher }: RequestInit): Promise<Response> {
    signal?.throwIfAborted()
    const { name, isHttp2, context } = this.#options
    const connection = this.#connectionTo(origin, dispatcher)
    const open = { text: `#${++this.requestCount} ${request.method} ${origin}${request.path}` }
    const trace = (text: string) => context.trace(name, `  ${open.text.split(' ')[0]} ${text}`)
    context.trace(name, `  ${open.text} on connection ${connection.number}${detailsOf(request)}`)
    this.#open.add(open)
    const { promise, resolve, reject } = Promise.withResolvers<Response>()
    let body: ReadableStreamDefaultController<Uint8Array> | undefined
    const close = () => {
      signal?.removeEventListener('abort', abort)
      return this.#open.delete(open)
    }
    const cancel = () => {
      if (!close()) return
      trace('is cancelled')
      connection.cancel(caller)
      if (!isHttp2) connection.close()
    }
    const fail = (error: unknown) => (body === undefined ? reject(error) : body.error(error))
    const abort = () => {
      cancel()
      fail(signal?.reason)
    }
    const caller: Caller = {
      head: (status, headers) => {
        trace(`${status} from ${headers['diseq-node'] ?? 'a proxy'}`)
        const start = (controller: typeof body) => {
          body = controller
        }
        const stream = status === 204 || status === 304 ? null : new ReadableStream({ start, cancel })
        resolve(new Response(stream, { status, headers }))
      },
      data: (bytes) => body?.enqueue(bytes),
      end: () => close() && body?.close(),
      fail: (code) => {
        close()
        trace(code)
        const cause = Object.assign(new Error(code), { code })
        fail(new TypeError(body === undefined ? 'fetch failed' : 'terminated', { cause }))
      },
    }
    signal?.addEventListener('abort', abort)
    connection.send(request, caller)
    return promise
  }

  #connectionTo(origin: string, dispatcher: unknown): ClientConnection {
    const { isHttp2, addresses, random, context } = this.#options
    const address = addresses.get(origin)
    if (address === undefined) throw new RangeError(`the simulation has no address ${origin}`)
    const pools = this.#pools.get(dispatcher) ?? new Map<string, ClientConnection[]>()
    this.#pools.set(dispatcher, pools)
    for (const each of isHttp2 ? [] : (pools.get(origin) ?? []))
      if (each.isIdle && context.clock.nowMs - each.usedAtMs > idleMaxMs) each.close()
    const pool = (pools.get(origin) ?? []).filter(({ state }) => state !== 'closed')
    pools.set(origin, pool)
    const reused = pool.find(({ isIdle }) => isHttp2 || isIdle)
    if (reused !== undefined) return reused
    const link = { number: ++this.#connectionCount, latencyMs: random.within(0.5, 8) }
    const connection = new ClientConnection(address, context.clock, link)
    pool.push(connection)
    return connection
  }
}

/** For the trace: the node that a request names, and the texts of its messages. */
function detailsOf({ headers, body = '' }: HttpRequest): string {
  const texts = [...body.matchAll(/"data":"(.*?)"/g)].map(([, data = '']) => ` ${atob(data)}`)
  // The instance is random, and a seed must repeat its trace.
  const node = headers['diseq-node']?.split('/')[0]
  return `${node === undefined ? '' : ` for ${node}`}${texts.join('')}`
}
