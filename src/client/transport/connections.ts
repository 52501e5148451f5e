// The connections to an origin (protocol CL3). `fetch` pools them out of sight. After a NAT or a load balancer has lost its
// state, every pooled connection is dead, and nothing but silence shows that. So a request that meets silence or a reset
// retires the whole pool.
//
// Only Node's `fetch` lets a caller choose connections, through a dispatcher of its library undici. Other platforms ignore
// that option, and check their connections themselves.

interface Dispatcher {
  readonly isMockActive?: boolean | undefined
  dispatch(request: { readonly origin?: unknown; readonly allowH2?: boolean }, handler: object): unknown
}

/** Older versions of undici never free a pool, so the names of pools are reused. */
const generationsMax = 256

/** Shared by all clients of a process, as the pools are. */
const currentOf = new Map<string, Connections>()

/** One pool of connections. */
export class Connections implements Dispatcher {
  readonly #origin: string
  readonly #generation: number
  readonly #isHttp2: boolean

  private constructor(origin: string, generation: number, isHttp2: boolean) {
    this.#origin = origin
    this.#generation = generation
    this.#isHttp2 = isHttp2
  }

  static to(origin: string): Connections {
    if (!currentOf.has(origin)) currentOf.set(origin, new Connections(origin, 0, false))
    return currentOf.get(origin) as Connections
  }

  /** The options of a request that uses this pool. The property is not enumerable, so that a user's `fetch` which copies
   *  the options keeps its own dispatcher. */
  attachTo(init: RequestInit): RequestInit {
    // Naming one of its classes makes Node load undici. A sandbox such as Jest's has Node's `fetch`, but no dispatcher.
    if (typeof Headers === 'undefined' || !(globalDispatcher(2) ?? globalDispatcher(1))) return init
    return Object.defineProperty(init, 'dispatcher', { value: this, writable: true, configurable: true })
  }

  /** Gives later requests a new pool, unless a concurrent request already has. */
  retire(isHttp2 = this.#isHttp2): void {
    if (currentOf.get(this.#origin) !== this) return
    const generation = (this.#generation + 1) % generationsMax
    currentOf.set(this.#origin, new Connections(this.#origin, generation, isHttp2))
  }

  get isMockActive(): boolean | undefined {
    return (globalDispatcher(2) ?? globalDispatcher(1))?.isMockActive
  }

  /** Passes a request on to the process's dispatcher, which has the user's proxy and certificates.
   *
   *  That dispatcher keeps a pool for each spelling of an origin, and `/7/..` is another spelling of `/`. HTTP/1.1 is
   *  preferred, because an abort closes its connection, and because a proxy that retires an HTTP/2 connection holds up
   *  new requests until its streams and long polls have ended. */
  dispatch(request: Parameters<Dispatcher['dispatch']>[0], handler: object): unknown {
    const dispatcher = globalDispatcher('onConnect' in handler ? 1 : 2) ?? (globalDispatcher(1) as Dispatcher)
    if (this.isMockActive || dispatcher.isMockActive) return dispatcher.dispatch(request, handler)
    const isRespelled = this.#generation > 0 && ignoresSpelling(dispatcher, this.#origin)
    const origin = isRespelled ? `${request.origin}/${this.#generation}/..` : request.origin
    return dispatcher.dispatch({ ...request, origin, allowH2: this.#isHttp2 }, handler)
  }
}

/** Whether the spelling of an origin only selects a pool. An interceptor may compare it, and a proxy that is not a tunnel
 *  receives it as part of the path. Such dispatchers keep their pools. */
function ignoresSpelling(dispatcher: Dispatcher, origin: string): boolean {
  const { name, prototype } = dispatcher.constructor
  if (dispatcher.dispatch !== prototype.dispatch) return false
  // Once undici 8 is imported, an older `fetch` gets an adapter for that version's dispatcher.
  const adapted = name === 'Dispatcher1Wrapper' ? globalDispatcher(2) : undefined
  if (adapted !== undefined && adapted !== dispatcher) return ignoresSpelling(adapted, origin)
  return name === 'Agent' || (name.endsWith('ProxyAgent') && origin.startsWith('https:'))
}

/** @param version of undici's interface for handlers. */
function globalDispatcher(version: 1 | 2): Dispatcher | undefined {
  return (globalThis as Record<symbol, Dispatcher>)[Symbol.for(`undici.globalDispatcher.${version}`)]
}

/** A copy of a request's options with further headers, and the same connections. */
export function withHeaders(
  init: RequestInit | undefined,
  more: Readonly<Record<string, string>>,
): RequestInit {
  const copy: RequestInit = Object.defineProperties({}, Object.getOwnPropertyDescriptors(init ?? {}))
  copy.headers = { ...(init?.headers as Record<string, string>), ...more }
  return copy
}
