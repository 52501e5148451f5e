// Finds out whether a silent node is frozen. A frozen node accepts connections but responds to nothing, so without a probe
// it looks like one that is slow, or has nothing to send. A node whose disk has stalled counts as frozen too: it responds
// to the probe, but will have no new block.
import { tolerate } from './attempts.ts'
import type { Endpoint } from './endpoints.ts'
import { ClientError, Frozen } from './errors.ts'
import { exchange, isDiskStalled } from './exchange.ts'
import { forNode, type CallContext, type OneNode } from './options.ts'
import { SharedWork } from './shared-work.ts'
import { childOf, sleep } from './signals.ts'
import { suspicionMs } from './round-trip.ts'

/** A node counts as frozen if it has not responded by the time that another node has, which is asked later by the head
 *  start. So a slow link or a busy client makes no node look frozen. */
const headStartMs = { usual: 800, suspect: 250 } as const
const probeTimeoutMs = 5_000

const probes = new WeakMap<Endpoint, SharedWork<boolean>>()

/** Runs requests to one node, and cancels them if it is frozen while another of `context.nodes` responds.
 *  @throws ClientError `timeout` in that case. */
export function unlessFrozen<T>(
  context: CallContext,
  node: string,
  ask: (context: OneNode) => Promise<T>,
): Promise<T> {
  if (context.nodes.length < 2) return ask(forNode(context, node))
  const watch = childOf(context.signal)
  return new Promise<T>((resolve, reject) => {
    ask(forNode(context, node, watch.signal)).then(resolve, reject)
    void untilFrozen(context, node, watch.signal).then((isFrozen) => {
      if (isFrozen) reject(new Frozen('timeout', `${node} has stopped responding`, { node }))
    })
  }).finally(() => watch.abort())
}

/** Resolves to true once the node is frozen while another one responds, or to false once `signal` aborts.
 *  @param silenceMs how long the node may be silent before it is probed. */
export async function untilFrozen(
  context: CallContext,
  node: string,
  signal: AbortSignal,
  silenceMs: () => number = () => suspicionMs,
): Promise<boolean> {
  if (context.nodes.every((other) => other === node)) await sleep(Infinity, signal)
  const endpoint = context.endpoints.of(node)
  let waitMs = endpoint.isSuspect ? 0 : suspicionMs
  for (;;) {
    await sleep(waitMs, signal)
    if (signal.aborted) return false
    waitMs = Math.min(suspicionMs, silenceMs() - (performance.now() - endpoint.heardAtMs))
    if (waitMs > 0 && !endpoint.isSuspect) continue
    const shared = probes.get(endpoint) ?? new SharedWork<boolean>()
    probes.set(endpoint, shared)
    if (await shared.join(signal, (wanted) => probe(context, node, wanted)).catch(() => false)) return true
    waitMs = suspicionMs
  }
}

async function probe(context: CallContext, node: string, wanted: AbortSignal): Promise<boolean> {
  const endpoint = context.endpoints.of(node)
  const { heardAtMs, isSuspect } = endpoint
  const isHeard = () => endpoint.heardAtMs !== heardAtMs
  const done = childOf(wanted)
  const stalled = childOf(done.signal)
  const ping = async (each: string): Promise<boolean> => {
    if (each !== node) await sleep(isSuspect ? headStartMs.suspect : headStartMs.usual, stalled.signal)
    const own = { ...forNode(context, each, done.signal), onBytes: undefined }
    const reply = await tolerate(context, () =>
      exchange(own, { path: '/v1/status', timeoutMs: probeTimeoutMs }),
    )
    const { status, body } =
      reply instanceof ClientError
        ? { status: reply.code === 'bad-reply' ? reply.status : undefined, body: undefined }
        : reply
    if (isDiskStalled({ body })) {
      if (each === node) stalled.abort()
      throw new Error('no verdict')
    }
    if (stalled.signal.aborted && status === 200) return true
    if (isHeard() || status === 200) return !isHeard()
    throw new Error('no verdict')
  }
  const isFrozen = await Promise.any(context.nodes.map(ping)).catch(() => false)
  done.abort()
  if (isFrozen) context.endpoints.stalled(node)
  return isFrozen
}
