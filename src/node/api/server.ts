// The HTTP server: wires up routes, limits and error handling, listens, and shuts down gracefully. It contains no
// message or block logic.
import type { IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type FastifyError, type FastifyInstance, fastify, LogController } from 'fastify'
import { Accounts } from '../../state/accounts/index.ts'
import { deniedOr, enforceRights, nameCallers } from './access.ts'
import { AllAddresses } from './all-addresses.ts'
import { BlockWaits } from './block-waits.ts'
import { identify } from './identity.ts'
import { rateLimited } from './body-charge.ts'
import { ReadBudget } from './budget/read-budget.ts'
import { budgetReplies, shareBudget } from './budget/requests.ts'
import { WriteBudget } from './budget/write-budget.ts'
import { WriteQueue } from './budget/write-queue.ts'
import { ClientAddresses, isLoopback } from './client-address.ts'
import { CompactRequest } from './compact-request.ts'
import type { ApiContext } from './context.ts'
import { answerExpectations } from './continuing.ts'
import { allowOrigins } from './cors.ts'
import { describeRoutes } from './description.ts'
import { ApiError, replyToBadConnection, replyWithError } from './errors.ts'
import { KnownPaths, pathOf, replyNotFound } from './not-found.ts'
import { type ApiOptions, defaultApiOptions, defaultRateLimit } from './options.ts'
import { HostGuard, isCrossOriginForm } from './page-guard.ts'
import type { ApiPorts } from './ports.ts'
import { RateLimiter } from './rate-limit.ts'
import { requestTarget } from './request-target.ts'
import { registerAccountRoute } from './routes/account.ts'
import { registerAttestationRoutes } from './routes/attestations.ts'
import { registerBlockRoutes } from './routes/blocks.ts'
import { liveText, registerLiveRoutes } from './routes/live.ts'
import { registerMessageRoutes } from './routes/messages.ts'
import { registerNamespaceRoutes } from './routes/namespaces.ts'
import { registerNodeRoutes } from './routes/node.ts'
import { registerOperatorRoutes } from './routes/operator.ts'
import { registerOriginalRoutes } from './routes/original.ts'
import { registerProofRoutes } from './routes/proofs.ts'
import {
  readinessProblem,
  registerDescription,
  registerMetrics,
  registerPage,
  registerProbes,
} from './routes/service.ts'
import { registerSignedRoutes } from './routes/signed.ts'
import { registerStream } from './routes/stream.ts'
import { registerUsageRoute } from './routes/usage.ts'
import { registerValidatorRoutes } from './routes/validators.ts'
import { StreamEvents } from './stream/events.ts'
import { LiveClients } from './stream/live.ts'
import { PendingReaders } from './stream/pending.ts'
import { StreamReaders } from './stream/readers.ts'
import { markStaleRoutes } from './staleness.ts'
import { StateLookups } from './state-lookups.ts'
import { Tickets } from './tickets.ts'
import { compileSchema } from './validator.ts'
import { FinalityWaiters, WaitingLine, Waits } from './waiting.ts'
import { refuseWildcards } from './wildcards.ts'
import { withholdChain } from './withholding.ts'

/** Interval at which connections are checked for header and request timeouts. */
const connectionsCheckMs = 5_000

/** Node's limit for the request line and headers, used as the router's limit on a parameter's length. No path can be
 *  longer, so the router never rejects a parameter, and invalid ones reach the routes' own validation. */
const maxHeaderBytes = 16 * 1024
/** Route label for requests that match no route. */
const unmatched = 'unmatched'
const monitoredPath = /^\/(health\/(live|ready)|metrics)(\?|$)/

/** An HTTP server; `listen` starts it. */
export class ApiServer {
  /** For tests (`inject`), and to add routes before `listen`. */
  readonly app: FastifyInstance
  readonly #context: ApiContext
  readonly #addresses: AllAddresses

  constructor(app: FastifyInstance, context: ApiContext) {
    this.app = app
    this.#context = context
    this.#addresses = new AllAddresses(app.server)
  }

  /** Resolves with the bound address once listening; rejects if the port is in use. Port 0 picks a free port. */
  async listen(at: {
    readonly host: string
    readonly port: number
  }): Promise<{ host: string; port: number }> {
    const [host, ...others] = await AllAddresses.of(at.host)
    // A client whose connection does not fit in the backlog tries again only after a second.
    const backlog = this.#context.options.maxConnections
    await this.app.listen({ ...at, host, backlog, listenTextResolver: (address) => `HTTP on ${address}` })
    const { address, port } = this.app.server.address() as AddressInfo
    for (const other of others) await this.#addresses.add(other, port)
    return { host: address, port }
  }

