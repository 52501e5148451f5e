// One node behind the proxy: calls its blob API over HTTP, and tracks whether it is up and which height it has reached.
import { setTimeout as pause } from 'node:timers/promises'
import type { Height } from '../../types/index.ts'
import { RpcError } from '../errors.ts'

/** The fields of a header that the proxy reads. */
export interface Header {
  readonly chain_id: string
  readonly height: string
  readonly time: string
  readonly commit: { readonly block_id: { readonly hash: string } }
}

/** A call without a JSON-RPC response. */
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
  /** Why a node with this genesis hash must not be used; undefined if it is acceptable. */
  objection(genesisHash: string): string | undefined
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
const connectErrors = ['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'UND_ERR_CONNECT_TIMEOUT']

export class Upstream {
  readonly url: string
  /** Its latest final block, as of the last health check. */
  tip: Height = 0
  isUp = false
  /** Calls in flight, which abort when it goes down. */
  readonly #calls = new Set<AbortController>()

  constructor(url: string) {
    this.url = url
  }

  /** @throws RpcError as the node returned it, or NoResponse. */
  async call<T>(
    method: string,
    params: readonly unknown[],
    signal: AbortSignal,
    timeoutMs: number,
  ): Promise<T> {
    const call = new AbortController()
    const abort = () => call.abort(new Error(noResponseInTime))
    const timer = setTimeout(abort, timeoutMs)
    signal.addEventListener('abort', abort)
    if (signal.aborted) abort()
    this.#calls.add(call)
    try {
      return await this.#post(method, params, call.signal)
    } finally {
      clearTimeout(timer)
      signal.removeEventListener('abort', abort)
      this.#calls.delete(call)
    }
  }

  async #post<T>(method: string, params: readonly unknown[], signal: AbortSignal): Promise<T> {
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }, withBigInts)
    const headers = { 'content-type': 'application/json' }
    const reply = await fetch(this.url, { method: 'POST', headers, body, redirect: 'manual', signal })
      .then(async (response) => {
        const text = await response.text()
        if (response.status !== 401 && response.status !== 403) return JSON.parse(text) as Reply<T> | null
        throw new NoResponse(`access denied (${response.status}); see --token-file`, false)
      })
      .catch((error: Error) => {
        if (error instanceof NoResponse) throw error
        if (error instanceof SyntaxError) return null
        const { code = '', message } = (error.cause ?? error) as NodeJS.ErrnoException
        throw new NoResponse(message || code, !connectErrors.includes(code))
      })
    if (reply?.jsonrpc !== '2.0') throw new NoResponse("not a blob API; use the node's blobApi address", true)
    if (reply.error !== undefined) throw new RpcError(String(reply.error.message), reply.error.code)
    return reply.result
  }

  /** @throws as `call` does. */
  async genesisHash(signal: AbortSignal): Promise<string> {
    const genesis = await this.call<Header>('header.GetByHeight', [0], signal, checkTimeoutMs)
    return genesis.commit.block_id.hash.toLowerCase()
  }

  /** Runs a health check after each of the node's blocks, until `signal` aborts. Never rejects. */
  async watch(watcher: Watcher, signal: AbortSignal): Promise<void> {
    let wasCut = false
    while (!signal.aborted) {
      try {
        // Another node may have taken over the address.
        const objection = this.isUp ? undefined : watcher.objection(await this.genesisHash(signal))
        if (objection !== undefined) throw new Error(objection)
        this.tip = Number((await this.call<Header>('header.LocalHead', [], signal, checkTimeoutMs)).height)
        this.isUp = true
        watcher.onUp()
        await this.call('header.WaitForHeight', [this.tip + 1], signal, idleCheckMs).catch((error: Error) => {
          if (error instanceof RpcError) throw new Error('it is stopping')
          if (error.message !== noResponseInTime) throw error
        })
        wasCut = false
      } catch (error) {
        // A healthy node cuts the requests of a token that has been rotated out, so the next check decides.
        wasCut = !wasCut && this.isUp && isCut(error)
        if (wasCut) continue
        this.isUp = false
        for (const call of this.#calls) call.abort(new Error('it failed a health check'))
        if (!signal.aborted) watcher.onDown((error as Error).message)
        await pause(downCheckMs, undefined, { signal }).catch(() => undefined)
      }
    }
  }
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
