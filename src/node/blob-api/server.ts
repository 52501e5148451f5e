// The blob API server: JSON-RPC over HTTP POST and WebSocket on any path, as Celestia clients expect. It has no
// request rate limit. On a node with accounts, a client needs some right to connect; methods.ts checks the rest.
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type WebSocket, WebSocketServer } from 'ws'
import { Accounts, type Caller, tokenPrefix } from '../../state/accounts/index.ts'
import { clientOf } from '../api/budget/client.ts'
import { type Connection, ReadBudget } from '../api/budget/read-budget.ts'
import { WriteBudget } from '../api/budget/write-budget.ts'
import { ClientAddresses } from '../api/client-address.ts'
import { CompactRequest, takeBuffer } from '../api/compact-request.ts'
import { keepAliveTimeoutMs } from '../api/idle-time.ts'
import { type HostCheck, HostGuard } from '../api/page-guard.ts'
import { closeWhenDenied } from '../api/waiting.ts'
import { ByteCollector } from '../../util/byte-collector.ts'
import type { Reads } from './call-budget.ts'
import type { CallHandler } from './calls.ts'
import { noSampling, overSizeLimit, RpcError, rpcCodes, tooManyRequests } from './errors.ts'
import { LargeRequest } from './large-request.ts'
import { RequestBudget, smallBodyBytes } from './request-budget.ts'
import { errorText, noId, type OnFailure, respondToAll } from './rpc.ts'
import { ClientSocket } from './socket.ts'
import { Turns } from './turns.ts'
import { UnfinishedMessages } from './unfinished-messages.ts'

// Not imported, for the reason in node/api/errors.ts.
const { createServer, STATUS_CODES } = process.getBuiltinModule('node:http')

/** Fits the largest blob, 8 MiB, encoded as base64. */
export const blobRequestBytes = 12_000_000

export interface BlobServerOptions {
  /** Maximum request size. */
  readonly maxBodyBytes: number
  readonly maxConnections: number
  /** Factor for the memory budgets, at least 1/8. Default: 1. */
  readonly budgetShare?: number
  /** Allowed CORS origins; `*` for all. Others are refused, since any web page could otherwise reach a node on its
   *  visitor's machine. */
  readonly corsOrigins: readonly string[]
  /** As in the HTTP API. Defaults: `auto`, and no proxy. */
  readonly checkHost?: HostCheck
  readonly trustedProxies?: readonly string[]
  readonly onFailure: OnFailure
  /** A POST that names another chain in its diseq-genesis-hash header is refused (protocol CL1). */
  readonly genesisHash?: string
  readonly accounts?: Accounts | undefined
  /** Shared by all servers of a node. Absent: the server has its own. */
  readonly readBudget?: ReadBudget
  readonly writeBudget?: WriteBudget
}

interface Client {
  readonly address: string
  readonly caller: Caller
  readonly authorization: string | undefined
}

const maxCallsPerConnection = 100
/** HTTP requests that may wait behind another on their connection. */
const maxPipelined = 10
const stallTimeoutMs = 30_000
/** An HTTP client that reads nothing of its response for this long is disconnected. */
const unreadTimeoutMs = 120_000
const pingIntervalMs = 30_000
/** Maximum WebSocket frame size, as a multiple of the request limit, so that oversized requests get an error
 *  response. */
const frameFactor = 4
const requestTimeoutMs = 60_000
const closeGraceMs = 2_000
/** Memory budget for requests, and another for unfinished WebSocket messages, each as a multiple of the largest one. */
const maxBodiesInFlight = 8

const greeting = `This is the blob API of a DISEQ node. Point a rollup that expects a Celestia node at this address: it accepts JSON-RPC (blob.* and header.*) over POST or WebSocket.\n${noSampling}.\n`

export class BlobServer {
  readonly #options: BlobServerOptions
  readonly #methods: CallHandler
  readonly #accounts: Accounts
  readonly #budget: ReadBudget
  readonly #server: Server
  readonly #hosts: HostGuard
  readonly #sockets: WebSocketServer
  readonly #closing = new AbortController()
  readonly #requests: RequestBudget
  readonly #pipelinedCounts = new WeakMap<object, number>()
  #pings: NodeJS.Timeout | undefined

