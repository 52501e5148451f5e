// Streams a network's final blocks, with failover between nodes. Every block is delivered exactly once and in order, even if
// individual nodes or their proxies fail.
import type { Hash } from '../../types/index.ts'
import { tolerate, workAround } from '../core/attempts.ts'
import { Endpoints } from '../core/endpoints.ts'
import { ClientError, isInvalid, isPermanent, requireChain, worstOf } from '../core/errors.ts'
import type { CallContext } from '../core/options.ts'
import { unlessFrozen } from '../core/probes.ts'
import { requestJson } from '../core/requests.ts'
import { withSignal, isTransient, pause } from '../core/retries.ts'
import type { FollowedBlock, NodeStatus } from '../json/replies.ts'
import { readUpdates, type StreamUpdate, unreadableEvent, type Wanted } from './node-stream.ts'
import { type FollowOptions, rangeOf, type StreamRange } from './stream-options.ts'

const askTimeoutMs = 5_000
const retryDefaultMs = 1_000
const retryMaxMs = 30_000

/** Yields each block once, in height order, until `signal` aborts. Nodes that go down are retried indefinitely.
 *  @throws ClientError if a node refuses the request, none responds at the start (busy nodes get `busyTimeoutMs`), or
 *  all responses are malformed; `other-chain` if no node on the stream's chain may recover. */
export async function* followBlocks(
  client: CallContext,
  options: FollowOptions,
): AsyncGenerator<FollowedBlock> {
  const endpoints = endpointsFor(client, options.genesisHash)
  const context = withSignal({ ...client, endpoints }, options)
  const follower = new Follower(context, options)
  const startedAtMs = context.now()
  while (!follower.isOver) {
    const node = follower.untried()[0]
    if (node === undefined) {
      // Fail over immediately, and pause only after a full round without a block.
      await pause(context, follower.retryMs)
      follower.round.clear()
      continue
    }
    const error = yield* follower.read(node)
    if (error === undefined || follower.isOver) continue
    const isPatient = context.now() - startedAtMs < context.busyTimeoutMs
    const fatal = isInvalid(error) ? error : follower.verdict({ isPatient })
    if (fatal?.node === node) throw fatal
    endpoints.failed(node)
    if (options.onFailure === undefined) workAround(context, error)
    else options.onFailure(error)
    if (fatal !== undefined) throw fatal
  }
}

/** A client without a chain would take that of the first node, which may not be the stream's. It must not take the
 *  stream's either, because a program may start again on the nodes' chain. */
function endpointsFor({ nodes, endpoints }: CallContext, genesisHash: string | undefined): Endpoints {
  if (!genesisHash || endpoints.genesisHash !== undefined) return endpoints
  return new Endpoints(nodes, genesisHash, endpoints.reports)
}

/** A stream's position, across its connections. */
class Follower {
  /** The nodes that have been tried since the last block or pause, with their errors. */
  readonly round = new Map<string, ClientError | undefined>()
  /** The pause that the last node has asked for. */
  retryMs = retryDefaultMs
  readonly #context: CallContext
  readonly #options: FollowOptions
  readonly #range: StreamRange
  /** The height that the client is waiting for. */
  #next: number | undefined
  #genesisHash: string | undefined
  #hasAnswered = false

  constructor(context: CallContext, options: FollowOptions) {
    this.#context = context
    this.#options = options
    this.#range = rangeOf(options)
    this.#next = this.#range.start?.height
    this.#genesisHash = options.genesisHash
  }

  get isOver(): boolean {
    return this.#context.signal?.aborted === true || (this.#next ?? 0) > this.#range.to
  }

  untried(): string[] {
    return this.#context.endpoints.readOrder(this.#context.nodes).filter((node) => !this.round.has(node))
  }

