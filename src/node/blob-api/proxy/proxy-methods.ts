// Serves the blob API from several upstream nodes, with failover. A rollup retries a height only on the "from the
// future" error, and ev-node skips it after any other, so that error is returned for any block that no node can
// currently serve.
import { pause, withSignal } from '../../../client/transport/retries.ts'
import type { Height } from '../../../core/types/index.ts'
import { BoundedMap } from '../../../util/bounded-map.ts'
import { blockReads, type Call, type CallHandler } from '../calls.ts'
import { fromTheFuture, inTheFuture, isFinal, nodeFailed, RpcError, rpcCodes, timedOut } from '../errors.ts'
import { heightOf } from '../params.ts'
import type { CallStore } from '../ports.ts'
import { type Attempt, Retries } from '../retries.ts'
import { isSubscription, Subscriptions } from '../subscriptions.ts'
import { type ProxyCredentials, requireCredential } from './client-check.ts'
import { type Header, NoResponse, type Upstream } from './upstream.ts'
import type { ProxyLog, Upstreams } from './upstreams.ts'

type Request = Pick<Call, 'method' | 'params' | 'signal'>

/** Below the clients' default timeout of one minute, and above the 50 s that a node waits for submitted blobs. */
const callTimeoutMs = 55_000
const retryMs = 100
/** While no node has quota, a submission is offered at growing intervals, because each offer uploads it again. The last
 *  leaves it the time to become final. */
const quotaRetry = { firstMs: 250, maxMs: 4_000, reserveMs: 10_000 } as const
/** How long the other nodes get to report an older tail. */
const tailTimeoutMs = 1_000
const keptHeadersMax = 256
const warningIntervalMs = 10_000
/** Errors after which submitted blobs may still become final. */
const inDoubtErrors = [timedOut, nodeFailed]
const noneUp = 'no upstream node is available'

export class ProxyMethods implements CallHandler {
  readonly #upstreams: Upstreams
  readonly #log: ProxyLog
  readonly #subscriptions: Subscriptions
  /** LRU cache, with the most recently used entry last. */
  readonly #headers = new BoundedMap<Height, Header>(keptHeadersMax)
  readonly #retries: Retries
  readonly #credentials: () => ProxyCredentials
  #warnedAtMs = Number.NEGATIVE_INFINITY