  constructor(methods: CallHandler, options: BlobServerOptions) {
    this.#options = options
    this.#methods = methods
    this.#accounts = options.accounts ?? new Accounts()
    this.#budget = options.readBudget ?? new ReadBudget()
    const bodiesInFlight = maxBodiesInFlight * (options.budgetShare ?? 1)
    const { writeBudget = new WriteBudget() } = options
    this.#requests = new RequestBudget(writeBudget, bodiesInFlight * options.maxBodyBytes)
    this.#server = createServer(
      {
        IncomingMessage: CompactRequest,
        requestTimeout: requestTimeoutMs,
        keepAliveTimeout: keepAliveTimeoutMs,
        // Java's client offers HTTP/2 with an ordinary call. A server may ignore the offer (RFC 9110, section 7.8).
        shouldUpgradeCallback: ({ headers }) => headers.upgrade?.toLowerCase() === 'websocket',
      },
      (request, response) => this.#answerInTurn(request, response),
    )
    const { checkHost = 'auto', trustedProxies = [] } = options
    this.#hosts = new HostGuard(checkHost, new ClientAddresses(trustedProxies), this.#server)
    this.#server.maxConnections = options.maxConnections
    // Close idle connections to make room for active clients.
    this.#server.on('drop', () => this.#server.closeIdleConnections())
    const maxPayload = frameFactor * options.maxBodyBytes
    this.#sockets = new WebSocketServer({ noServer: true, maxPayload })
    const unfinished = new UnfinishedMessages({
      maxBytes: bodiesInFlight * maxPayload,
      exemptBytes: smallBodyBytes,
    })
    this.#server.on('upgrade', (request, socket, head) => {
      socket.on('error', () => undefined)
      const client = this.#clientOf(request)
      const status =
        this.#pageRefusalOf(request) === undefined ? refusalOf(request, client.caller)?.status : 403
      if (status !== undefined)
        return void socket.end(
          `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nconnection: close\r\n\r\n`,
          () => socket.destroy(),
        )
      socket.once(
        'close',
        client.caller.whenDenied(['chain'], () => socket.destroy()),
      )
      this.#sockets.handleUpgrade(request, socket, head, (upgraded) => {
        unfinished.watch(upgraded, socket)
        this.#accept(upgraded, client, socket)
      })
    })
  }

  /** Sets the connection limit for new connections. Open ones are not closed. */
  limitConnections(count: number): void {
    this.#server.maxConnections = count
  }

  /** Resolves with the bound address; rejects if it is in use. Port 0 picks a free port. */
  async listen({
    host,
    port,
  }: {
    readonly host: string
    readonly port: number
  }): Promise<{ host: string; port: number }> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject).listen(port, host, () => resolve())
    })
    this.#methods.start?.()
    this.#pings = setInterval(() => this.#pingAll(), pingIntervalMs)
    const bound = this.#server.address() as AddressInfo
    return { host: bound.address, port: bound.port }
  }

  /** Aborts waits and subscriptions, and disconnects any clients that remain after a grace period. */
  async close(): Promise<void> {
    clearInterval(this.#pings)
    this.#closing.abort()
    for (const client of this.#sockets.clients) client.close(1001, 'the node is shutting down')
    const cut = setTimeout(() => {
      for (const client of this.#sockets.clients) client.terminate()
      this.#server.closeAllConnections()
    }, closeGraceMs)
    await new Promise<void>((resolve) => {
      this.#server.close(() => resolve())
      this.#server.closeIdleConnections()
    })
    clearTimeout(cut)
    this.#methods.stop?.()
  }

  #clientOf(request: IncomingMessage): Client {
    const authorization = authorizationOf(request)
    const caller = this.#accounts.callerOf(authorization, request.socket.remoteAddress)
    return { address: caller.key ?? request.socket.remoteAddress ?? '', caller, authorization }
  }

  #readsOf({ caller, address }: Client, connection: Connection): Reads {
    return { budget: this.#budget, reader: this.#budget.open(clientOf(caller, address), connection) }
  }

  #accept(socket: WebSocket, client: Client, connection: Connection): void {
    new ClientSocket(socket, {
      methods: this.#methods,
      client,
      requests: this.#requests,
      openReads: () => this.#readsOf(client, connection),
      maxBodyBytes: this.#options.maxBodyBytes,
      maxCalls: maxCallsPerConnection,
      stallTimeoutMs,
      onFailure: this.#options.onFailure,
    })
  }

  /** Keeps connections alive through proxies. Many clients do not answer pings, so pongs are not required; if a
   *  client's machine disappears, TCP drops the connection when the ping goes unacknowledged. */
  #pingAll(): void {
    for (const client of this.#sockets.clients) client.ping()
  }

  /** Undefined unless the request may come from a web page of another site. */
  #pageRefusalOf(request: IncomingMessage): string | undefined {
    const { corsOrigins } = this.#options
    const { origin } = request.headers
    if (origin === undefined || corsOrigins.includes('*') || corsOrigins.includes(origin))
      return this.#hosts.refusalOf(request)
    return `origin ${origin} may not call this node; see its corsOrigins option`
  }

  /** A pipelined response is not told that its connection has closed, so its calls start only once it is the first. */
  #answerInTurn(request: IncomingMessage, response: ServerResponse): void {
    if (response.socket !== null) return void this.#answer(request, response)
    const { socket } = request
    const add = (count: number): number => {
      const total = (this.#pipelinedCounts.get(socket) ?? 0) + count
      this.#pipelinedCounts.set(socket, total)
      return total
    }
    if (add(1) > maxPipelined) return void socket.destroy()
    response.once('socket', () => {
      add(-1)
      void this.#answer(request, response)
    })
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { origin } = request.headers
    const send = (status: number, text: string, type = 'application/json') =>
      response.writeHead(status, { 'content-type': type }).end(text)
    const reason = this.#pageRefusalOf(request)
    if (reason !== undefined) return void send(403, errorText(noId, new RpcError(reason, rpcCodes.request)))
    if (origin !== undefined)
      response.setHeader('access-control-allow-origin', origin).setHeader('vary', 'origin')
    if (request.method === 'OPTIONS') {
      response.setHeader('access-control-allow-headers', 'authorization, content-type')
      return void response.writeHead(204, { 'access-control-allow-methods': 'POST' }).end()
    }
    if (request.method !== 'POST') return void send(200, greeting, 'text/plain; charset=utf-8')
    const { genesisHash } = this.#options
    if (genesisHash !== undefined && (request.headers['diseq-genesis-hash'] ?? genesisHash) !== genesisHash)
      return void send(409, errorText(noId, new RpcError('this node belongs to another chain')))
    const client = this.#clientOf(request)
    const refusal = refusalOf(request, client.caller)
    if (refusal !== undefined) {
      if (refusal.status === 401) response.setHeader('www-authenticate', 'Bearer realm="DISEQ"')
      return void send(refusal.status, errorText(noId, new RpcError(refusal.reason)))
    }
    closeWhenDenied(response, client.caller, ['chain'])
    const gone = new AbortController()
    const reads = this.#readsOf(client, request.socket)
    response.once('close', () => {
      gone.abort()
      reads.reader.close()
    })
    try {
      const body = await this.#readBody(request)
      if ('refusal' in body) return void send(200, errorText(body.id, body.refusal))
      const signal = AbortSignal.any([gone.signal, this.#closing.signal])
      const context = { ...client, signal, turns: new Turns(), reads }
      const { onFailure } = this.#options
      const parsed = await this.#requests.parse(body.bytes, request.socket)
      if ('response' in parsed) return void send(200, parsed.response)
      const parts = await respondToAll(this.#methods, parsed.value, context, onFailure).finally(
        parsed.release,
      )
      // A connection that became idle after shutdown began would delay it.
      if (this.#closing.signal.aborted) response.setHeader('connection', 'close')
      if (parts === undefined) response.writeHead(204).end()
      else sendParts(response, parts)
    } catch (error) {
      if (!response.writableEnded && !response.destroyed)
        send(error instanceof RpcError ? 400 : 500, errorText(noId, error))
    }
  }

  /** Reads the whole body even if it is refused, because clients read the response only after sending it. */
  async #readBody(request: IncomingMessage): Promise<{ bytes: Buffer } | { refusal: RpcError; id: string }> {
    const { maxBodyBytes } = this.#options
    const refused = new LargeRequest()
    const kept = new ByteCollector()
    let sizeBytes = 0
    let keptBytes = 0
    let refusal: RpcError | undefined
    try {
      for await (const part of request as AsyncIterable<Buffer>) {
        sizeBytes += part.length
        if (sizeBytes > maxBodyBytes)
          refusal = new RpcError(`${overSizeLimit}: a request may be at most ${maxBodyBytes} bytes`)
        else if (refusal === undefined && !this.#requests.take(part.length, sizeBytes))
          refusal = new RpcError(tooManyRequests)
        if (refusal === undefined) {
          keptBytes += part.length
          kept.add(part)
          continue
        }
        refused.add(kept.take()).add(part)
      }
      return refusal === undefined ? { bytes: takeBuffer(kept) } : { refusal, id: refused.id ?? noId }
    } finally {
      this.#requests.give(keptBytes)
    }
  }
}

function sendParts(response: ServerResponse, parts: readonly (string | Buffer)[]): void {
  response.setTimeout(unreadTimeoutMs)
  response.writeHead(200, { 'content-type': 'application/json' }).cork()
  for (const part of parts) response.write(part)
  response.end()
}

/** Celestia's RPC server also takes the token from `?token=`, since a browser's WebSocket cannot send headers. */
function authorizationOf({ url = '', headers }: IncomingMessage): string | undefined {
  const token = new URLSearchParams(/\?.*/.exec(url)?.[0]).get('token')?.trim()
  return token?.startsWith(tokenPrefix) ? `Bearer ${token}` : headers.authorization
}

function refusalOf(request: IncomingMessage, caller: Caller): { status: number; reason: string } | undefined {
  // A browser attaches a Basic login unasked, and this API needs no preflight.
  if (
    caller.key !== undefined &&
    request.headers.origin !== undefined &&
    !/^bearer /i.test(authorizationOf(request) ?? '')
  )
    return { status: 403, reason: 'A web page must send its token as a bearer token.' }
  if (caller.allows('chain')) return undefined
  const { code, reason } = caller.deny('chain')
  return { status: code === 'unauthorized' ? 401 : code === 'not-ready' ? 503 : 403, reason }
}
