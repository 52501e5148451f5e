// Resends acknowledged messages to another node, oldest first and merged into few requests (protocol O5).
import type { MessageId } from '../../types/index.ts'
import { ClientError, isPruned } from '../core/errors.ts'
import type { CallContext, OneNode } from '../core/options.ts'
import { poll, within } from '../core/retries.ts'
import { overdueMs } from './finality.ts'
import {
  type Age,
  clearingNodeOf,
  type Lookup,
  lookUp,
  maxMessagesPerRequest,
  statusAfter,
  unsafeAmong,
} from './lookup.ts'
import type { Entry, SentLog } from './sent-log.ts'
import { mergedBytesMax, type Submission } from './submission.ts'

type Post = (submission: Submission) => Promise<void>

interface Resending {
  readonly log: Pick<SentLog, 'isOpen' | 'close'>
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

type Abandon = (ids: readonly MessageId[], why: string) => void

/** Resolves once the node has acknowledged all messages in `sent` that are not settled, or they have been reported (CL8).
 *  @returns the entries of which it got messages. @throws ClientError */
export async function resend(
  context: OneNode,
  { log, sent, before, post, isHandover }: Resending,
): Promise<ReadonlySet<Entry>> {
  const ages = agesOf(sent, log)
  const all = [...ages.keys()]
  if (!isHandover) await untilNonePending(context, before, 0)
  const lookup = await (isHandover
    ? untilNonePending(context, [...before, ...all], overdueMs)
    : lookUp(context, all))
  const { open } = lookup
  for (const id of all) if (!open.has(id)) log.close(id)
  const resent = new Set<Entry>()
  const unsettled = sent.filter(({ ids }) => ids.some((id) => open.has(id)))
  if (unsettled.length === 0) return resent
  const abandon: Abandon = (ids, why) => {
    const unreported = ids.filter((id) => log.isOpen(id))
    for (const id of ids) log.close(id)
    context.endpoints.reports.noteAbandoned(context.node, unreported, why)
  }
  const status = await statusAfter(context, lookup)
  const unsafe = await unsafeAmong(context, { open, status }, ages)
  for (const [id, state] of unsafe) if (state === 'settled') log.close(id)
  abandon(
    all.filter((id) => unsafe.get(id) === 'uncertain'),
    'they may be final in blocks that it has pruned; look them up at an archive node',
  )
  const parts: Part[] = []
  const expired: MessageId[] = []
  for (const entry of unsettled) {
    const { json, ids, isGroup } = entry
    const messages = (JSON.parse(json) as { expiresAt?: number | null }[]).flatMap((message, at) => {
      const id = ids[at] as MessageId
      if (!open.has(id) || unsafe.has(id)) return []
      if ((message.expiresAt ?? Infinity) > (status.finalHeight ?? 0))
        return { id, json: JSON.stringify(message) }
      expired.push(id)
      return []
    })
    if (messages.length > 0) resent.add(entry)
    if (isGroup && messages.length === ids.length) parts.push({ messages, isGroup, sizeBytes: 0 })
    else for (const message of messages) append(parts, message)
  }
  abandon(expired, 'their expiresAt has passed; look them up before you replace them')
  const to = {
    abandon,
    post: (submission: Submission) => post({ ...submission, clearedBy: clearingNodeOf(status) }),
  }
  for (const part of parts) await submitPart(to, part)
  return resent
}

/** Of the messages that may need a resend. If the application has sent one twice, the first time counts. */
function agesOf(sent: readonly Entry[], log: Resending['log']): Map<MessageId, Age> {
  const ages = new Map<MessageId, Age>()
  for (const { ids, age } of sent)
    for (const id of ids) if (log.isOpen(id) && !ages.has(id)) ages.set(id, age)
  return ages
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
 *  is isolated and reported. This also handles a node or proxy with a lower size limit. */
async function submitPart(
  to: { readonly post: Post; readonly abandon: Abandon },
  { messages, isGroup }: Pick<Part, 'messages' | 'isGroup'>,
): Promise<void> {
  const json = `[${messages.map((each) => each.json).join()}]`
  const content = { json, ids: messages.map(({ id }) => id), calls: [] }
  try {
    await to.post({ content: () => content, isGroup, copyCount: 1 })
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    const canSplit = !isGroup && messages.length > 1
    if (error.status !== 422 && !isPruned(error) && !(error.status === 413 && canSplit)) throw error
    if (!canSplit) return to.abandon(content.ids, error.message)
    const half = messages.length >> 1
    await submitPart(to, { messages: messages.slice(0, half), isGroup })
    await submitPart(to, { messages: messages.slice(half), isGroup })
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
