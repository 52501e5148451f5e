// Resends acknowledged messages to another node, oldest first and merged into few requests (protocol O5).
import type { MessageId } from '../../types/index.ts'
import { ClientError, cancelled, isPruned, TooOldToResend } from '../core/errors.ts'
import type { CallContext, OneNode } from '../core/options.ts'
import { poll, pollMs, within } from '../core/retries.ts'
import { askAll } from '../core/survey.ts'
import { oldestOf } from './copies.ts'
import { lookUp, maxMessagesPerRequest } from './lookup.ts'
import type { Entry, SentLog } from './sent-log.ts'
import { readStatus } from './status.ts'
import { maySplitAt, mergedBytesMax, type Submission } from './submission.ts'

interface ResendPlan {
  readonly log: Pick<SentLog, 'isOpen' | 'close' | 'takeUnchecked'>
  readonly sent: readonly Entry[]
  /** Older messages that cannot be resent. Any that are pending at the node are awaited first, and unknown ones are reported. */
  readonly before: readonly MessageId[]
  readonly post: (submission: Submission) => Promise<void>
}

interface Resent {
  readonly id: MessageId
  readonly json: string
  readonly entry: Entry
}

interface Part {
  readonly messages: Resent[]
  readonly isGroup: boolean
  sizeBytes: number
}

const tooOld = 'they may be final in blocks that it has pruned; look them up at an archive node'

/** How often a group is offered again, for about 3 s, to a node that refuses it and reports none of it as pending. */
const groupRepeatsMax = 3_000 / pollMs
/** The count for each node. It outlasts a call, whose timeout may be shorter. */
const groupRepeats = new WeakMap<Entry, Record<string, number>>()

/** A node's first refusal of messages as too old. It makes the client fail over, because another node may still have their
 *  blocks. After the node's second refusal, the client reports the messages instead. */
export class FirstRefusal extends TooOldToResend {}

/** Resolves once the node has acknowledged all messages in `sent` that are not settled, or they have been reported (CL8).
 *  @throws ClientError */
export async function resend(context: OneNode, resending: ResendPlan): Promise<void> {
  const { log, sent, before } = resending
  const unknown = new Set(await untilNonePending(context, before))
  const overtaken = log.takeUnchecked(before).filter((id) => unknown.has(id))
  context.endpoints.reports.noteUnordered(context.node, overtaken)
  const all = [...new Set(sent.flatMap(({ ids, isGroup }) => dueOf(ids, isGroup, (id) => log.isOpen(id))))]
  const open = await lookUp(context, all)
  for (const id of all) if (!open.has(id)) log.close(id)
  const unsettled = sent.filter(({ ids }) => ids.some((id) => open.has(id)))
  if (unsettled.length === 0) return
  const { finalHeight = 0 } = await readStatus(context)
  const due = new Map<MessageId, Resent>()
  const expired: Resent[] = []
  for (const entry of unsettled)
    for (const [at, message] of (JSON.parse(entry.json) as { expiresAt?: number | null }[]).entries()) {
      const id = entry.ids[at] as MessageId
      // A message that the application has sent twice keeps its first position.
      if (!open.delete(id)) continue
      const resent = { id, json: JSON.stringify(message), entry }
      if ((message.expiresAt ?? Infinity) > finalHeight) due.set(id, resent)
      else expired.push(resent)
    }
  const parts = partsOf(due, unsettled)
  await giveUp(
    context,
    resending,
    expired,
    'their expiresAt has passed; look them up before you replace them',
  )
  const rest = parts.flatMap(({ messages }) => messages)
  for (const part of parts) await submitPart(context, { ...resending, rest }, part)
}

/** The messages that need a resend. A group needs it as a whole, because a rollback may have undone the block in which some
 *  of it was seen. */
function dueOf<T>(messages: readonly T[], isGroup: boolean, isOpen: (message: T) => boolean): readonly T[] {
  const open = messages.filter(isOpen)
  return isGroup && open.length > 0 ? messages : open
}

