// Posts a submission: the messages of one `POST /v1/messages`, serialized once and sent to one node at a time.
import { isHexOf } from '../../codec/index.ts'
import type { MessageId } from '../../types/index.ts'
import { ClientError } from '../core/errors.ts'
import { bodyOf, type Exchange, type Reply } from '../core/exchange.ts'
import type { OneNode } from '../core/options.ts'
import { requestOnce, whileBusy } from '../core/requests.ts'
import { pollMs, retry } from '../core/retries.ts'
import { isUnsent } from '../core/unreachable.ts'
import type { Call } from './call.ts'
import { overdueMs } from './finality.ts'
import { type Age, requireCurrent, requireRepeatable, statusIfShown } from './lookup.ts'

/** Maximum size of a merged request. nginx rejects more than 1 MiB by default. */
export const mergedBytesMax = 1_000_000
const balancedNodesMax = 16

/** What one attempt carries. */
interface Content {
  /** The messages as a JSON array. */
  readonly json: string
  /** Their ids; undefined for an invalid message. */
  readonly ids: readonly (MessageId | undefined)[]
  /** The calls that they belong to; none for a resend. */
  readonly calls: readonly Call[]
}

export interface Submission {
  readonly isGroup: boolean
  readonly withReceipt?: boolean
  /** As in `whileBusy`. */
  readonly onThrottled?: (() => void) | undefined
  /** As in `SendOptions`. */
  readonly onOverQuota?: ((error: ClientError) => void) | undefined
  /** The content of the next attempt. */
  readonly content: () => Content
  /** For a resend: the only node that may get it. */
  readonly clearedBy?: string | undefined
  /** How many attempts a node may have accepted. */
  copyCount: number
}

export interface Acknowledgement extends Content {
  readonly reply: Reply
}

/** The content of a request for these calls. A retry leaves out those that have ended meanwhile.
 *  The result throws an Error if none is left, for which no caller waits. */
export function contentOf(all: readonly Call[]): Submission['content'] {
  let last: Content | undefined
  return () => {
    const texts = all.map((call) => call.encode())
    const calls = all.filter((_, at) => texts[at] !== undefined)
    if (calls.length === 0) throw new Error('not sent, because its calls have ended')
    if (calls.length !== last?.calls.length) {
      const json = `[${texts.filter((text) => text !== undefined).join()}]`
      last = { calls, json, ids: calls.flatMap(({ ids }) => ids) }
    }
    return last
  }
}

/** Wraps the value in an array, unless it is one. */
export function listOf<T>(value: T | readonly T[]): readonly T[] {
  return Array.isArray(value) ? value : [value as T]
}

/** Posts to one address. @param nodeId any other node there refuses with 412. @throws ClientError */
export function submitTo(
  context: OneNode,
  submission: Submission,
  nodeId: string | undefined,
): Promise<Acknowledgement> {
  const { isGroup, withReceipt, onThrottled } = submission
  const query = [...(isGroup ? ['group=true'] : []), ...(withReceipt ? ['receipt=true'] : [])].join('&')
  const path = `/v1/messages${query === '' ? '' : '?'}${query}`
  const attempt = async (): Promise<Acknowledgement> => {
    const overdue = overdueOf(submission, context.now())
    const clearedBy = overdue.size > 0 ? await requireRepeatable(context, overdue) : submission.clearedBy
    const { json, ids, calls } = submission.content()
    submission.copyCount += 1
    const age = { minHeight: context.endpoints.minHeight, sentAtMs: context.now() }
    for (const call of calls) call.noteAttempt(age)
    try {
      const reply = await post(context, { path, json, nodeId }, clearedBy)
      // A receipt names its messages under a signature.
      if (!withReceipt) requireIds(reply, ids)
      return { json, ids, calls, reply }
    } catch (error) {
      const isRefused = error instanceof ClientError && isCertainlyRefused(error)
      if (isRefused) for (const call of calls) call.copyCount -= 1
      if (isRefused || (error as ClientError).code === 'busy') submission.copyCount -= 1
      if (isRefused && isTooFarAhead(error)) requireCurrent(context.node, await statusIfShown(context))
      throw error
    }
  }
  // A node may refuse a group (409) while the group is pending in another node's batch, but accepts it once that batch
  // is final.
  return retry(
    context,
    () => whileBusy(context, attempt, onThrottled),
    ({ code, status }) =>
      isGroup && submission.copyCount > 0 && code === 'refused' && status === 409 ? pollMs : undefined,
  )
}

/** Repeats a request until a load balancer gives it to the node that has cleared it, if there is one. @throws ClientError */
async function post(context: OneNode, request: Exchange, clearedBy: string | undefined): Promise<Reply> {
  if (clearedBy === undefined) return requestOnce(context, request)
  const { node } = context
  for (let count = 0; count < balancedNodesMax && clearedBy === (request.nodeId ?? clearedBy); count++) {
    try {
      return await requestOnce(context, { ...request, nodeId: clearedBy })
    } catch (error) {
      if (!(error instanceof ClientError) || error.status !== 412) throw error
    }
  }
  throw new ClientError('refused', `${node} leads to several nodes`, { node, status: 412 })
}

/** The messages that a node may have stored a while ago. A full node may store some and refuse the rest. That counts only if
 *  a height is known, because by time alone a long wait for room would fail. */
function overdueOf({ content, copyCount: unanswered }: Submission, nowMs: number): Map<MessageId, Age> {
  const overdue = new Map<MessageId, Age>()
  for (const { ids, age, copyCount } of content().calls) {
    if (age === undefined || copyCount === 0 || nowMs - age.sentAtMs <= overdueMs) continue
    if (unanswered > 0 || age.minHeight > 1) for (const id of ids) if (id !== undefined) overdue.set(id, age)
  }
  return overdue
}

/** A cache or a proxy may repeat an earlier response, and store nothing. @throws ClientError */
function requireIds(reply: Reply, wanted: Content['ids']): void {
  const { ids } = bodyOf<{ readonly ids: unknown }>(reply, 'ids')
  // The test doubles that programs pass as `fetch` name no chain, and make up names that cannot pass for ids.
  const isMadeUp = (id: unknown) =>
    reply.genesisHash === undefined && typeof id === 'string' && !isHexOf(id, 32)
  const isRight = (id: unknown, at: number) => id === (wanted[at] ?? id) || isMadeUp(id)
  if (Array.isArray(ids) && ids.length === wanted.length && ids.every(isRight)) return
  const { node, status } = reply
  throw new ClientError('bad-reply', `${node} acknowledged other messages than those sent`, { node, status })
}

/** Whether the node has stored none of the messages. After a 503, it may have stored some. */
function isCertainlyRefused(error: ClientError): boolean {
  const { status = 0 } = error
  return (status >= 400 && status < 500 && status !== 408) || isUnsent(error)
}

/** Nodes of release 0.6.0 and earlier refuse such an `expiresAt` even while they are behind, and say so only in words. */
function isTooFarAhead({ status, message }: ClientError): boolean {
  return status === 422 && message.includes('is too far ahead')
}