  /** The error that ends the stream, if every node has failed in this round and a retry cannot help. */
  verdict({ isPatient }: { readonly isPatient: boolean }): ClientError | undefined {
    const errors = [...this.round.values()].filter((error) => error !== undefined)
    const worst = errors.length < new Set(this.#context.nodes).size ? undefined : worstOf(errors)
    if (worst === undefined || isPermanent(worst)) return worst
    if (errors.every(({ code }) => ['bad-reply', 'other-chain', 'refused'].includes(code))) return worst
    return this.#hasAnswered || (isPatient && errors.some((each) => isTransient(each, false)))
      ? undefined
      : worst
  }

  /** Yields one node's blocks, until its stream ends or another node is ahead. @returns that node's error, if any. */
  async *read(node: string): AsyncGenerator<FollowedBlock, ClientError | undefined> {
    const { since, to } = this.#range
    const wanted = { namespace: this.#options.namespace, from: this.#next, since, to }
    let failure: ClientError | undefined
    /** Whether the stream has advanced since the last heartbeat. */
    let hasAdvanced = true
    this.retryMs = retryDefaultMs
    try {
      for await (const update of readUpdates(this.#context, node, wanted)) {
        this.#hasAnswered = true
        if (update.kind === 'heartbeat' && !hasAdvanced && (await this.#findAhead(node))) break
        hasAdvanced = update.kind !== 'heartbeat'
        yield* this.#apply(node, update)
        if (this.isOver) break
      }
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      failure = error
    }
    this.round.set(node, failure)
    return failure
  }

  async *#apply(node: string, update: StreamUpdate): AsyncGenerator<FollowedBlock> {
    const { namespace, onProgress } = this.#options
    const [next, genesisHash] = [this.#next, this.#genesisHash]
    if (update.kind === 'open') {
      requireChain(node, update.genesisHash, genesisHash)
      this.#genesisHash ??= update.genesisHash
    } else if (update.kind === 'retry') this.retryMs = Math.min(update.ms, retryMaxMs)
    else if (update.kind === 'position') {
      this.#next = Math.max(next ?? 0, update.height + 1)
      // A program that resumed from this report would get the messages before its start.
      const isInsideBlock = this.#next === this.#range.start?.height && this.#range.start.index > 0
      if (!isInsideBlock) await onProgress?.({ height: this.#next - 1, genesisHash })
    } else if (update.kind === 'block') {
      const { height } = update.block
      if (namespace === undefined && height > (next ?? height))
        throw unreadableEvent(node, `block ${next} is missing before block ${height}`)
      // A correct node never repeats a height, but nodes are not trusted here.
      if (height < (next ?? 0)) return
      this.#next = height + 1
      this.round.clear()
      const block = wantedOf(update.block, { ...this.#range, namespace })
      if (block !== undefined)
        yield genesisHash === undefined ? block : { ...block, genesisHash: genesisHash as Hash }
      await onProgress?.({ height, genesisHash })
    }
  }

  /** Prefers another node if one has the next block. A node that is partitioned from the validators keeps responding and
   *  sending heartbeats indefinitely. */
  async #findAhead(node: string): Promise<boolean> {
    const context = { ...this.#context, busyTimeoutMs: 0 }
    const others = context.endpoints.readOrder(context.nodes).filter((other) => other !== node)
    const answers = await Promise.all(others.map((other) => hasBlock(context, other, this.#next)))
    const ahead = others[answers.indexOf(true)]
    if (ahead === undefined) return false
    context.endpoints.prefer(ahead)
    this.round.clear()
    return true
  }
}

/** The part of a block that is in the requested range; undefined if there is none. */
function wantedOf(
  block: FollowedBlock,
  { start, since = 0, namespace }: Omit<StreamRange, 'to'> & Pick<Wanted, 'namespace'>,
): FollowedBlock | undefined {
  if (block.time < since) return undefined
  if (block.height !== start?.height || start.index === 0) return block
  const messages = block.messages.filter(({ index }) => index >= start.index)
  return messages.length > 0 || namespace === undefined ? { ...block, messages } : undefined
}

async function hasBlock(context: CallContext, node: string, height: number | undefined): Promise<boolean> {
  if (height === undefined) return false
  const reply = await tolerate(context, () =>
    unlessFrozen(context, node, (own) => requestJson(own, { path: '/v1/status', timeoutMs: askTimeoutMs })),
  )
  return !(reply instanceof ClientError) && (reply.body as NodeStatus).finalHeight >= height
}
