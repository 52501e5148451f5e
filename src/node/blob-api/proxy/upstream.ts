// One node behind the proxy: calls its blob API over HTTP, and tracks whether it is up and which height it has reached.
import { constants } from 'node:buffer'
import { Cancelled, ClientError, isDenied } from '../../../client/transport/errors.ts'
import { textOf } from '../../../client/transport/exchange.ts'
import type { OneNode } from '../../../client/transport/options.ts'
import { pause, within, withSignal } from '../../../client/transport/retries.ts'
import { chainHeader, RoundTrip } from '../../../client/transport/round-trip.ts'
import { childOf } from '../../../client/transport/signals.ts'
import { isUnsent } from '../../../client/transport/unreachable.ts'
import type { Height } from '../../../core/types/index.ts'
import { overSizeLimit, RpcError, rpcCodes } from '../errors.ts'

/** The fields of a header that the proxy reads. */
export interface Header {
  readonly chain_id: string
  readonly height: string
  readonly time: string
  readonly commit: { readonly block_id: { readonly hash: string } }
}

/** A call without a JSON-RPC response from the node itself. */
export class NoResponse extends Error {
  override readonly name = 'NoResponse'
  /** False only if the node certainly did not receive the call. */
  readonly mayHaveArrived: boolean

  constructor(message: string, mayHaveArrived: boolean) {
    super(message)
    this.mayHaveArrived = mayHaveArrived
  }
}

interface Reply<T> {
  readonly jsonrpc?: string
  readonly result: T
  readonly error?: Pick<RpcError, 'code' | 'message'>
}

interface Watcher {
  /** Called after each successful health check. */
  onUp(): void
  onDown(reason: string): void
}

/** Health check timeout. */
const checkTimeoutMs = 10_000
/** Health check intervals for an idle node, and for one that is down. */
const idleCheckMs = 2_000
const downCheckMs = 250
const noResponseInTime = 'no response in time'
/** About 512 MiB. Any writer can make a block's blobs far larger than the block, and a rollup cannot skip that block. The
 *  largest result is 427 MiB: 64 times a block of 3 MiB, plus `listedBytesMax`, in base64. */
const responseMaxBytes = constants.MAX_STRING_LENGTH
/** The errors that a node returns for a well-formed request. Others come from a gateway in front of it. */
const nodeCodes: readonly number[] = [rpcCodes.failed, rpcCodes.overQuota, rpcCodes.params, rpcCodes.method]
const waitMethod = 'header.WaitForHeight'