  /** @param credentials is called for each request, because tokens can be rotated. */
  constructor(
    upstreams: Upstreams,
    log: ProxyLog,
    credentials = (): ProxyCredentials => ({ authorizations: [] }),
    calls?: CallStore,
  ) {
    this.#retries = new Retries(calls)
    this.#credentials = credentials
    this.#upstreams = upstreams
    this.#log = log
    this.#subscriptions = new Subscriptions({
      tipHeight: () => this.#tip,
      firstHeight: () => 0,
      onFinalBlock: (listener) => upstreams.onTip(listener),
      header: (height, { signal }) => this.#persist(signal, () => this.#header(height, signal)),
      blobs: async (height, namespace, { signal }) => {
        const params = [height, [Buffer.from(namespace).toString('base64')]]
        const { header, result } = await this.#persist(signal, () =>
          this.#read(height, { method: 'blob.GetAll', params, signal }),
        )
        return { chainId: header.chain_id, time: header.time, blobs: result }
      },
    })
  }

  channel(call: Call): AsyncIterable<unknown> | undefined {
    if (!isSubscription(call.method)) return undefined
    requireCredential(call.authorization, this.#credentials())
    // The next height is not known yet.
    if (this.#upstreams.tip === undefined) throw new RpcError(noneUp)
    return this.#subscriptions.channel(call)
  }

  async answer(call: Call): Promise<unknown> {
    const { method, params, signal } = call
    requireCredential(call.authorization, this.#credentials())
    if (blockReads.includes(method)) return (await this.#read(heightOf(params[0]), call)).result
    if (method === 'header.GetByHeight') return this.#header(heightOf(params[0]), signal)
    if (method === 'blob.Submit') return this.#submit(call)
    if (isHead(method)) return this.#head(call)
    if (method === 'header.Tail') return this.#tail(call)
    if (method === 'header.SyncWait') return this.#persist(signal, () => this.#forward(call, deadline()))
    if (method !== 'header.WaitForHeight') return this.#forward(call, deadline())
    const height = heightOf(params[0])
    await this.#subscriptions.untilFinal(height, signal)
    return this.#persist(signal, () => this.#header(height, signal))
  }

  get #tip(): Height {
    return this.#upstreams.tip ?? 0
  }

  /** If the highest node fails this call, its head may still be readable at another. */
  async #head(call: Request): Promise<Header> {
    const untilMs = deadline()
    const head = (await this.#forward(call, untilMs)) as Header
    return Number(head.height) >= this.#tip ? head : this.#header(this.#tip, call.signal, untilMs)
  }

  /** The oldest block that any node retains, because a rollup skips the blocks below it. */
  async #tail(call: Request): Promise<Header> {
    const tail = (await this.#forward(call, deadline())) as Header
    if (Number(tail.height) <= 1) return tail
    const others = await Promise.allSettled(
      this.#upstreams
        .candidates(0)
        .map((node) => node.call<Header>(call.method, [], call.signal, tailTimeoutMs)),
    )
    const tails = others.flatMap((other) => (other.status === 'fulfilled' ? [other.value] : []))
    return tails.reduce((oldest, each) => (Number(each.height) < Number(oldest.height) ? each : oldest), tail)
  }

  /** ev-node asks for a block's header after its blobs, and skips the block if that fails for any reason. So blobs are
   *  returned only once their header is cached. */
  async #read(height: Height, request: Request): Promise<{ header: Header; result: unknown }> {
    const untilMs = deadline()
    const header = await this.#header(height, request.signal, untilMs)
    const result = await this.#readBlock(height, request, untilMs)
    return { header: this.#keep(height, header), result }
  }

  async #header(height: Height, signal: AbortSignal, untilMs = deadline()): Promise<Header> {
    // No chain is this long, and a larger number would lose precision.
    const params = [Math.min(height, Number.MAX_SAFE_INTEGER)]
    const header =
      this.#headers.get(height) ??
      (await this.#readBlock<Header>(height, { method: 'header.GetByHeight', params, signal }, untilMs))
    return this.#keep(height, header)
  }

  #keep(height: Height, header: Header): Header {
    this.#headers.set(height, header)
    return header
  }

  /** Tries each node once. @throws RpcError that every node would return, or else "from the future". */
  async #readBlock<T>(height: Height, { method, params, signal }: Request, untilMs: number): Promise<T> {
    const nodes = this.#upstreams.candidates(height)
    let reason = noneUp
    for (const node of nodes) {
      // Split the timeout, so that a hung node leaves time for the others.
      const timeoutMs = (untilMs - performance.now()) / (node === nodes.at(-1) ? 1 : 2)
      try {
        return await node.call<T>(method, params, signal, timeoutMs)
      } catch (error) {
        if (!isFailure(error) || isFinal(error)) throw error
        // The usual case on an idle chain. The health checks will show if another node has the block.
        if (error.message.startsWith(inTheFuture) && height > this.#tip) throw error
        if (error instanceof NoResponse && !signal.aborted) this.#upstreams.demote(node)
        reason = `${node.url}: ${error.message}`
      }
    }
    if (!signal.aborted && performance.now() - this.#warnedAtMs >= warningIntervalMs) {
      this.#warnedAtMs = performance.now()
      this.#log.warn({ height, reason }, 'no upstream can serve this block; clients are told to retry')
    }
    throw new RpcError(`${fromTheFuture(this.#tip, height).message} (${reason})`)
  }

  /** Calls on one connection may go to different nodes, so submissions are serialized per namespace. */
  async #submit(call: Call): Promise<unknown> {
    const untilMs = deadline()
    const blobs = Array.isArray(call.params[0]) ? call.params[0] : []
    const namespaces = blobs.map((blob) => (typeof blob?.namespace === 'string' ? blob.namespace : ''))
    const turn = call.turns?.take(new Set(namespaces), true)
    try {
      await turn?.isDue
      const submit = { address: call.address, blobs, nextHeight: this.#tip + 1 }
      return await this.#retries.run(submit, async (attempt, persist) => {
        await persist()
        return this.#submitWithQuota(call, attempt, untilMs)
      })
    } finally {
      turn?.end()
    }
  }

  /** Waits here rather than at a node, so that the first node with quota gets the blobs. */
  async #submitWithQuota(
    { method, params, signal }: Request,
    attempt: Attempt,
    untilMs: number,
  ): Promise<unknown> {
    const request = {
      method,
      params: [params[0], { wait_for_quota: false, ...attempt }, ...params.slice(2)],
      signal,
    }
    for (let waitMs: number = quotaRetry.firstMs; ; waitMs = Math.min(2 * waitMs, quotaRetry.maxMs)) {
      try {
        return await this.#forward(request, untilMs)
      } catch (error) {
        if (!isOverQuota(error)) throw error
        const hasTime = performance.now() + waitMs + quotaRetry.reserveMs < untilMs
        if (hasTime) await this.#pause(waitMs, signal)
        if (!hasTime || signal.aborted) throw new RpcError(error.message)
      }
    }
  }

  /** Tries each node, retrying while none responds. Submissions fail over only if the first node has certainly not
   *  accepted them. Otherwise the call times out, and the client's retry is sent with the same nonce. */
  async #forward({ method, params, signal }: Request, untilMs: number): Promise<unknown> {
    const isSubmit = method === 'blob.Submit'
    while (performance.now() < untilMs && !signal.aborted) {
      let refusal: RpcError | undefined
      for (const node of this.#upstreams.candidates(this.#tip)) {
        try {
          const result = await node.call(method, params, signal, untilMs - performance.now())
          if (isSubmit) this.#upstreams.noteFinal(node, result as Height)
          if (isHead(method)) this.#upstreams.noteFinal(node, Number((result as Header).height))
          return result
        } catch (error) {
          this.#noteFailure(node, error, { isSubmit })
          if (error instanceof RpcError && !isOverQuota(refusal)) refusal = error
        }
      }
      if (refusal !== undefined) throw refusal
      await this.#pause(retryMs, signal)
    }
    throw new RpcError(isSubmit ? `${timedOut} (${noneUp})` : noneUp)
  }

  /** Retries a call until it succeeds or the client disconnects. */
  async #persist<T>(signal: AbortSignal, call: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await call()
      } catch (error) {
        if (signal.aborted || !isFailure(error) || isFinal(error)) throw error
        await this.#pause(retryMs, signal)
      }
    }
  }

  #pause(ms: number, signal: AbortSignal): Promise<void> {
    return pause(withSignal(this.#upstreams.http, { signal }), ms)
  }

  /** Demotes a node that is in doubt or over its quota. @throws unless the call may go to the next node. */
  #noteFailure(node: Upstream, error: unknown, { isSubmit }: { readonly isSubmit: boolean }): void {
    if (!isFailure(error) || isFinal(error)) throw error
    const isInDoubt =
      error instanceof NoResponse ? error.mayHaveArrived : inDoubtErrors.includes(error.message)
    if (isInDoubt || isOverQuota(error)) this.#upstreams.demote(node)
    if (isInDoubt && isSubmit) throw new RpcError(timedOut)
  }
}

function deadline(): number {
  return performance.now() + callTimeoutMs
}

function isHead(method: string): boolean {
  return method === 'header.LocalHead' || method === 'header.NetworkHead'
}

function isFailure(error: unknown): error is RpcError | NoResponse {
  return error instanceof RpcError || error instanceof NoResponse
}

function isOverQuota(error: unknown): error is RpcError & { readonly code: typeof rpcCodes.overQuota } {
  return error instanceof RpcError && error.code === rpcCodes.overQuota
}
