// Handles one client's WebSocket. Calls run concurrently and are answered as they complete. Subscriptions are
// go-jsonrpc channels: the response has the channel number, `xrpc.ch.val` delivers each value, and `xrpc.cancel` with
// the request id ends it. Rust clients call `Unsubscribe` with the channel instead. Each value is produced only after
// the previous one was sent (backpressure), so a slow client costs no memory.
import type { RawData, WebSocket } from 'ws'
import type { Submitter } from '../api/ports.ts'
import type { CallHandler } from './calls.ts'
import { RpcError, rpcCodes } from './errors.ts'
import {
  errorText,
  idText,
  type OnFailure,
  overSizeText,
  parseRequests,
  type RequestId,
  type RpcRequest,
  refusalText,
  requestOf,
  respondToAll,
  resultText,
} from './rpc.ts'
import { Turns } from './turns.ts'

export interface SocketOptions {
  readonly methods: CallHandler
  readonly client: Submitter
  /** Maximum request size. */
  readonly maxBodyBytes: number
  /** Maximum concurrent calls and subscriptions per connection. */
  readonly maxCalls: number
  /** A client that reads nothing for this long is disconnected. */
  readonly stallTimeoutMs: number
  readonly onFailure: OnFailure
}

export class ClientSocket {
  readonly #socket: WebSocket
  readonly #options: SocketOptions
  readonly #running = new Map<RequestId | symbol, AbortController>()
  /** Subscriptions by channel number. Each is also in `#running`. */
  readonly #channels = new Map<unknown, AbortController>()
  readonly #turns = new Turns()
  #channelCount = 0

  constructor(socket: WebSocket, options: SocketOptions) {
    this.#socket = socket
    this.#options = options
    socket.on('message', (data) => void this.#take(data))
    socket.on('close', () => {
      for (const running of this.#running.values()) running.abort()
    })
    // A protocol violation or a lost connection; `close` follows.
    socket.on('error', () => undefined)
  }

  async #take(data: RawData): Promise<void> {
    const bytes = Array.isArray(data) ? Buffer.concat(data) : Buffer.from(data as Buffer)
    const { maxBodyBytes } = this.#options
    if (bytes.length > maxBodyBytes)
      return this.#send(overSizeText(bytes, `a request may be at most ${maxBodyBytes} bytes`))
    let value: unknown
    let request: RpcRequest | undefined
    try {
      const parsed = parseRequests(bytes)
      if ('response' in parsed) return this.#send(parsed.response)
      value = parsed.value
      request = Array.isArray(value) ? undefined : requestOf(value)
    } catch (error) {
      return this.#send(refusalText(value, error))
    }
    if (request?.method === 'xrpc.cancel') return this.#running.get(idText(request.params[0]) ?? '')?.abort()
    if (request !== undefined && /^(blob|header)\.Unsubscribe$/.test(request.method)) {
      const channel = this.#channels.get(request.params[0])
      channel?.abort()
      return this.#send(resultText(request.id, channel !== undefined))
    }
    return this.#run(value, request)
  }

  /** @param request undefined for a batch. */
  async #run(value: unknown, request: RpcRequest | undefined): Promise<void> {
    const { maxCalls, methods, onFailure, client } = this.#options
    if (this.#running.size >= maxCalls) {
      const reason = `at most ${maxCalls} concurrent calls are allowed per connection`
      return this.#send(refusalText(value, new RpcError(reason, rpcCodes.request)))
    }
    const running = new AbortController()
    const id = request?.id
    // Some clients reuse an id before its response arrives. Only the first such call can be canceled.
    const key = id === undefined || this.#running.has(id) ? Symbol('call') : id
    this.#running.set(key, running)
    const call = { ...client, signal: running.signal, turns: this.#turns }
    try {
      const values = request && methods.channel({ ...request, ...call })
      if (request === undefined || values === undefined)
        await this.#send(await respondToAll(methods, value, call, onFailure))
      // Without an id, the client could neither learn the channel number nor cancel.
      else if (id !== undefined) await this.#stream(request, values, running)
    } catch (error) {
      if (!(error instanceof RpcError)) onFailure(error, request?.method ?? '')
      await this.#send(errorText(id, error))
    } finally {
      this.#running.delete(key)
    }
  }

  async #stream(
    { id, method }: RpcRequest,
    values: AsyncIterable<unknown>,
    running: AbortController,
  ): Promise<void> {
    const channel = ++this.#channelCount
    this.#channels.set(channel, running)
    await this.#send(resultText(id, channel))
    try {
      for await (const value of values) {
        if (running.signal.aborted) break
        await this.#notify('xrpc.ch.val', [channel, value])
      }
    } catch (error) {
      // An RpcError here means that the subscription reached a pruned blob.
      if (!(error instanceof RpcError)) this.#options.onFailure(error, method)
    }
    this.#channels.delete(channel)
    await this.#notify('xrpc.ch.close', [channel])
  }

  #notify(method: string, params: readonly unknown[]): Promise<void> {
    return this.#send(JSON.stringify({ jsonrpc: '2.0', method, params }))
  }

  /** Resolves when the OS has accepted the text or the connection is closed. @param text undefined sends nothing. */
  #send(text: string | undefined): Promise<void> {
    if (text === undefined) return Promise.resolve()
    const stalled = setTimeout(() => this.#socket.terminate(), this.#options.stallTimeoutMs)
    return new Promise((resolve) => {
      this.#socket.send(text, () => {
        clearTimeout(stalled)
        resolve()
      })
    })
  }
}
