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

/** After this long without traffic, the anchor is refreshed before the next write. A stale anchor gives new messages a
 *  low `since`, which a node that prunes blocks may refuse. */
const idleMs = 10_000

/** Why a link ends although its node has not failed. `stale`: the anchor must be refreshed. `refused`: another node
 *  should be tried. */
export type LinkEnd = 'stale' | 'refused'

/** Runs until the link must end. @throws ClientError if the node fails. */
export async function write(link: Link): Promise<LinkEnd | undefined> {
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
async function idle(link: Link, resumeAtMs: number): Promise<LinkEnd | undefined> {
  const { now, sleep, nodes } = link.sending.context
  if (link.refused.size > 0) return 'refused'
  if (resumeAtMs === Infinity) return void (await link.writerBell.wait())
  // If the pause is long and there are other nodes, end the link instead of waiting, because one of them may accept the
  // entry sooner.
  const leaveAtMs =
    resumeAtMs - now() > patienceMs && nodes.length > 1 ? link.startedAtMs + 4 * pollMs : Infinity
  if (now() >= leaveAtMs) return 'refused'
  const pause = childOf(link.signal)
  await Promise.race([link.writerBell.wait(), sleep(Math.min(resumeAtMs, leaveAtMs) - now(), pause.signal)])
  pause.abort()
  return undefined
}

function sendEntries(link: Link, entries: readonly Entry[]): Promise<LinkEnd | undefined> {
  return link.ask(async (own) => {
    if (mayHaveOldAnchor(link) && entries.some(({ copies }) => copies === 0))
      link.isAtTip = (await shakeHands(own, link.sending.anchor, new Set())).isAtTip
    return holdBack(link, entries) ? undefined : post(own, link, entries)
  })
}

/** Whether to refresh the anchor before a message's first write. That write fixes the message's `since` for all
 *  resends, and a node that prunes blocks refuses a `since` that is too old. */
function mayHaveOldAnchor({ hasAcknowledged, isAtTip, activeAtMs, sending }: Link): boolean {
  return (hasAcknowledged && !isAtTip) || sending.context.now() - activeAtMs > idleMs
}

/** Yields for a few microtasks, so that callers whose calls have just resolved can make their next ones, which then
 *  share a request. A timer would do that too, but would add a millisecond to every call of a sequential program. */
async function yieldToCallers(): Promise<void> {
  for (let turn = 0; turn < 16; turn++) await undefined
}

/** Withholds new unsigned messages from a node that may lack the latest blocks, because it could accept a duplicate as
 *  new. Entries whose call has already failed are exempt: nobody would get their `duplicate` error, and withholding
 *  them would block later calls indefinitely.
 *  @returns whether one of `entries` was withheld. */
function holdBack(link: Link, entries: readonly Entry[]): boolean {
  const { node, isAtTip, sending } = link
  const needsDuplicateCheck = ({ isNew, hasFailed, plain }: Entry) => isNew && !hasFailed && plain.length > 0
  if (isAtTip || !sending.queue.refusesRepeats || !entries.some(needsDuplicateCheck)) return false
  const sentence = `${node} may lack the latest blocks, so it cannot tell whether an unsigned message is a repeat; use another node, or set repeatsAreRetries`
  const pause = { askedMs: pollMs, isThrottled: false, isOfProxy: false }
  const busy = new Busy(new ClientError('busy', sentence, { node }), pause)
  link.refuse([...link.due].filter(needsDuplicateCheck), busy)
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

/** Sends one HTTP request. Once it has started, the messages count as possibly stored, unless the outcome proves
 *  otherwise: no connection was made, or the link's own node refused them. */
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
    // A proxy has sent this request twice. The first attempt's response was lost, so it counts as one more possible
    // copy.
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

/** Whether the messages may be stored despite an error response. If the response is not from the link's node, a proxy
 *  may have tried that node first; only a 413 rules that out, because a size limit applies to every attempt. If it is
 *  from the link's node, that node may have stored some messages before a 503, or all of them before a 408. */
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
  // Programs may pass a mock `fetch` in their tests. Its ids are accepted if it reports no genesis hash, and they do
  // not look like real ids.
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

/** After a resend, a message that the node lists as a duplicate may be the client's own earlier copy. This looks up
 *  the positions of such messages: one that was final before the first attempt is a real duplicate. */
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
