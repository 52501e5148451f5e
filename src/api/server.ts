// The HTTP server: combines routes, limits and error replies, listens, and closes without cutting off replies. It
// decides nothing about messages or blocks.
import type { IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type FastifyInstance, fastify, LogController } from 'fastify'
import { AllAddresses } from './all-addresses.ts'
import { BodyBudget } from './body.ts'
import { rateLimited } from './body-charge.ts'
import { linesType } from './body-type.ts'
import { ClientAddresses, isLoopback } from './client-address.ts'
import { compressReplies } from './compression.ts'
import type { ApiContext } from './context.ts'
import { answerExpectations } from './continuing.ts'
import { allowOrigins } from './cors.ts'
import { RequestCounters, type RequestCounts } from './counters.ts'
import { describeRoutes } from './description.ts'
import { ApiError, replyToBadConnection, replyWithError } from './errors.ts'
import { KnownPaths, replyNotFound } from './not-found.ts'
import { type ApiOptions, defaultApiOptions, type ReplyTime } from './options.ts'
import type { ApiPorts } from './ports.ts'
import { RateLimiter } from './rate-limit.ts'
import { requestTarget } from './request-target.ts'
import { registerAttestationRoutes } from './routes/attestations.ts'
import { registerBlockRoutes } from './routes/blocks.ts'
import { liveText, registerLiveRoutes } from './routes/live.ts'
import { registerMessageRoutes } from './routes/messages.ts'
import { registerNamespaceRoutes } from './routes/namespaces.ts'
import { registerNodeRoutes } from './routes/node.ts'
import { registerOperatorRoutes } from './routes/operator.ts'
import { registerOriginalRoutes } from './routes/original.ts'
import { registerProofRoutes } from './routes/proofs.ts'
import { registerDescription, registerMetrics, registerPage, registerProbes } from './routes/service.ts'
import { registerSignedRoutes } from './routes/signed.ts'
import { registerStream } from './routes/stream.ts'
import { registerValidatorRoutes } from './routes/validators.ts'
import { StreamEvents } from './stream/events.ts'
import { LiveClients } from './stream/live.ts'
import { PendingReaders } from './stream/pending.ts'
import { StreamReaders } from './stream/readers.ts'
import { compileSchema } from './validator.ts'
import { FinalityWaiters, WaitingLine, Waits } from './waiting.ts'

/** Interval at which connections are checked for time-outs of headers and requests. */
const connectionsCheckMs = 5_000

/** Node's limit for the request line and headers. No path is longer, so routes themselves refuse wrong parameters. */
const maxHeaderBytes = 16 * 1024
/** Name for requests without a route, in counts. */
const unmatched = 'unmatched'

/** An HTTP server; `listen` starts it. */
export class ApiServer {
  /** For tests (`inject`), and to add routes before `listen`. */
  readonly app: FastifyInstance
  readonly #context: ApiContext
  readonly #counters: RequestCounters
  readonly #addresses: AllAddresses

  constructor(app: FastifyInstance, context: ApiContext, counters: RequestCounters) {
    this.app = app
    this.#context = context
    this.#counters = counters
    this.#addresses = new AllAddresses(app.server)
  }

  /** Port 0 takes a free one. Resolves with the address when requests are accepted; rejects if the port is in use. */
  async listen(at: {
    readonly host: string
    readonly port: number
  }): Promise<{ host: string; port: number }> {
    const [host, ...others] = await AllAddresses.of(at.host)
    await this.app.listen({ ...at, host, listenTextResolver: (address) => `HTTP on ${address}` })
    const { address, port } = this.app.server.address() as AddressInfo
    for (const other of others) await this.#addresses.add(other, port)
    return { host: address, port }
  }

  /** Connections beyond this number are refused from now on. Those that are open stay. */
  limitConnections(count: number): void {
    this.app.server.maxConnections = count
  }

