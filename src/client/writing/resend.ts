// Resends acknowledged messages to another node after a failover, oldest first and merged into few requests (protocol
// O5).
import type { MessageId } from '../../types/index.ts'
import { ClientError } from '../core/errors.ts'
import { type HttpOptions, requestJson } from '../core/requests.ts'
import type { NodeStatus } from '../json/replies.ts'
import { type Acknowledged, maxMessagesPerRequest, mergedBytesMax, submitTo } from './submission.ts'
import { askUntil, type KnownState, statesOf } from './finality.ts'

/** Assumed minimum block interval, which gives a lower bound on an era's duration. */
const blockMinMs = 5

interface Part {
  /** Messages as JSON. */
  readonly messages: string[]
  readonly isGroup: boolean
  sizeBytes: number
}

/** Resolves once the node has acknowledged all messages in `sent` that can still become final.
 *  @param before older messages that cannot be resent. Any that are pending at the node are awaited first.
 *  @throws ClientError */
export async function resend(
  options: HttpOptions,
  node: string,
  { sent, before }: { readonly sent: readonly Acknowledged[]; readonly before: readonly MessageId[] },
): Promise<void> {
  const http = { ...options, nodes: [node] }
  await untilNonePending(http, before)
  const states = await statesAt(
    http,
    sent.flatMap(({ ids }) => ids),
  )
  const isOpen = (id: MessageId) => ['pending', 'unknown'].includes(states.get(id) ?? 'unknown')
  const open = sent.filter(({ ids }) => ids.some(isOpen))
  if (open.length === 0) return
  const { genesisHash, finalHeight = 0, firstHeight = 1, eraBlocks = 0 } = await statusOf(http)
  // A node that has pruned an era no longer knows its messages, so resending them would sequence them twice (E4).
  const knownSinceMs = firstHeight > 1 && eraBlocks > 0 ? http.now() - eraBlocks * blockMinMs : -Infinity
  const parts: Part[] = []
  for (const { json, ids, isGroup, atMs, genesisHash: chain } of open) {
    if (chain !== undefined && genesisHash !== undefined && chain !== genesisHash) continue
    const messages = (JSON.parse(json) as { expiresAt?: number | null }[]).filter(({ expiresAt }, at) => {
      const id = ids[at]
      if (id === undefined || !isOpen(id) || (expiresAt ?? Infinity) <= finalHeight) return false
      return atMs >= knownSinceMs || states.get(id) === 'pending'
    })
    const texts = messages.map((message) => JSON.stringify(message))
    if (isGroup && texts.length === ids.length) parts.push({ messages: texts, isGroup, sizeBytes: 0 })
    else for (const text of texts) append(parts, text)
  }
  for (const part of parts) await submitPart(http, node, part)
}

export async function statusOf(http: HttpOptions): Promise<Partial<NodeStatus>> {
  return (await requestJson(http, { path: '/v1/status' })).body ?? {}
}

function append(parts: Part[], message: string): void {
  const last = parts.at(-1)
  const sizeBytes = message.length + 1
  const isOpen = last !== undefined && !last.isGroup && last.messages.length < maxMessagesPerRequest
  if (isOpen && last.sizeBytes + sizeBytes <= mergedBytesMax) {
    last.messages.push(message)
    last.sizeBytes += sizeBytes
  } else parts.push({ messages: [message], isGroup: false, sizeBytes })
}

/** A node refuses a whole request if one message is no longer valid, so a refused part is bisected until that message
 *  is isolated and dropped. This also handles a node or proxy with a lower size limit. */
async function submitPart(
  http: HttpOptions,
  node: string,
  { messages, isGroup }: Pick<Part, 'messages' | 'isGroup'>,
): Promise<void> {
  try {
    await submitTo(http, node, { json: `[${messages.join()}]`, isGroup }, true)
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    const canSplit = !isGroup && messages.length > 1
    if (error.status !== 422 && !(error.status === 413 && canSplit)) throw error
    if (!canSplit) return
    const half = messages.length >> 1
    await submitPart(http, node, { messages: messages.slice(0, half), isGroup })
    await submitPart(http, node, { messages: messages.slice(half), isGroup })
  }
}

async function untilNonePending(http: HttpOptions, ids: readonly MessageId[]): Promise<void> {
  const [node = ''] = http.nodes
  const retryBudget = { deadline: http.now() + http.busyTimeoutMs, hasAnswered: false }
  const ask = async () => ([...(await statesAt(http, ids)).values()].includes('pending') ? undefined : true)
  // The first request is not retried, so that a failing node causes an immediate failover.
  if ((await ask()) ?? (await askUntil(http, retryBudget, ask))) return
  throw new ClientError('busy', `${node} is busy: earlier messages of this client are still pending`, {
    node,
  })
}

async function statesAt(
  http: HttpOptions,
  ids: readonly MessageId[],
): Promise<Map<MessageId, KnownState['state']>> {
  const states = new Map<MessageId, KnownState['state']>()
  for (let at = 0; at < ids.length; at += maxMessagesPerRequest) {
    const reply = await statesOf(http, ids.slice(at, at + maxMessagesPerRequest), { startAt: 0, waitMs: 0 })
    for (const { id, state } of reply.states) states.set(id, state)
  }
  return states
}
