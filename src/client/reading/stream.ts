// Streams a network's final blocks over Server-Sent Events, with failover between nodes. Every block is delivered
// exactly once and in order, even if individual nodes or their proxies fail.
import type { Hash } from '../../types/index.ts'
import { childOf } from '../core/durations.ts'
import { ClientError, isInvalid, isPruned, isWithheld, requireChain } from '../core/errors.ts'
import { EventReader, type ServerEvent } from './event-stream.ts'
import { chunksOf, errorOfReply, genesisHashOf, maxReplyBytes, nodeIdOf, tooLarge } from '../core/exchange.ts'
import { unlessFrozen } from '../core/failover.ts'
import { type HttpOptions, requestJson } from '../core/requests.ts'
import { isLagging } from './latest.ts'
import { type FollowedBlock, followedFromJson, type NodeStatus } from '../json/replies.ts'
import { type FollowOptions, rangeOf, type StreamRange } from './stream-options.ts'
import { unreachable } from '../core/unreachable.ts'
import { isTransient } from '../writing/finality.ts'

const askTimeoutMs = 5_000

interface Followed {
  /** Index of the current node, modulo the number of nodes. */
  readonly at: number
  /** The height that the client is waiting for. */
  readonly next: number | undefined
  readonly genesisHash: string | undefined
}

/** Idle timeout, after which the client fails over. Nodes send something at least every 15 seconds. */
const silenceTimeoutMs = 45_000
const retryDefaultMs = 1_000
const retryMaxMs = 30_000

/** Yields each block once, in height order, until `signal` aborts. Nodes that go down are retried indefinitely.
 *  @throws ClientError if a node refuses the request, none responds at the start (busy nodes get `busyTimeoutMs`), or
 *  all responses are malformed; `other-chain` if a node is on a different chain. */
