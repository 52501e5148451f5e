// Resends acknowledged messages to another node, oldest first and merged into few requests (protocol O5).
import type { MessageId } from '../../types/index.ts'
import { ClientError } from '../core/errors.ts'
import type { CallContext, OneNode } from '../core/options.ts'
import { requestJson } from '../core/requests.ts'
import { poll, within } from '../core/retries.ts'
import type { NodeStatus } from '../json/replies.ts'
import { type KnownState, overdueMs, statesOf } from './finality.ts'
import type { Entry } from './sent-log.ts'
import { maxMessagesPerRequest, mergedBytesMax, type Submission } from './submission.ts'

/** Assumed minimum block interval, which gives a lower bound on an era's duration. */
const blockMinMs = 5
const statusRepeatsMax = 8

type Post = (submission: Submission) => Promise<void>

interface Resending {
  readonly sent: readonly Entry[]
  /** Older messages that cannot be resent. Any that are pending at the node are awaited first. */
  readonly before: readonly MessageId[]
  readonly post: Post
  /** Behind a load balancer, the next request may reach yet another node. So all pending messages are awaited, and only
   *  those that stay unknown are resent. */
  readonly isHandover: boolean
}

interface Resent {
  readonly id: MessageId
  readonly json: string
}

interface Part {
  readonly messages: Resent[]
  readonly isGroup: boolean
  sizeBytes: number
}

/** The states of the messages that are not settled. */
interface Lookup {
  readonly open: Map<MessageId, KnownState['state']>
  /** The nodes that have answered. */
  readonly nodeIds: Set<string | undefined>
}

/** Resolves once the node has acknowledged all messages in `sent` that can still become final.
 *  @returns the entries of those messages. @throws ClientError */
export async function resend(
  context: OneNode,
  { sent, before, post, isHandover }: Resending,
): Promise<ReadonlySet<Entry>> {
  const all = sent.flatMap(({ ids }) => ids)
  if (!isHandover) await untilNonePending(context, before, 0)
  const { open, nodeIds } = await (isHandover
    ? untilNonePending(context, [...before, ...all], overdueMs)
    : lookUp(context, all, 0))
  const resent = new Set<Entry>()
  const unsettled = sent.filter(({ ids }) => ids.some((id) => open.has(id)))
  if (unsettled.length === 0) return resent
  const { finalHeight = 0, firstHeight = 1, eraBlocks = 0, nodeId } = await statusOfAny(context, nodeIds)
  // A node that has pruned an era no longer knows its messages, so resending them would sequence them twice (E4).
  const mayBePruned = firstHeight > 1 || [...nodeIds].some((other) => other !== nodeId)
  const knownSinceMs = mayBePruned && eraBlocks > 0 ? context.now() - eraBlocks * blockMinMs : -Infinity
  const parts: Part[] = []
  for (const entry of unsettled) {
    const { json, ids, isGroup, atMs } = entry
    const messages = (JSON.parse(json) as { expiresAt?: number | null }[]).flatMap((message, at) => {
      const id = ids[at] as MessageId
      const state = open.get(id)
      if (state === undefined || (message.expiresAt ?? Infinity) <= finalHeight) return []
      return atMs >= knownSinceMs || state === 'pending' ? { id, json: JSON.stringify(message) } : []
    })
    if (messages.length > 0) resent.add(entry)
    if (isGroup && messages.length === ids.length) parts.push({ messages, isGroup, sizeBytes: 0 })
    else for (const message of messages) append(parts, message)
  }
  for (const part of parts) await submitPart(post, part)
  return resent
}

export async function statusOf(
  context: OneNode,
): Promise<Partial<NodeStatus> & { readonly nodeId: string | undefined }> {
  const { body, nodeId } = await requestJson(context, { path: '/v1/status' })
  return { ...(body as Partial<NodeStatus> | null), nodeId }
}

/** Behind a load balancer, only the status of the node that has looked messages up says what its "unknown" is worth. */
async function statusOfAny(context: OneNode, nodeIds: Lookup['nodeIds']): ReturnType<typeof statusOf> {
  for (let repeats = 0; ; repeats++) {
    const status = await statusOf(context)
    if (nodeIds.has(status.nodeId) || repeats === statusRepeatsMax) return status
  }
}

function append(parts: Part[], message: Resent): void {
  const last = parts.at(-1)
  const sizeBytes = message.json.length + 1
  const isOpen = last !== undefined && !last.isGroup && last.messages.length < maxMessagesPerRequest
  if (isOpen && last.sizeBytes + sizeBytes <= mergedBytesMax) {
    last.messages.push(message)
    last.sizeBytes += sizeBytes
  } else parts.push({ messages: [message], isGroup: false, sizeBytes })
}

/** A node refuses a whole request if one message is no longer valid, so a refused part is bisected until that message
 *  is isolated and dropped. This also handles a node or proxy with a lower size limit. */
async function submitPart(
  post: Post,
  { messages, isGroup }: Pick<Part, 'messages' | 'isGroup'>,
): Promise<void> {
  const json = `[${messages.map((each) => each.json).join()}]`
  const content = { json, ids: messages.map(({ id }) => id), calls: [] }
  try {
    await post({ content: () => content, isGroup, copyCount: 1 })
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    const canSplit = !isGroup && messages.length > 1
    if (error.status !== 422 && !(error.status === 413 && canSplit)) throw error
    if (!canSplit) return
    const half = messages.length >> 1
    await submitPart(post, { messages: messages.slice(0, half), isGroup })
    await submitPart(post, { messages: messages.slice(half), isGroup })
  }
}

/** @param waitMs how long the node gets to hear of a message. @throws ClientError `busy` after `busyTimeoutMs`. */
async function untilNonePending(
  context: OneNode,
  ids: readonly MessageId[],
  waitMs: number,
): Promise<Lookup> {
  const { node, busyTimeoutMs: timeoutMs } = context
  const isDone = ({ open }: Lookup) => ![...open.values()].includes('pending')
  // The first request is not retried, so that a failing node causes an immediate failover.
  let last = await lookUp(context, ids, waitMs)
  const ask = async (own: OneNode) => {
    last = await lookUp(own, [...last.open.keys()], waitMs)
    return isDone(last) || undefined
  }
  const wait = (own: CallContext) => poll(own, () => ask({ ...own, node }), { hasAnswered: false })
  if (isDone(last) || (await within(context, { timeoutMs, isWait: true }, wait))) return last
  throw new ClientError('busy', `${node} is busy: earlier messages of this client are still pending`, {
    node,
  })
}

/** @param waitMs how long all requests together may be held. */
async function lookUp(context: OneNode, ids: readonly MessageId[], waitMs: number): Promise<Lookup> {
  const lookup: Lookup = { open: new Map(ids.map((id) => [id, 'unknown'])), nodeIds: new Set() }
  const untilMs = context.now() + waitMs
  for (let at = 0; at < ids.length; at += maxMessagesPerRequest) {
    const some = ids.slice(at, at + maxMessagesPerRequest)
    const { states, nodeId } = await statesOf(context, some, {
      waitMs: Math.max(0, Math.round(untilMs - context.now())),
    })
    lookup.nodeIds.add(nodeId)
    for (const [index, { id = some[index] as MessageId, state }] of states.entries())
      if (state === 'pending' || state === 'unknown') lookup.open.set(id, state)
      else lookup.open.delete(id)
  }
  return lookup
}
