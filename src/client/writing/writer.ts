// A link's writer: posts the oldest entries that the node lacks, one request at a time, and records the responses.
import { isHexOf } from '../../core/codec/index.ts'
import type { MessageId } from '../../core/types/index.ts'
import { withoutInstance } from '../transport/balancers.ts'
import { Busy, ClientError } from '../transport/errors.ts'
import {
  bodyOf,
  exchange,
  isDiskStalled,
  problemOf,
  type ReceivedReply,
  type Reply,
} from '../transport/exchange.ts'
import type { OneNode } from '../transport/options.ts'
import { failureOf, fromAnyNode, whileBusy } from '../transport/requests.ts'
import { pollMs } from '../transport/retries.ts'
import { childOf } from '../transport/signals.ts'
import { isUnsent } from '../transport/unreachable.ts'
import type { MessageState } from '../json/replies.ts'
import { type Entry, idsOf, type Part } from './entry.ts'
import { isAfterFailure, type Link, patienceMs, requestBytesMax, shakeHands } from './link.ts'
import { lookUp, watermarkOf } from './lookup.ts'
import { onRefusal } from './refusals.ts'

/** After this time without traffic, the anchor is too old to say how old a new message is. */
const idleMs = 10_000

/** Why a link ends although its node has not failed: it needs a newer anchor, or another node should get its turn. */
export type Leaving = 'stale' | 'refused'

/** Runs until the link must end. @throws ClientError if the node fails. */
export async function write(link: Link): Promise<Leaving | undefined> {
  const { context } = link.sending
  while (!link.signal.aborted) {
    if (link.due.size === 0) link.requestBytes = requestBytesMax
    if (link.held.size === 0 && link.due.size > 0) {
      if (link.hasUnprovenRejection) return 'refused'
      if (context.now() - link.activeAtMs > idleMs) return 'stale'
    }
    const { entries, resumeAtMs } = link.nextRequest()
    const leaving = await (entries.length === 0 ? idle(link, resumeAtMs) : sendEntries(link, entries))
    if (leaving !== undefined) return leaving
    await yieldToCallers()
  }
  return undefined
}

/** Waits until there may be something to send. @param resumeAtMs when the first pause of an entry ends. */
async function idle(link: Link, resumeAtMs: number): Promise<Leaving | undefined> {
  const { now, sleep, nodes } = link.sending.context
  if (link.refused.size > 0) return 'refused'
  if (resumeAtMs === Infinity) return void (await link.writerBell.wait())
  // Another node may recover during a long pause, so the link does not wait that out.
  const leaveAtMs =
    resumeAtMs - now() > patienceMs && nodes.length > 1 ? link.startedAtMs + 4 * pollMs : Infinity
  if (now() >= leaveAtMs) return 'refused'
  const pause = childOf(link.signal)
  await Promise.race([link.writerBell.wait(), sleep(Math.min(resumeAtMs, leaveAtMs) - now(), pause.signal)])
  pause.abort()
  return undefined
}

function sendEntries(link: Link, entries: readonly Entry[]): Promise<Leaving | undefined> {
  return link.ask(async (own) => {
    if (mayHaveOldAnchor(link) && entries.some(({ copies }) => copies === 0))
      link.isAtTip = (await shakeHands(own, link.sending.anchor, new Set())).isAtTip
    return holdBack(link, entries) ? undefined : post(own, link, entries)
  })
}

/** A message keeps the age that the anchor gives its first write, and a pruning node refuses one that looks old. */
function mayHaveOldAnchor({ hasAcknowledged, isAtTip, activeAtMs, sending }: Link): boolean {
  return (hasAcknowledged && !isAtTip) || sending.context.now() - activeAtMs > idleMs
}

/** Lets the callers that were just woken make their next calls, so that those share a request. A result takes a few
 *  microtasks to reach a program, and a timer would cost a sequential one a millisecond per call. */
async function yieldToCallers(): Promise<void> {
  for (let turn = 0; turn < 16; turn++) await undefined
}

