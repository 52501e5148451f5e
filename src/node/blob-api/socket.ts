// Handles one client's WebSocket. Calls run concurrently and are answered as they complete. Subscriptions are
// go-jsonrpc channels: the response has the channel number, `xrpc.ch.val` delivers each value, and `xrpc.cancel` with
// the request id ends it. Rust clients call `Unsubscribe` with the channel instead. Each value is produced only after
// the previous one was sent (backpressure), so a slow client costs no memory.
import type { RawData, WebSocket } from 'ws'
import { jsonPieces } from '../api/pieces.ts'
import type { Submitter } from '../api/ports.ts'
import { CallBudget, type Reads } from './call-budget.ts'
import type { CallHandler } from './calls.ts'
import { RpcError, rpcCodes } from './errors.ts'
import type { RequestBudget } from './request-budget.ts'
import {
  errorText,
  idText,
  isFailure,
  noId,
  type OnFailure,
  overSizeText,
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
  readonly requests: RequestBudget
  /** Returns a share of the read budget for one request or batch. */
  readonly openReads: () => Reads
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
  /** Messages whose response has not been sent yet, including refusals, which no budget counts. */
  #unanswered = 0

  constructor(socket: WebSocket, options: SocketOptions) {
    this.#socket = socket
    this.#options = options
    socket.on('message', (data) => void this.#receive(data))
    socket.on('close', () => {
      for (const running of this.#running.values()) running.abort()
    })
    // A protocol violation or a lost connection; `close` follows.
    socket.on('error', () => undefined)
  }

  /** Stops reading from a client that does not read its responses. The limit is above `maxCalls`, so that a client whose
   *  calls are all waiting can still cancel one. */
  async #receive(data: RawData): Promise<void> {
    const limit = 2 * this.#options.maxCalls
    if (++this.#unanswered === limit) this.#socket.pause()
    try {
      await this.#take(data)
    } finally {
      if (this.#unanswered-- === limit) this.#socket.resume()
    }
  }

  async #take(data: RawData): Promise<void> {
    const bytes = Array.isArray(data) ? Buffer.concat(data) : Buffer.from(data as Buffer)
    const { maxBodyBytes, requests } = this.#options
    if (bytes.length > maxBodyBytes)
      return this.#send(overSizeText(bytes, `a request may be at most ${maxBodyBytes} bytes`))
    const parsed = await requests
      .parse(bytes, this.#socket)
      .catch((error: unknown) => ({ response: errorText(noId, error) }))
    if ('response' in parsed) return this.#send(parsed.response)
    return this.#dispatch(parsed.value).finally(parsed.release)
  }

  async #dispatch(value: unknown): Promise<void> {
    let request: RpcRequest | undefined
    try {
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
    // The connection may have closed while the request waited for its turn.
    if (this.#socket.readyState === this.#socket.CLOSED) running.abort()
    const call = { ...client, signal: running.signal, turns: this.#turns }
    const reads = this.#options.openReads()
    const reading = new CallBudget(reads)
    try {
      const values = request && methods.channel({ ...request, ...call, reading })
      if (request === undefined || values === undefined)
        await this.#send(joined(await respondToAll(methods, value, { ...call, reads }, onFailure)))
      // Without an id, the client could neither learn the channel number nor cancel.
      else if (id !== undefined) await this.#stream(request, values, { running, reading })
    } catch (error) {
      if (isFailure(error)) onFailure(error, request?.method ?? '')
      await this.#send(errorText(id, error))
    } finally {
      this.#running.delete(key)
      reads.reader.close()
    }
  }

  async #stream(
    { id, method }: RpcRequest,
    values: AsyncIterable<unknown>,
    { running, reading }: { readonly running: AbortController; readonly reading: CallBudget },
  ): Promise<void> {
    const channel = ++this.#channelCount
    this.#channels.set(channel, running)
    await this.#send(resultText(id, channel))
    try {
      for await (const value of values) {
        if (running.signal.aborted) break
        const { bytes, release } = await reading.finish(notification('xrpc.ch.val', [channel, value]))
        await this.#send(bytes)
        release()
      }
    } catch (error) {
      // An RpcError here means that the subscription reached a pruned blob.
      if (isFailure(error)) this.#options.onFailure(error, method)
    }
    reading.end()
    this.#channels.delete(channel)
    await this.#send([...notification('xrpc.ch.close', [channel])].join(''))
  }

  /** Resolves when the OS has accepted the text or the connection is closed. @param text undefined sends nothing. */
  #send(text: string | Buffer | undefined): Promise<void> {
    if (text === undefined) return Promise.resolve()
    const stalled = setTimeout(() => this.#socket.terminate(), this.#options.stallTimeoutMs)
    return new Promise((resolve) => {
      this.#socket.send(text, { binary: false }, () => {
        clearTimeout(stalled)
        resolve()
      })
    })
  }
}

function notification(method: string, params: readonly unknown[]): Iterable<string> {
  return jsonPieces({ jsonrpc: '2.0', method, params })
}

/** A response is one frame. */
function joined(parts: readonly (string | Buffer)[] | undefined): string | Buffer | undefined {
  if (parts === undefined || parts.length === 1) return parts?.[0]
  return Buffer.concat(parts.map((part) => (typeof part === 'string' ? Buffer.from(part) : part)))
}