  /** Sets the connection limit for new connections. Open ones are not closed. */
  limitConnections(count: number): void {
    this.app.server.maxConnections = count
  }

  /** Graceful shutdown: stops accepting requests, answers waiting ones with the current state, lets responses finish
   *  within the grace period, then closes the remaining connections. */
  async close(): Promise<void> {
    const cut = setTimeout(() => this.app.server.closeAllConnections(), this.#context.options.closeGraceMs)
    try {
      await Promise.all([this.app.close(), this.#addresses.close()])
    } finally {
      clearTimeout(cut)
    }
  }

  /** Stream statistics: connected clients, clients disconnected for stalling, and total buffered bytes. */
  streamFigures(): { readonly readers: number; readonly dropped: number; readonly bufferedBytes: number } {
    const { count, droppedCount, bufferedBytes } = this.#context.readers
    return { readers: count, dropped: droppedCount, bufferedBytes }
  }
}

/** Creates a server for `ports`, without listening yet. */
export function createServer(ports: ApiPorts, overrides: Partial<ApiOptions> = {}): ApiServer {
  const { maxBodyBytes = 0 } = overrides
  // The largest allowed body must fit in the budget on its own.
  const maxBodyBytesInFlight = Math.max(defaultApiOptions.maxBodyBytesInFlight, maxBodyBytes)
  const given = { ...defaultApiOptions, maxBodyBytesInFlight, ...overrides }
  // Streams, long polls and waits for finality hold their connections open, so together they must leave some for other
  // requests. The waits may go a little further, so that readers cannot keep writers from learning of finality.
  const maxHeld = Math.ceil((given.maxConnections * 3) / 4)
  const maxHeldWithWaits = maxHeld + Math.floor(given.maxConnections / 16)
  const maxStreamReaders = Math.min(given.maxStreamReaders, maxHeld)
  const maxLiveClients = Math.min(given.maxLiveClients, Math.ceil(given.maxConnections / 8))
  const options = { ...given, maxStreamReaders, maxLiveClients }
  const { readBudget = new ReadBudget(), writeBudget = new WriteBudget(options.now) } = options
  const name = options.surface === 'internal' ? 'internal' : 'api'
  const newLimiter = () => (options.rateLimit === false ? undefined : new RateLimiter(options.rateLimit))
  const context: ApiContext = {
    ports,
    options,
    budget: writeBudget.addServer(name, options.maxBodyBytesInFlight),
    writes: new WriteQueue(writeBudget, name),
    waits: new Waits(() =>
      Math.min(options.maxWaiting, maxHeldWithWaits - context.readers.count - context.blockWaits.count),
    ),
    blockWaits: new BlockWaits(
      ports,
      () => maxHeld - context.readers.count - context.waits.count,
      options.rateLimit || defaultRateLimit,
    ),
    roomLine: new WaitingLine(),
    finality: new FinalityWaiters(ports, options.maxWaitedMessages),
    lookups: new StateLookups(ports),
    tickets: new Tickets(ports),
    readers: streamReaders(ports, options, readBudget),
    live: liveClients(ports, options),
    pending: new PendingReaders((listener) => ports.onPending(listener)),
    limiter: newLimiter(),
    followLimiter: newLimiter(),
  }
  const app = fastifyOf(options)
  shareBudget(app, readBudget)
  const paths = new KnownPaths()
  paths.watch(app)
  describeRoutes(app, options.version)
  allowOrigins(app, options.corsOrigins)
  const addresses = new ClientAddresses(options.trustProxy)
  nameClients(app, addresses, options)
  refuseForeignPages(app, addresses, options)
  const { accounts = new Accounts() } = options
  nameCallers(app, accounts)
  limitRate(app, context)
  // Runs early, because fastify rejects some bodies and methods (QUERY) in its own format, whether or not a route
  // matches.
  app.addHook('onRequest', (request, reply, done) => {
    if (!request.is404 && !paths.lacksMethod(request)) return done()
    // HAProxy's health check sends OPTIONS unless it is given a method, and takes any 2xx for health.
    const isProbe = request.method === 'OPTIONS' && pathOf(request.url) === '/health/ready'
    const problem = isProbe ? readinessProblem(ports) : undefined
    if (problem === undefined) replyNotFound(paths, request, reply)
    else done(problem)
  })
  withholdChain(app, ports)
  enforceRights(app)
  markStaleRoutes(app, ports)
  app.setErrorHandler<FastifyError>((error, request, reply) => {
    request.write?.turn.end()
    return replyWithError(deniedOr(error, request), request, reply)
  })
  app.setNotFoundHandler((request, reply) => replyNotFound(paths, request, reply))
  // Not in `onResponse`, which never runs for a client that has disconnected.
  app.addHook('onSend', (request, _reply, payload, done) => {
    request.bodyReader?.release()
    // A client that is slow to read the response would keep it in memory.
    request.body = undefined
    done(null, payload)
  })
  app.addHook('onResponse', (request, reply, done) => {
    dropRestOfBody(request.raw, options.requestTimeoutMs)
    const { method } = request
    const seconds = reply.elapsedTime / 1000
    options.onReply({
      method,
      route: request.routeOptions.url ?? unmatched,
      status: reply.statusCode,
      seconds,
    })
    done()
  })
  app.addHook('onReady', async () => {
    context.tickets.start()
    context.finality.start()
    context.readers.start()
  })
  app.addHook('preClose', async () => {
    context.waits.close()
    context.blockWaits.close()
    context.readers.stop()
    context.live.stop()
  })
  app.addHook('onClose', async () => {
    context.finality.stop()
    context.tickets.stop()
  })
  registerRoutes(app, context)
  return new ApiServer(app, context)
}

function liveClients(ports: ApiPorts, options: ApiOptions): LiveClients {
  return new LiveClients({
    view: () => liveText(ports),
    maxClients: options.maxLiveClients,
    heartbeatMs: options.streamHeartbeatMs,
    now: options.now,
  })
}

function streamReaders(ports: ApiPorts, options: ApiOptions, budget: ReadBudget): StreamReaders {
  const source = {
    events: new StreamEvents((height, pace) => ports.block(height, pace)),
    laneFrom: (height: number) => budget.laneFrom(height, ports.tipHeight()),
    tipHeight: () => ports.tipHeight(),
    nextHeightWith: (namespaces: readonly string[], from: number) => ports.nextHeightWith(namespaces, from),
    onFinalBlock: (listener: () => void) => ports.onFinalBlock(listener),
    now: options.now,
  }
  return new StreamReaders(source, {
    maxReaders: options.maxStreamReaders,
    readerBufferBytes: options.streamReaderBufferBytes,
    stallTimeoutMs: options.streamStallTimeoutMs,
    heartbeatMs: options.streamHeartbeatMs,
  })
}

function fastifyOf(options: ApiOptions): FastifyInstance {
  const { logger } = options
  const app = fastify({
    ...(logger === undefined ? {} : { loggerInstance: logger }),
    // Requests are not logged, so a child logger for each would only cost time.
    childLoggerFactory: (parent) => parent,
    logController: new LogController({ disableRequestLogging: true }),
    // Body readers enforce their own timeouts, since an NDJSON upload may outlast the request timeout.
    requestTimeout: 0,
    rewriteUrl: ({ url = '/' }) => requestTarget(url),
    keepAliveTimeout: options.keepAliveTimeoutMs,
    connectionTimeout: options.idleSocketTimeoutMs,
    bodyLimit: options.maxBodyBytes,
    // Keep responding normally during shutdown; fastify's own 503 is not in the OpenAPI document.
    return503OnClosing: false,
    routerOptions: { maxParamLength: maxHeaderBytes },
    http: {
      IncomingMessage: CompactRequest,
      headersTimeout: options.headersTimeoutMs,
      connectionsCheckingInterval: connectionsCheckMs,
      // Node would reject a missing Host header with an empty response.
      requireHostHeader: false,
    },
    clientErrorHandler: (error, socket) => {
      const status = replyToBadConnection(error, socket)
      if (status !== undefined) options.onReply({ method: 'none', route: unmatched, status, seconds: 0 })
    },
    frameworkErrors: (error, request, reply) => {
      replyWithError(error, request, reply)
      options.onReply({ method: request.method, route: unmatched, status: reply.statusCode, seconds: 0 })
    },
  })
  app.server.maxConnections = options.maxConnections
  // Closes idle connections to make room for clients that send requests.
  app.server.on('drop', () => app.server.closeIdleConnections())
  // Each scope declares the bodies that it reads. Elsewhere bodies are ignored.
  app.removeAllContentTypeParsers()
  app.decorateRequest('bodyReader', null)
  app.decorateRequest('write', null)
  app.decorateRequest('clientAddress', '')
  answerExpectations(app.server)
  app.setValidatorCompiler(({ schema }: { schema: object }) => compileSchema(schema))
  app.setSerializerCompiler(() => (value) => JSON.stringify(value))
  return app
}

/** Resolves each request's client address, ahead of rate limiting. */
function nameClients(app: FastifyInstance, addresses: ClientAddresses, { onAdvice }: ApiOptions): void {
  let isAdvised = false
  app.addHook('onRequest', (request, _reply, done) => {
    const { headers, httpVersion, socket } = request.raw
    const origin = { peer: socket.remoteAddress ?? '', headers, httpVersion }
    request.clientAddress = addresses.of(origin)
    const advice = isAdvised ? undefined : addresses.adviceOn(origin)
    if (advice !== undefined) {
      isAdvised = true
      onAdvice(advice)
    }
    const isNamed = headers.host !== undefined || httpVersion !== '1.1'
    done(isNamed ? undefined : new ApiError('bad-request', 'The "Host" header is missing.'))
  })
}

/** Probes and Prometheus may know the node by any name, and their routes show no message. */
function refuseForeignPages(
  app: FastifyInstance,
  addresses: ClientAddresses,
  { checkHost, corsOrigins }: ApiOptions,
): void {
  const guard = new HostGuard(checkHost, addresses, app.server)
  app.addHook('onRequest', ({ raw, method, headers, url }, _reply, done) => {
    const refusal = guard.refusalOf(raw)
    if (refusal !== undefined && !monitoredPath.test(url)) return done(new ApiError('forbidden', refusal))
    if (method !== 'POST' || !isCrossOriginForm(headers, corsOrigins)) return done()
    done(
      new ApiError('forbidden', 'A page of this origin may not call this node; see its corsOrigins option.'),
    )
  })
}

/** Drains a refused body, up to a timeout, so that the client can read the error. */
function dropRestOfBody(request: IncomingMessage, timeoutMs: number): void {
  if (request.complete) return
  request.resume()
  const cut = setTimeout(() => request.destroy(), timeoutMs).unref()
  request.once('close', () => clearTimeout(cut))
}

function limitRate(app: FastifyInstance, { limiter, followLimiter, options }: ApiContext): void {
  if (limiter === undefined || followLimiter === undefined) return
  app.addHook('onRequest', (request, _reply, done) => {
    const address = request.clientAddress
    if (isLoopback(address)) return done()
    const own = request.routeOptions.config.isFollowed ? followLimiter : limiter
    const retryAfterSeconds = own.take(address, options.now())
    if (retryAfterSeconds === 0) return done()
    done(rateLimited(retryAfterSeconds))
  })
}

/** Each group has its own scope, because groups read bodies in different ways. */
function registerRoutes(app: FastifyInstance, context: ApiContext): void {
  const { surface } = context.options
  const add = (register: (scope: FastifyInstance, context: ApiContext) => void): void => {
    app.register(async (scope) => register(scope, context))
  }
  add((scope) => {
    budgetReplies(scope, 'identity')
    registerOriginalRoutes(scope, context)
  })
  if (surface !== 'public') add(registerSignedRoutes)
  add(registerProbes)
  add(registerDescription)
  if (surface === 'internal') return
  add(registerMetrics)
  add(registerPage)
  add(registerOperatorRoutes)
  add((scope) => {
    budgetReplies(scope, 'gzip')
    identify(scope, context.ports.status())
    refuseWildcards(scope, context.ports)
    registerMessageRoutes(scope, context)
    registerNamespaceRoutes(scope, context)
    registerUsageRoute(scope, context)
    registerAccountRoute(scope)
    registerBlockRoutes(scope, context)
    registerProofRoutes(scope, context)
    registerAttestationRoutes(scope, context)
    registerNodeRoutes(scope, context)
    registerValidatorRoutes(scope, context)
    registerStream(scope, context)
    registerLiveRoutes(scope, context)
  })
}