/** Keeps new plain messages from a node that could take a repeat for a new message. A call that has ended needs no
 *  verdict, and holding its messages back would block later calls without a limit.
 *  @returns whether it has done so for one of `entries`. */
function holdBack(link: Link, entries: readonly Entry[]): boolean {
  const { node, isAtTip, sending } = link
  const needsVerdict = ({ isNew, hasFailed, plain }: Entry) => isNew && !hasFailed && plain.length > 0
  if (isAtTip || !sending.queue.refusesRepeats || !entries.some(needsVerdict)) return false
  const sentence = `${node} may lack the latest blocks, so it cannot tell whether an unsigned message is a repeat; use another node, or set repeatsAreRetries`
  const pause = { askedMs: pollMs, isThrottled: false, isOfProxy: false }
  const busy = new Busy(new ClientError('busy', sentence, { node }), pause)
  link.refuse([...link.due].filter(needsVerdict), busy)
  return true
}

/** Posts the entries, and repeats that while the whole node is busy or a load balancer picks another. */
async function post(context: OneNode, link: Link, entries: readonly Entry[]): Promise<'stale' | undefined> {
  let parts: readonly Part[] = []
  const send = () => {
    parts = entries
      .filter((entry) => link.due.has(entry) && !isAfterFailure(entry))
      .map((entry) => ({ entry, indexes: entry.toSend }))
    return parts.length === 0
      ? Promise.resolve({ status: 202 } as ReceivedReply)
      : postOnce(context, link, parts)
  }
  const isOfOtherNode = (reply: Reply) =>
    reply.status === 412 && withoutInstance(reply.nodeId) !== withoutInstance(link.nodeId)
  const refusal = await whileBusy(context, async () => {
    const reply = await fromAnyNode(context, send, (each) => (isOfOtherNode(each) ? 'other-node' : undefined))
    if (reply.status < 300) return undefined
    const error = failureOf(context, reply, '/v1/messages')
    if (error instanceof Busy && (error.isOfProxy || !error.isThrottled)) throw error
    return { error }
  })
  return refusal && onRefusal(context, link, parts, refusal.error)
}

/** One HTTP request. From its start the node may have the messages, unless that node itself refuses them. */
async function postOnce(context: OneNode, link: Link, parts: readonly Part[]): Promise<ReceivedReply> {
  const { queue, anchor } = link.sending
  const texts: string[] = []
  let since = Infinity
  for (const { entry, indexes } of parts) {
    entry.beginWrite(anchor.height)
    since = Math.min(since, entry.since)
    for (const at of indexes) texts.push(entry.textOf(at))
  }
  const { options, isNew } = (parts[0] as Part).entry
  const readReceipt = isNew ? options.readReceipt : undefined
  const path = `/v1/messages?${options.isGroup ? 'group=true&' : ''}${readReceipt ? 'receipt=true&' : ''}since=${since}`
  let outcome: { readonly mayBeStored: boolean } | undefined = { mayBeStored: true }
  try {
    const request = { path, json: `[${texts.join()}]`, requestId: link.nextRequestId() }
    const reply = await exchange(context, request).catch((error: unknown) => {
      outcome = { mayBeStored: !(error instanceof ClientError && isUnsent(error)) }
      throw error
    })
    // The client has not seen the response to the proxy's earlier attempt.
    if (reply.isRepeated) for (const { entry } of parts) entry.copies += 1
    if (reply.status >= 300) {
      outcome = { mayBeStored: mayHaveStored(link, reply) }
      return reply
    }
    readReceipt?.(reply)
    const listed = duplicatesByPart(context, reply, parts)
    await findEarlierCopies(context, link, parts, { listed, minHeight: reply.minHeight ?? 1 })
    outcome = undefined
    onAcknowledged(link, parts, reply, listed)
    return reply
  } finally {
    for (const { entry } of parts) {
      if (outcome !== undefined) entry.endWrite(outcome)
      queue.afterWrite(entry, link.node)
    }
  }
}