/** A gateway's key may be in the query, so logs and errors omit that. */
export function withoutQuery(url: string): string {
  return url.replace(/[?#].*/s, '')
}

export class Upstream {
  /** Without its query. */
  readonly url: string
  readonly #target: string
  readonly #http: OneNode
  /** Its latest final block, as of the last health check and the results since. */
  tip: Height = 0
  /** The highest height in a result since the last health check began, whose response may be older. */
  #noted: Height = 0
  isUp = false
  downAtMs = Number.NEGATIVE_INFINITY
  /** Calls in flight, which abort when it goes down. */
  readonly #calls = new Set<AbortController>()

  constructor(url: string, http: OneNode) {
    this.url = withoutQuery(url)
    this.#target = url
    this.#http = http
  }

  /** The URL as the client's core knows it. */
  get node(): string {
    return this.#http.node
  }

  noteFinal(height: Height): void {
    this.#noted = Math.max(this.#noted, height)
    this.tip = Math.max(this.tip, height)
  }

  /** @throws RpcError as the node returned it, or NoResponse. */
  async call<T>(
    method: string,
    params: readonly unknown[],
    signal: AbortSignal,
    timeoutMs: number,
  ): Promise<T> {
    const call = childOf(signal)
    this.#calls.add(call)
    try {
      const limits = { signal: call.signal, timeoutMs: Math.max(1, timeoutMs) }
      const reply = await within(this.#http, limits, (http) =>
        this.#post<T>({ ...this.#http, ...http }, method, params),
      )
      if (reply?.jsonrpc !== '2.0' || (reply.result === undefined && reply.error === undefined))
        throw new NoResponse("not a blob API; use the node's blobApi address", true)
      if (reply.error === undefined) return reply.result
      const { code, message } = reply.error
      if (nodeCodes.includes(code)) throw new RpcError(String(message), code)
      throw new NoResponse(`error ${code}: ${message}`, true)
    } catch (error) {
      throw error instanceof ClientError ? noResponseOf(error, signal) : error
    } finally {
      this.#calls.delete(call)
      call.abort()
    }
  }

  /** Null if the response is not JSON. @throws ClientError */
  async #post<T>(http: OneNode, method: string, params: readonly unknown[]): Promise<Reply<T> | null> {
    const { node, endpoints } = http
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }, withBigInts)
    // A health check asks for the node's chain, so that it can say which that is.
    const chain = this.isUp ? endpoints.genesisHash : undefined
    const headers = { 'content-type': 'application/json', ...(chain && { [chainHeader]: chain }) }
    const roundTrip = new RoundTrip(http, { timeoutMs: Infinity, isHeld: method === waitMethod })
    try {
      const response = await roundTrip.start(this.#target.slice(node.length), {
        method: 'POST',
        headers,
        body,
        redirect: 'manual',
      })
      const text = await textOf(node, roundTrip, response, responseMaxBytes)
      const { status } = response
      if (status === 409) throw new NoResponse('it belongs to another chain', false)
      if (status === 413) throw new RpcError(overSizeLimit)
      if (isDenied({ status })) throw new NoResponse(`access denied (${status}); see --token-file`, false)
      return JSON.parse(text) as Reply<T> | null
    } catch (error) {
      if (error instanceof SyntaxError) return null
      throw error
    } finally {
      roundTrip.close()
    }
  }

  /** @throws as `call` does. */
  async genesisHash(signal: AbortSignal): Promise<string> {
    const genesis = await this.call<Header>('header.GetByHeight', [0], signal, checkTimeoutMs)
    return genesis.commit.block_id.hash.toLowerCase()
  }

  /** A node on another chain would corrupt a rollup's state. */
  #requireChain(genesisHash: string): void {
    const { endpoints, node } = this.#http
    const wanted = endpoints.genesisHash ?? genesisHash
    if (genesisHash !== wanted)
      throw new Error(`it belongs to another chain: its genesis hash is ${genesisHash}, not ${wanted}`)
    endpoints.responded(node, 200, genesisHash)
  }

  /** Runs a health check after each of the node's blocks, until `signal` aborts. Never rejects. */
  async watch(watcher: Watcher, signal: AbortSignal): Promise<void> {
    let wasCut = false
    while (!signal.aborted) {
      try {
        // Another node may have taken over the address.
        if (!this.isUp) this.#requireChain(await this.genesisHash(signal))
        this.#noted = 0
        const head = await this.call<Header>('header.LocalHead', [], signal, checkTimeoutMs)
        this.tip = Math.max(Number(head.height), this.#noted)
        this.isUp = true
        watcher.onUp()
        await this.call(waitMethod, [this.tip + 1], signal, idleCheckMs).catch((error: Error) => {
          if (error instanceof RpcError) throw new Error('it is stopping')
          if (error.message !== noResponseInTime) throw error
        })
        wasCut = false
      } catch (error) {
        // A healthy node cuts the requests of a token that has been rotated out, so the next check decides.
        wasCut = !wasCut && this.isUp && isCut(error)
        if (wasCut) continue
        if (this.isUp) this.downAtMs = performance.now()
        this.isUp = false
        for (const call of this.#calls) call.abort(new Error('it failed a health check'))
        if (!signal.aborted) watcher.onDown((error as Error).message)
        await pause(withSignal(this.#http, { signal }), downCheckMs)
      }
    }
  }
}

function noResponseOf(error: ClientError, signal: AbortSignal): NoResponse {
  if (error instanceof Cancelled && (error.code === 'timeout' || signal.aborted))
    return new NoResponse(noResponseInTime, true)
  const outer = (error.cause ?? error) as Error
  const { code = '', message } = (outer.cause ?? outer) as NodeJS.ErrnoException
  return new NoResponse(message || code, !isUnsent(error))
}

function isCut(error: unknown): boolean {
  return error instanceof NoResponse && error.mayHaveArrived && error.message !== noResponseInTime
}

/** Heights above 2^53 arrive as bigints. */
function withBigInts(_key: string, value: unknown): unknown {
  return typeof value === 'bigint'
    ? (JSON as JSON & { rawJSON(text: string): unknown }).rawJSON(`${value}`)
    : value
}
