// One node's stream of final blocks, over Server-Sent Events.
import { ClientError } from '../transport/errors.ts'
import { errorOfReply, maxReplyBytes, replyOf, tooLarge } from '../transport/exchange.ts'
import { forNode, type CallContext, type OneNode } from '../transport/options.ts'
import { untilFrozen } from '../transport/probes.ts'
import { fromAnyNode } from '../transport/requests.ts'
import { childOf, onAbort } from '../transport/signals.ts'
import { chainHeader, nodeIdHeader, suspicionMs, RoundTrip } from '../transport/round-trip.ts'
import { unreachable } from '../transport/unreachable.ts'
import { type FollowedBlock, followedFromJson } from '../json/replies.ts'
import { EventReader, type ServerEvent } from './event-stream.ts'
import { isLagging } from './latest.ts'

/** Nodes send something at least every 15 seconds. */
const patience = { timeoutMs: 45_000, isHeld: false, isEndless: true }
/** The longer a stream has had no block, the less often its node is probed (protocol CL6). */
const probes = { idleShare: 1 / 4, maxMs: 10_000 }

export type StreamUpdate =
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
  readonly names: readonly string[] | undefined
}

/** Yields the events of one node's stream until it ends. After `heartbeatMs` without a heartbeat, any bytes count as one,
 *  so that a node cannot keep the caller from checking its progress. @throws ClientError, also if the node freezes or is behind. */
export async function* readUpdates(
  context: CallContext,
  node: string,
  wanted: Wanted,
  heartbeatMs: () => number,
): AsyncGenerator<StreamUpdate> {
  const stop = childOf(context.signal)
  const { signal } = stop
  let activeAtMs = performance.now()
  const silenceMs = () =>
    Math.min(probes.maxMs, Math.max(suspicionMs, probes.idleShare * (performance.now() - activeAtMs)))
  void untilFrozen(context, node, signal, silenceMs).then(() =>
    stop.abort(new Error('it has stopped responding')),
  )
  // Heartbeats reveal a node that falls behind later, but they take half a minute.
  void isLagging({ ...context, busyTimeoutMs: 0, signal }, node).then(
    (isBehind) => isBehind && stop.abort(new Error('it is behind another node')),
  )
  const own = forNode(context, node, signal)
  let roundTrip: RoundTrip | undefined
  try {
    const path = pathOf(wanted)
    const opened = await fromAnyNode(own, async () => {
      roundTrip?.close()
      roundTrip = new RoundTrip(own, patience)
      // A caller that has stopped reading takes no chunk either, so this also ends a stream that was left open.
      onAbort(roundTrip.signal, () => stop.abort(new Error(`silent for ${patience.timeoutMs / 1000} s`)))
      const response = await roundTrip.start(path, { headers: { accept: 'text/event-stream' } })
      const refusal = response.ok ? undefined : await replyOf(node, roundTrip, response)
      // A proxy's own response would be the same again.
      const status = response.headers.has(chainHeader) ? response.status : 0
      return { roundTrip, response, refusal, status, nodeId: response.headers.get(nodeIdHeader) ?? undefined }
    })
    const { response, refusal } = opened
    if (refusal !== undefined) throw errorOfReply({ ...refusal, path })
    const isOver = response.status === 204 && wanted.to !== Infinity
    if (!isOver) requireEvents(own, response)
    yield { kind: 'open', genesisHash: response.headers.get(chainHeader) ?? undefined }
    if (isOver) yield { kind: 'position', height: wanted.to }
    for await (const update of updatesIn(opened.roundTrip.chunksOf(response), own, heartbeatMs)) {
      if (update.kind === 'block') activeAtMs = performance.now()
      yield update
    }
  } catch (error) {
    throw signal.aborted ? unreachable(node, signal.reason) : error
  } finally {
    stop.abort()
    roundTrip?.close()
  }
}

async function* updatesIn(
  chunks: AsyncIterable<Uint8Array>,
  { node, now }: OneNode,
  heartbeatMs: () => number,
): AsyncGenerator<StreamUpdate> {
  const events = new EventReader(maxReplyBytes, () => tooLarge(node))
  let heartbeatAtMs = now()
  for await (const chunk of chunks) {
    for (const event of events.after(chunk))
      for (const update of meaningOf(event, node)) {
        if (update.kind === 'heartbeat') heartbeatAtMs = now()
        yield update
      }
    if (now() - heartbeatAtMs < heartbeatMs()) continue
    heartbeatAtMs = now()
    yield { kind: 'heartbeat' }
  }
}

function pathOf({ from, since, to, names = [] }: Wanted): string {
  const query = new URLSearchParams()
  if (from !== undefined) query.set('from', String(from))
  if (since !== undefined) query.set('since', String(since))
  if (to !== Infinity) query.set('to', String(to))
  for (const name of names) query.append('namespace', name)
  const text = query.toString()
  return `/v1/stream${text === '' ? '' : `?${text}`}`
}

function requireEvents({ node }: OneNode, { status, headers }: Response): void {
  const type = status === 200 ? headers.get('content-type') : `status ${status}`
  if (type === null || /^text\/event-stream\b/i.test(type)) return
  const sentence = `${node} does not respond like a DISEQ node: got ${type} instead of an event stream`
  throw new ClientError('bad-reply', sentence, { node, status })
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

export function unreadableEvent(node: string, why: string, cause?: unknown): ClientError {
  return new ClientError('bad-reply', `${node} sent a malformed event: ${why}`, { node, cause })
}