  /** Accepts no more requests, ends waits with the present state, lets replies finish within the grace period, and cuts
   *  off the rest. */
  async close(): Promise<void> {
    const cut = setTimeout(() => this.app.server.closeAllConnections(), this.#context.options.closeGraceMs)
    try {
      await Promise.all([this.app.close(), this.#addresses.close()])
    } finally {
      clearTimeout(cut)
    }
  }

  requestCounts(): RequestCounts {
    return this.#counters.counts()
  }

  /** Clients of the stream: their number, the number disconnected for reading nothing, and the unsent bytes of all. */
  streamFigures(): { readonly readers: number; readonly letGo: number; readonly bufferedBytes: number } {
    const { count, letGoCount, bufferedBytes } = this.#context.readers
    return { readers: count, letGo: letGoCount, bufferedBytes }
  }
}

/** Makes a server for `ports` that does not listen yet. */
export function createServer(ports: ApiPorts, overrides: Partial<ApiOptions> = {}): ApiServer {
  const { maxBodyBytes = 0 } = overrides
  // The largest body that the operator allows always finds room when it is alone.
  const maxBodyBytesInFlight = Math.max(defaultApiOptions.maxBodyBytesInFlight, maxBodyBytes)
  const given = { ...defaultApiOptions, maxBodyBytesInFlight, ...overrides }
  // Streams hold their connections, so some connections always stay free for other requests.
  const maxStreamReaders = Math.min(given.maxStreamReaders, Math.ceil((given.maxConnections * 3) / 4))
  const maxLiveClients = Math.min(given.maxLiveClients, Math.ceil(given.maxConnections / 8))
  const options = { ...given, maxStreamReaders, maxLiveClients }
  const context: ApiContext = {
    ports,
    options,
    budget: new BodyBudget(options.maxBodyBytesInFlight),
    waits: new Waits(options.maxWaiting),
    roomLine: new WaitingLine(),
    finality: new FinalityWaiters(ports, options.maxWaitedMessages),
    readers: streamReaders(ports, options),
    live: liveClients(ports, options),
    pending: new PendingReaders((listener) => ports.onPending(listener)),
    limiter: options.rateLimit === false ? undefined : new RateLimiter(options.rateLimit),
  }
  const counters = new RequestCounters()
  const count = (reply: ReplyTime): void => {
    const { method, route, status, seconds } = reply
    counters.count(method, route === unmatched ? undefined : route, status)
    options.onReply({ method, route, status, seconds })
  }
  const app = fastifyOf(options, count)
  const paths = new KnownPaths()
  paths.watch(app)
  describeRoutes(app, options.version)
  allowOrigins(app, options.corsOrigins)
  nameClients(app, options)
  limitRate(app, context)
  // Runs before fastify reads on, because it refuses some bodies and methods (QUERY) in its own way, with or without a
  // route.
  app.addHook('onRequest', (request, reply, done) => {
    if (request.is404 || paths.lacksMethod(request)) replyNotFound(paths, request, reply)
    else done()
  })
  app.setErrorHandler(replyWithError)
  app.setNotFoundHandler((request, reply) => replyNotFound(paths, request, reply))
  app.addHook('onResponse', (request, reply, done) => {
    request.bodyReader?.release()
    dropRestOfBody(request.raw, options.requestTimeoutMs)
    const { method } = request
    const seconds = reply.elapsedTime / 1000
    count({ method, route: request.routeOptions.url ?? unmatched, status: reply.statusCode, seconds })
    done()
  })
  app.addHook('onReady', async () => {
    context.finality.start()
    context.readers.start()
  })
  app.addHook('preClose', async () => {
    context.waits.close()
    context.readers.stop()
    context.live.stop()
  })
  app.addHook('onClose', async () => context.finality.stop())
  registerRoutes(app, context)
  return new ApiServer(app, context, counters)
}

function liveClients(ports: ApiPorts, options: ApiOptions): LiveClients {
  return new LiveClients({
    view: () => liveText(ports),
    maxClients: options.maxLiveClients,
    heartbeatMs: options.streamHeartbeatMs,
    now: options.now,
  })
}

function streamReaders(ports: ApiPorts, options: ApiOptions): StreamReaders {
  const source = {
    events: new StreamEvents((height) => ports.block(height)),
    tipHeight: () => ports.tipHeight(),
    nextHeightWith: (namespaces: readonly string[], from: number) => ports.nextHeightWith(namespaces, from),
    onFinalBlock: (listener: () => void) => ports.onFinalBlock(listener),
    now: options.now,
  }
  return new StreamReaders(source, {
    maxReaders: options.maxStreamReaders,
    readerBufferBytes: options.streamReaderBufferBytes,
    maxBufferedBytes: options.maxStreamBufferedBytes,
    stallTimeoutMs: options.streamStallTimeoutMs,
    heartbeatMs: options.streamHeartbeatMs,
  })
}

/** @param count called with replies that our hooks do not see, because the sent bytes made no request. */
function fastifyOf(options: ApiOptions, count: (reply: ReplyTime) => void): FastifyInstance {
  const { logger } = options
  const app = fastify({
    ...(logger === undefined ? {} : { loggerInstance: logger }),
    logController: new LogController({ disableRequestLogging: true }),
    // Readers of bodies have their own times: a stream of lines may go on for longer than any one request.
    requestTimeout: 0,
    rewriteUrl: ({ url = '/' }) => requestTarget(url),
    keepAliveTimeout: options.keepAliveTimeoutMs,
    connectionTimeout: options.idleSocketTimeoutMs,
    bodyLimit: options.maxBodyBytes,
    // A closing server answers as before: the API's description does not have fastify's own 503.
    return503OnClosing: false,
    routerOptions: { maxParamLength: maxHeaderBytes },
    http: {
      headersTimeout: options.headersTimeoutMs,
      connectionsCheckingInterval: connectionsCheckMs,
      // Node would refuse a request without it by an empty answer.
      requireHostHeader: false,
    },
    clientErrorHandler: (error, socket) => {
      const status = replyToBadConnection(error, socket)
      if (status !== undefined) count({ method: 'none', route: unmatched, status, seconds: 0 })
    },
    frameworkErrors: (error, request, reply) => {
      replyWithError(error, request, reply)
      count({ method: request.method, route: unmatched, status: reply.statusCode, seconds: 0 })
    },
  })
  app.server.maxConnections = options.maxConnections
  // Closes idle connections to make room for clients that send requests.
  app.server.on('drop', () => app.server.closeIdleConnections())
  // Each scope declares the bodies that it reads. Elsewhere bodies are ignored.
  app.removeAllContentTypeParsers()
  app.decorateRequest('bodyReader', null)
  app.decorateRequest('clientAddress', '')
  answerExpectations(app.server)
  // The lines of a stream are checked one by one as they arrive.
  app.setValidatorCompiler(({ schema, contentType }: { schema: object; contentType?: string }) =>
    contentType === linesType ? () => true : compileSchema(schema),
  )
  app.setSerializerCompiler(() => (value) => JSON.stringify(value))
  return app
}

/** Finds out whose each request is, before anything counts it. */
function nameClients(app: FastifyInstance, { trustProxy, onAdvice }: ApiOptions): void {
  const addresses = new ClientAddresses(trustProxy)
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

/** A body that was refused is thrown away as it comes, so that its client gets to read why; not for ever. */
function dropRestOfBody(request: IncomingMessage, timeoutMs: number): void {
  if (request.complete) return
  request.resume()
  const cut = setTimeout(() => request.destroy(), timeoutMs).unref()
  request.once('close', () => clearTimeout(cut))
}

function limitRate(app: FastifyInstance, { limiter, options }: ApiContext): void {
  if (limiter === undefined) return
  app.addHook('onRequest', (request, _reply, done) => {
    const address = request.clientAddress
    if (isLoopback(address)) return done()
    const retryAfterSeconds = limiter.take(address, options.now())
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
  add(registerOriginalRoutes)
  if (surface !== 'public') add(registerSignedRoutes)
  add(registerProbes)
  add(registerDescription)
  if (surface === 'internal') return
  add(registerMetrics)
  add(registerPage)
  add(registerOperatorRoutes)
  add((scope) => {
    compressReplies(scope)
    const { genesisHash } = context.ports.status()
    scope.addHook('onRequest', (_request, reply, done) => {
      // Names the chain of the reply, because another network may have taken this address since a client's last
      // request.
      reply.header('cache-control', 'no-store').header('diseq-genesis-hash', genesisHash)
      done()
    })
    registerMessageRoutes(scope, context)
    registerNamespaceRoutes(scope, context)
    registerBlockRoutes(scope, context)
    registerProofRoutes(scope, context)
    registerAttestationRoutes(scope, context)
    registerNodeRoutes(scope, context)
    registerValidatorRoutes(scope, context)
    registerStream(scope, context)
    registerLiveRoutes(scope, context)
  })
}