/** Packs messages into requests, in their order. A group takes the position of its latest message. */
function partsOf(due: ReadonlyMap<MessageId, Resent>, entries: readonly Entry[]): Part[] {
  // After a rollback, the application may send lost messages again in a new group, which older entries must not split.
  const groupOf = new Map<MessageId, Entry>()
  for (const entry of entries) if (entry.isGroup) for (const id of entry.ids) groupOf.set(id, entry)
  // Only this node's answer splits a group: somebody has had part of it sequenced alone.
  const isWhole = (group: Entry) => group.ids.every((id) => due.has(id) && groupOf.get(id) === group)
  const whole = new Set([...new Set(groupOf.values())].filter(isWhole))
  const lastOf = new Map([...due.keys()].map((id) => [groupOf.get(id), id]))
  const parts: Part[] = []
  for (const [id, message] of due) {
    const group = groupOf.get(id)
    if (group === undefined || !whole.has(group)) append(parts, message)
    else if (lastOf.get(group) === id) {
      const messages = group.ids.map((each) => ({ ...(due.get(each) as Resent), entry: group }))
      parts.push({ messages, isGroup: true, sizeBytes: 0 })
    }
  }
  return parts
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
  context: OneNode,
  resending: ResendPlan & { readonly rest: readonly Resent[] },
  { isGroup, ...part }: { readonly messages: readonly Resent[]; readonly isGroup: boolean },
): Promise<void> {
  const { log, post, rest } = resending
  const messages = dueOf(part.messages, isGroup, ({ id }) => log.isOpen(id))
  if (messages.length === 0) return
  const json = `[${messages.map((each) => each.json).join()}]`
  const owners = [...new Set(messages.map(({ entry }) => entry))]
  const content = { json, ids: messages.map(({ id }) => id), calls: [], owners }
  const first = owners[0] as Entry
  try {
    await post({ content: () => content, isGroup, isResend: true })
    groupRepeats.delete(first)
  } catch (error) {
    if (error instanceof TooOldToResend && error.minSince > oldestOf(owners).height) {
      const later = rest.slice(rest.indexOf(messages[0] as Resent))
      const old = later.filter(({ entry }) => entry.copies.oldest.height < error.minSince)
      await giveUp(context, resending, old, tooOld)
      return submitPart(context, resending, { messages, isGroup })
    }
    if (!(error instanceof ClientError) || error.code === 'other-chain') throw error
    if (isGroup && error.problemCode === 'not-a-group' && maySplitAt(context)) {
      // Part of the group is final or pending in another batch. While it is pending, the group may still become final whole.
      // A proxy that allows only writes hides which it is, so only a lasting refusal splits the group.
      await untilNonePending(context, content.ids)
      const repeats = groupRepeats.get(first)?.[context.node] ?? 0
      if (repeats >= groupRepeatsMax) return submitPart(context, resending, { messages, isGroup: false })
      await context.sleep(pollMs, context.signal)
      if (context.signal?.aborted) throw cancelled(context.node, context.signal)
      groupRepeats.set(first, { ...groupRepeats.get(first), [context.node]: repeats + 1 })
      return submitPart(context, resending, { messages, isGroup })
    }
    const canSplit = !isGroup && messages.length > 1
    if (error.status !== 422 && !isPruned(error) && !(error.status === 413 && canSplit)) throw error
    if (!canSplit) return giveUp(context, resending, messages, error.message)
    const half = messages.length >> 1
    await submitPart(context, resending, { messages: messages.slice(0, half), isGroup })
    await submitPart(context, resending, { messages: messages.slice(half), isGroup })
  }
}

/** Stops resending messages, and reports those that no node knows as settled. First waits for any that this node has heard of,
 *  which later ones must not overtake. @throws FirstRefusal if another node should get its turn; ClientError */
async function giveUp(
  context: OneNode,
  { log }: ResendPlan,
  messages: readonly Resent[],
  why: string,
): Promise<void> {
  const { node, endpoints } = context
  const ids = messages.map(({ id }) => id)
  if (ids.length === 0) return
  await untilNonePending(context, ids)
  const everywhere = { ...context, nodes: endpoints.writeOrder, busyTimeoutMs: 0 }
  const ask = (own: OneNode) => lookUp(own, ids)
  const { answers } = await askAll(everywhere, ask, (open) => open.size === 0)
  for (const id of ids) if (answers.some((open) => !open.has(id))) log.close(id)
  if (why === tooOld && endpoints.writeOrder.length > 1) {
    const isFirst = messages.some(({ id, entry }) => log.isOpen(id) && !entry.refusers.has(node))
    for (const { entry } of messages) entry.refusers.add(node)
    if (isFirst) throw new FirstRefusal(node, Infinity)
  }
  const unsettled = ids.filter((id) => log.isOpen(id))
  for (const id of unsettled) log.close(id, why === tooOld ? 'too-old' : 'refused')
  endpoints.reports.noteAbandoned(node, unsettled, why)
}

/** Resolves to the messages that the node does not know. @throws ClientError `busy` after `busyTimeoutMs`. */
async function untilNonePending(context: OneNode, ids: readonly MessageId[]): Promise<readonly MessageId[]> {
  const { node, busyTimeoutMs: timeoutMs } = context
  let open = ids
  const ask = async (own: OneNode): Promise<true | undefined> => {
    const states = await lookUp(own, open)
    open = [...states.keys()]
    return [...states.values()].includes('pending') ? undefined : true
  }
  const wait = (own: CallContext) => poll(own, () => ask({ ...own, node }), { hasAnswered: false })
  // The first request is not retried, so that a failing node causes an immediate failover.
  if ((await ask(context)) || (await within(context, { timeoutMs, isWait: true }, wait))) return open
  throw new ClientError('busy', `${node} is busy: earlier messages of this client are still pending`, {
    node,
  })
}