export async function* followBlocks(
  http: HttpOptions,
  options: FollowOptions,
): AsyncGenerator<FollowedBlock> {
  const { nodes } = http
  const { signal, namespace, onProgress } = options
  const { start, since, to } = rangeOf(options)
  const startedAt = http.now()
  let { genesisHash } = options
  let next = start?.height
  let hasAnswered = false
  /** Counts of consecutive nodes that did not respond, that sent malformed data, and that had nothing new. */
  let failures = 0
  let unreadable = 0
  let idle = 0
  /** Consecutive nodes that have pruned the next block or denied access. */
  let withheld = 0
  /** The last error from a node that may still serve the block. */
  let lastError: ClientError | undefined
  for (
    let turn = nodes.indexOf(http.health.inOrder(nodes)[0] ?? '');
    !isAborted(signal) && (next ?? 0) <= to;
    turn++
  ) {
    const node = nodes[turn % nodes.length] ?? ''
    let retryMs = retryDefaultMs
    /** Whether the stream has advanced since the last heartbeat. */
    let hasAdvanced = true
    try {
      for await (const update of readUpdates(http, node, { signal, namespace, from: next, since, to })) {
        failures = 0
        hasAnswered = true
        if (update.kind === 'open') {
          withheld = 0
          requireChain(node, update.genesisHash, genesisHash)
          genesisHash ??= update.genesisHash
        } else if (update.kind === 'retry') retryMs = Math.min(update.ms, retryMaxMs)
        else if (update.kind === 'heartbeat') {
          const steps = hasAdvanced ? 0 : await stepsToAhead(http, { at: turn, next, genesisHash })
          hasAdvanced = false
          if (steps === 0) continue
          turn += steps - 1
          idle = -1
          break
        } else if (update.kind === 'position') {
          hasAdvanced = true
          next = Math.max(next ?? 0, update.height + 1)
          await onProgress?.({ height: next - 1, genesisHash })
          if (next > to) return
        } else {
          hasAdvanced = true
          const { height } = update.block
          if (namespace === undefined && next !== undefined && height > next)
            throw unreadableEvent(node, `block ${next} is missing before block ${height}`)
          // A correct node never repeats a height, but nodes are not trusted here.
          if (next !== undefined && height < next) continue
          next = height + 1
          idle = 0
          unreadable = 0
          const block = wantedOf(update.block, { start, since, namespace })
          if (block !== undefined)
            yield genesisHash === undefined ? block : { ...block, genesisHash: genesisHash as Hash }
          await onProgress?.({ height, genesisHash })
          if (next > to) return
        }
      }
    } catch (error) {
      if (isAborted(signal)) return
      if (!(error instanceof ClientError) || error.code === 'other-chain') throw error
      withheld = isWithheld(error) ? withheld + 1 : 0
      if (isInvalid(error) || withheld >= nodes.length) throw error
      failures += 1
      if (error.code === 'bad-reply') unreadable += 1
      if (withheld === 0) lastError = error
      const reason = lastError ?? error
      const mayRetry = isTransient(reason, hasAnswered) && http.now() - startedAt < http.busyTimeoutMs
      if (!hasAnswered && failures >= nodes.length && !mayRetry) throw reason
      if (unreadable >= nodes.length) throw error
    }
    idle += 1
    // Fail over immediately, and pause only after a full round without progress.
    if (idle >= nodes.length && !isAborted(signal)) await http.sleep(retryMs, signal)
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

function isAborted(signal: AbortSignal | undefined): boolean {
  return signal?.aborted === true
}

type StreamUpdate =
  | { readonly kind: 'open'; readonly genesisHash: string | undefined }
  | { readonly kind: 'retry'; readonly ms: number }
  | { readonly kind: 'heartbeat' }
  /** A progress marker: all blocks up to this height have been delivered. */
  | { readonly kind: 'position'; readonly height: number }
  | { readonly kind: 'block'; readonly block: FollowedBlock }

interface Wanted {
  readonly from: number | undefined
  readonly since: number | undefined
  readonly to: number
  readonly namespace: FollowOptions['namespace'] | undefined
  readonly signal: AbortSignal | undefined
}

/** Yields the events of one node's stream until it ends. */
async function* readUpdates(http: HttpOptions, node: string, options: Wanted): AsyncGenerator<StreamUpdate> {
  const controller = childOf(options.signal)
  void http.health
    .untilFrozen(http, node, controller.signal)
    .then(() => controller.abort(new Error('it has stopped responding')))
  // Heartbeats reveal a node that falls behind later, but they take half a minute.
  void isLagging({ ...http, busyTimeoutMs: 0, signal: controller.signal }, node).then(
    (isBehind) => isBehind && controller.abort(new Error('it is behind another node')),
  )
  const silence = new Silence(() => controller.abort(new Error(`silent for ${silenceTimeoutMs / 1000} s`)))
  try {
    const response = await open(http, node, options, controller.signal)
    yield { kind: 'open', genesisHash: genesisHashOf(response) }
    if (response.status === 204) yield { kind: 'position', height: options.to }
    if (response.body === null) return
    const events = new EventReader(maxReplyBytes, () => tooLarge(node))
    for await (const chunk of chunksOf(response.body)) {
      silence.heard()
      http.health.heard(node)
      for (const event of events.after(chunk)) yield* meaningOf(event, node)
    }
  } catch (error) {
    throw error instanceof ClientError ? error : unreachable(node, error)
  } finally {
    silence.end()
    controller.abort()
  }
}

async function open(
  { fetch, health }: HttpOptions,
  node: string,
  { from, since, to, namespace }: Wanted,
  signal: AbortSignal,
): Promise<Response> {
  const query = new URLSearchParams()
  if (from !== undefined) query.set('from', String(from))
  if (since !== undefined) query.set('since', String(since))
  if (to !== Infinity) query.set('to', String(to))
  for (const name of [namespace ?? []].flat()) query.append('namespace', name)
  const text = query.toString()
  const path = `/v1/stream${text === '' ? '' : `?${text}`}`
  let response: Response
  for (let repeats = 0; ; repeats++) {
    response = await fetch(`${node}${path}`, { signal, headers: { accept: 'text/event-stream' } })
    if (genesisHashOf(response) === undefined) break
    health.balancers.heard(node, nodeIdOf(response))
    if (!isPruned(response) || !health.balancers.isWorthRepeating(node, 'pruned', repeats)) break
    await response.body?.cancel()
  }
  const { status, statusText, headers } = response
  if (status === 204 && to !== Infinity) return response
  if (status !== 200) {
    const body = await response.json().catch(() => undefined)
    throw errorOfReply({ status, statusText, body, node, path })
  }
  const type = headers.get('content-type')
  if (type !== null && !/^text\/event-stream\b/i.test(type)) {
    const sentence = `${node} does not respond like a DISEQ node: got ${type} instead of an event stream`
    throw new ClientError('bad-reply', sentence, { node, status })
  }
  return response
}

function* meaningOf({ id, name, data, retryMs }: ServerEvent, node: string): Generator<StreamUpdate> {
  if (retryMs !== undefined) yield { kind: 'retry', ms: retryMs }
  else if (id === undefined && data === undefined) yield { kind: 'heartbeat' }
  if (name === 'block' && data !== undefined) yield { kind: 'block', block: blockOf(data, node) }
  else if (data === undefined && id !== undefined && /^\d{1,15}$/.test(id))
    yield { kind: 'position', height: Number(id) }
}

function blockOf(data: string, node: string): FollowedBlock {
  try {
    const block = followedFromJson(data)
    if (Number.isSafeInteger(block.height) && block.height >= 0) return block
  } catch (error) {
    throw unreadableEvent(node, 'its data is not a block', error)
  }
  throw unreadableEvent(node, 'its block has no height')
}

function unreadableEvent(node: string, why: string, cause?: unknown): ClientError {
  return new ClientError('bad-reply', `${node} sent a malformed event: ${why}`, { node, cause })
}

/** An idle timer: calls `end` unless `heard` is called in time. */
class Silence {
  readonly #end: () => void
  #timer: ReturnType<typeof setTimeout>

  constructor(end: () => void) {
    this.#end = end
    this.#timer = setTimeout(end, silenceTimeoutMs)
  }

  heard(): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(this.#end, silenceTimeoutMs)
  }

  end(): void {
    clearTimeout(this.#timer)
  }
}

/** The distance from the current node to the next one that has finalized the block; 0 if none has. A node
 *  that is partitioned from the validators keeps responding and sending heartbeats indefinitely. */
async function stepsToAhead(http: HttpOptions, followed: Followed): Promise<number> {
  const { nodes } = http
  const others = nodes.slice(1).map((_, at) => nodes[(followed.at + at + 1) % nodes.length] ?? '')
  const answers = await Promise.all(
    others.map((node) => hasBlock({ ...http, busyTimeoutMs: 0 }, node, followed)),
  )
  return answers.indexOf(true) + 1
}

async function hasBlock(http: HttpOptions, node: string, { next, genesisHash }: Followed): Promise<boolean> {
  if (next === undefined) return false
  try {
    const reply = await unlessFrozen(http, node, (own) =>
      requestJson(own, { path: '/v1/status', timeoutMs: askTimeoutMs }),
    )
    const isOther = genesisHash !== undefined && (reply.genesisHash ?? genesisHash) !== genesisHash
    return !isOther && (reply.body as NodeStatus).finalHeight >= next
  } catch {
    // Treat an unresponsive node as not ahead.
    return false
  }
}
