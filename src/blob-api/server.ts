// The blob API's own address: JSON-RPC by HTTP POST and by WebSocket, on any path, as clients of a Celestia node expect.
// It is for the rollup's own machines. Tokens are ignored, and there is no rate limit beside the pool's.
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type WebSocket, WebSocketServer } from 'ws'
import { keepAliveTimeoutMs } from '../api/idle-time.ts'
import type { CallHandler } from './calls.ts'
import { noSampling, overSizeLimit, RpcError, rpcCodes } from './errors.ts'
import { LargeRequest } from './large-request.ts'
import { errorText, noId, type OnFailure, parseRequests, respondToAll } from './rpc.ts'
import { ClientSocket } from './socket.ts'
import { Turns } from './turns.ts'

/** Room for the largest blob, 8 MiB in base64. */
export const blobRequestBytes = 12_000_000

export interface BlobServerOptions {
  /** Most bytes of a request. */
  readonly maxBodyBytes: number
  readonly maxConnections: number
  /** Origins of web pages that may call; `*` for all. Others are refused, since a page could otherwise reach a node on
   *  the machine of its reader. */
  readonly corsOrigins: readonly string[]
  readonly onFailure: OnFailure
}

const maxCallsPerConnection = 100
const stallTimeoutMs = 30_000
const pingIntervalMs = 30_000
/** Most bytes of a WebSocket's frame, as a multiple of the largest request: clients learn why it is refused. */
const frameFactor = 4
const requestTimeoutMs = 60_000
const closeGraceMs = 2_000
/** Bodies in memory at a time, as a multiple of the largest. */
const maxBodiesInFlight = 8
/** Smaller bodies are never refused for lack of memory, so uploads cannot fail a read. `maxConnections` bounds them. */
const smallBodyBytes = 8_192

const greeting = `This is the blob API of a DISEQ node. Point a rollup that expects a Celestia node at this address: it accepts JSON-RPC (blob.* and header.*) over POST or WebSocket.\n${noSampling}.\n`

export class BlobServer {
  readonly #options: BlobServerOptions
  readonly #methods: CallHandler
  readonly #server: Server
  readonly #sockets: WebSocketServer
  readonly #closing = new AbortController()
  #bodyBytes = 0
  #pings: NodeJS.Timeout | undefined

  constructor(methods: CallHandler, options: BlobServerOptions) {
    this.#options = options
    this.#methods = methods
    this.#server = createServer(
      { requestTimeout: requestTimeoutMs, keepAliveTimeout: keepAliveTimeoutMs },
      (request, response) => void this.#answer(request, response),
    )
    this.#server.maxConnections = options.maxConnections
    // Makes room for clients that send requests.
    this.#server.on('drop', () => this.#server.closeIdleConnections())
    this.#sockets = new WebSocketServer({ noServer: true, maxPayload: frameFactor * options.maxBodyBytes })
    this.#server.on('upgrade', (request, socket, head) => {
      socket.on('error', () => undefined)
      if (!this.#isAllowed(request))
        return void socket.end('HTTP/1.1 403 Forbidden\r\nconnection: close\r\n\r\n')
      this.#sockets.handleUpgrade(request, socket, head, (client) => this.#greet(client, request))
    })
  }

  /** Sets the connection limit for new connections. Open ones are not closed. */
  limitConnections(count: number): void {
    this.#server.maxConnections = count
  }

  /** Port 0: a free one. Resolves with the address; rejects if it is in use. */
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

  /** Ends waits and subscriptions, and cuts off clients that do not leave. */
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

  #greet(client: WebSocket, request: IncomingMessage): void {
    new ClientSocket(client, {
      methods: this.#methods,
      address: request.socket.remoteAddress ?? '',
      maxBodyBytes: this.#options.maxBodyBytes,
      maxCalls: maxCallsPerConnection,
      stallTimeoutMs,
      onFailure: this.#options.onFailure,
    })
  }

  /** Keeps connections open through proxies. Many clients answer no pings, so nobody waits for that: once a client's machine
   *  is gone, the system ends the connection, because nothing confirms the bytes. */
  #pingAll(): void {
    for (const client of this.#sockets.clients) client.ping()
  }

  #isAllowed({ headers: { origin } }: IncomingMessage): boolean {
    const { corsOrigins } = this.#options
    return origin === undefined || corsOrigins.includes('*') || corsOrigins.includes(origin)
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { origin } = request.headers
    const send = (status: number, text: string, type = 'application/json') =>
      response.writeHead(status, { 'content-type': type }).end(text)
    if (!this.#isAllowed(request)) {
      const reason = `origin ${origin} may not call this node; see its corsOrigins option`
      return void send(403, errorText(noId, new RpcError(reason, rpcCodes.request)))
    }
    if (origin !== undefined)
      response.setHeader('access-control-allow-origin', origin).setHeader('vary', 'origin')
    if (request.method === 'OPTIONS') {
      response.setHeader('access-control-allow-headers', 'authorization, content-type')
      return void response.writeHead(204, { 'access-control-allow-methods': 'POST' }).end()
    }
    if (request.method !== 'POST') return void send(200, greeting, 'text/plain; charset=utf-8')
    const gone = new AbortController()
    response.once('close', () => gone.abort())
    try {
      const body = await this.#readBody(request)
      if ('refusal' in body) return void send(200, errorText(body.id, body.refusal))
      const signal = AbortSignal.any([gone.signal, this.#closing.signal])
      const context = { address: request.socket.remoteAddress ?? '', signal, turns: new Turns() }
      const { onFailure } = this.#options
      const parsed = parseRequests(body.bytes)
      if ('response' in parsed) return void send(200, parsed.response)
      const text = await respondToAll(this.#methods, parsed.value, context, onFailure)
      // A connection that becomes idle only now would delay the stop.
      if (this.#closing.signal.aborted) response.setHeader('connection', 'close')
      if (text === undefined) response.writeHead(204).end()
      else send(200, text)
    } catch (error) {
      if (!response.writableEnded && !response.destroyed)
        send(error instanceof RpcError ? 400 : 500, errorText(noId, error))
    }
  }

  /** Reads a body to its end even if it is refused, because clients read the reply only then. */
  async #readBody(request: IncomingMessage): Promise<{ bytes: Buffer } | { refusal: RpcError; id: string }> {
    const { maxBodyBytes } = this.#options
    const refused = new LargeRequest()
    const parts: Buffer[] = []
    let sizeBytes = 0
    let keptBytes = 0
    let refusal: RpcError | undefined
    try {
      for await (const part of request as AsyncIterable<Buffer>) {
        sizeBytes += part.length
        if (sizeBytes > maxBodyBytes)
          refusal = new RpcError(`${overSizeLimit}: a request may be at most ${maxBodyBytes} bytes`)
        else if (
          sizeBytes > smallBodyBytes &&
          this.#bodyBytes + part.length > maxBodiesInFlight * maxBodyBytes
        )
          refusal ??= new RpcError('too many concurrent requests; retry shortly')
        if (refusal === undefined) {
          keptBytes += part.length
          this.#bodyBytes += part.length
          parts.push(part)
          continue
        }
        for (const kept of parts.splice(0)) refused.add(kept)
        refused.add(part)
      }
      return refusal === undefined ? { bytes: Buffer.concat(parts) } : { refusal, id: refused.id ?? noId }
    } finally {
      this.#bodyBytes -= keptBytes
    }
  }
}