/** A proxy may have tried the link's node before it sent its own error, or another node's. A size limit is the exception,
 *  because it applies to every attempt. The node itself may have stored a part before a 503, and all before a 408. */
function mayHaveStored(link: Link, { nodeId, status, body }: Reply): boolean {
  if (nodeId !== link.nodeId) return status !== 413
  const isRefusal = status >= 400 && status < 500 && status !== 408
  const isUnready = problemOf(body).code === 'no-validator' && !isDiskStalled({ body })
  return !(isRefusal || isUnready || Object(body).nothingStored === true)
}

/** Checks that the response acknowledges the ids that were sent, because a cache or a proxy may repeat an earlier response.
 *  @returns the messages of each part that the node already had. @throws ClientError */
function duplicatesByPart({ endpoints }: OneNode, reply: Reply, parts: readonly Part[]): number[][] {
  const { ids, duplicates } = bodyOf<{ readonly ids: MessageId[]; readonly duplicates?: unknown }>(
    reply,
    'ids',
  )
  // The test doubles that programs pass as `fetch` name no chain, and make up names that cannot pass for ids.
  const isMadeUp = (id: unknown) =>
    endpoints.genesisHash === undefined && typeof id === 'string' && !isHexOf(id, 32)
  const known = new Set(Array.isArray(duplicates) ? duplicates : [])
  const count = parts.reduce((sum, { indexes }) => sum + indexes.length, 0)
  const invalid = () =>
    new ClientError('bad-reply', `${reply.node} acknowledged other messages than those sent`, reply)
  if (!Array.isArray(ids) || ids.length !== count) throw invalid()
  let position = 0
  return parts.map(({ entry, indexes }) =>
    indexes.filter((at) => {
      const id = ids[position] as MessageId
      if (id !== entry.ids[at]) {
        if (entry.ids[at] !== undefined && !isMadeUp(id)) throw invalid()
        entry.states[at] = { ...(entry.states[at] as MessageState), id }
      }
      return known.has(position++)
    }),
  )
}

/** A duplicate may be the client's own copy. It is not if it was final before the first attempt, so this looks those up. */
async function findEarlierCopies(
  context: OneNode,
  { sending: { anchor } }: Link,
  parts: readonly Part[],
  { listed, minHeight }: { readonly listed: readonly number[][]; readonly minHeight: number },
): Promise<void> {
  const isAmbiguous = ({ isNew, copies, retried, firstHeight }: Entry) =>
    isNew && (copies > 1 || retried !== undefined) && minHeight < firstHeight
  const asked = parts.flatMap(({ entry }, at) =>
    listed[at]?.length && isAmbiguous(entry) ? { entry, indexes: listed[at] } : [],
  )
  if (asked.length === 0) return
  const { states } = await lookUp(context, anchor, { ids: idsOf(asked), isProven: false })
  let position = 0
  for (const { entry, indexes } of asked)
    entry.notePositions(new Map(indexes.map((at) => [at, states[position++] ?? {}])))
}

function onAcknowledged(link: Link, parts: readonly Part[], reply: Reply, listed: readonly number[][]): void {
  const { context, anchor } = link.sending
  const nowMs = context.now()
  if (link.held.size === 0) link.headSinceMs = nowMs
  link.activeAtMs = nowMs
  link.hasAcknowledged = true
  link.watermark = watermarkOf(reply)
  for (const [at, { entry }] of parts.entries()) {
    entry.endAcknowledged(listed[at] ?? [])
    if (!entry.revokedBy?.has(link.node)) {
      entry.stuckSinceMs = undefined
      if (entry.state === 'unknown') entry.moveTo('acknowledged')
    }
    entry.refusals?.delete(link.node)
    if (anchor.sets !== undefined && entry.isNew && entry.repeats.length > 0) link.hasUnprovenRejection = true
    if (link.due.delete(entry)) link.held.set(entry, reply.ticket ?? Infinity)
    if (link.isAwaited(entry)) link.watcherBell.ring()
  }
}
