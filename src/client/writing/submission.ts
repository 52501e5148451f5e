// Posts a submission: the messages of one `POST /v1/messages`, serialized once and sent to one node at a time.
import { isHexOf } from '../../codec/index.ts'
import type { MessageId } from '../../types/index.ts'
import { Busy, ClientError, NoValidator, TooOldToResend } from '../core/errors.ts'
import { bodyOf, type Reply } from '../core/exchange.ts'
import type { OneNode } from '../core/options.ts'
import { requestOnce, whileBusy } from '../core/requests.ts'
import { pollMs, retry } from '../core/retries.ts'
import { checksSince } from '../core/round-trip.ts'
import { isUnsent } from '../core/unreachable.ts'
import type { Call } from './call.ts'
import { requireAllBlocks, requireFinalRefusal } from './earlier-nodes.ts'
import { overdueMs } from './finality.ts'

/** Maximum size of a merged request. nginx rejects more than 1 MiB by default. */
export const mergedBytesMax = 1_000_000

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
  /** For a resend: no earlier block contains its messages. */
  readonly since?: number
  /** How many attempts a node may have accepted. */
  copyCount: number
}

export interface Acknowledgement extends Content {
  readonly reply: Reply
  /** No earlier block contains the messages. */
  readonly since: number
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
  const { isGroup, onThrottled } = submission
  const attempt = async (): Promise<Acknowledgement> => {
    const { since } = context.endpoints
    const { height } = since
    try {
      return await post(context, submission, nodeId)
    } catch (error) {
      if (!(error instanceof TooOldToResend) || error.minSince <= height || mayBeStored(submission))
        throw error
      // Only the client's height was stale.
      since.note(Math.max(since.height, error.minSince))
      return post(context, submission, nodeId)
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

/** One attempt. Even a first one says how old it is, because it may be delayed for any time. @throws ClientError */
async function post(
  context: OneNode,
  submission: Submission,
  named: string | undefined,
): Promise<Acknowledgement> {
  const { endpoints, node } = context
  const isEarlier = !checksSince(named ?? endpoints.of(node).nodeId)
  const isLate = isOverdue(submission, context.now())
  const nodeId = isEarlier && isLate ? await requireAllBlocks(context, named) : named
  const { json, ids, calls } = submission.content()
  const now = { since: endpoints.since.height, atMs: context.now() }
  submission.copyCount += 1
  for (const call of calls) call.noteAttempt(now)
  const firsts = [...calls.map(({ first }) => first.since), submission.since ?? Infinity]
  const lowest = firsts.reduce((a, b) => Math.min(a, b))
  const since = Math.max(1, lowest)
  // A client that has heard no node yet knows no height.
  const hasSince = checksSince(nodeId ?? endpoints.of(node).nodeId) && (lowest > 0 || isLate)
  const path = pathOf(submission, hasSince ? since : undefined)
  try {
    const reply = await requestOnce(context, { path, json, nodeId: nodeId ?? named })
    // A receipt names its messages under a signature.
    if (!submission.withReceipt) requireIds(reply, ids)
    endpoints.since.note(reply.minHeight)
    return { json, ids, calls, reply, since: reply.minHeight ?? since }
  } catch (error) {
    const isRefused = error instanceof ClientError && isCertainlyRefused(error)
    if (isRefused) for (const call of calls) call.copyCount -= 1
    noteFailure(calls, error)
    if (isRefused || isNodeBusy(error)) submission.copyCount -= 1
    if (isRefused && isEarlier) await requireFinalRefusal(context, error)
    throw error
  }
}

/** Lets each call find out whether the error is about one of its messages. */
function noteFailure(calls: readonly Call[], error: unknown): void {
  if (!(error instanceof ClientError)) return
  let start = 0
  for (const call of calls) {
    call.noteFailure(error, start)
    start += call.ids.length
  }
}

function pathOf({ isGroup, withReceipt }: Submission, since: number | undefined): string {
  const parts = [isGroup && 'group=true', withReceipt && 'receipt=true', since && `since=${since}`]
  const query = parts.filter(Boolean).join('&')
  return `/v1/messages${query && '?'}${query}`
}

function isNodeBusy(error: unknown): boolean {
  return error instanceof Busy && !error.isOfProxy
}

function mayBeStored({ since, content }: Submission): boolean {
  return since !== undefined || content().calls.some(({ copyCount }) => copyCount > 0)
}

/** Whether it is a resend, or an attempt was left unanswered a while ago. */
function isOverdue({ since, content, copyCount: unanswered }: Submission, nowMs: number): boolean {
  const isOld = ({ copyCount, first }: Call) => copyCount > 0 && nowMs - first.atMs > overdueMs
  return since !== undefined || (unanswered > 0 && content().calls.some(isOld))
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

/** Whether the node has stored none of the messages. After any other 503, it may have stored some. */
function isCertainlyRefused(error: ClientError): boolean {
  const { status = 0 } = error
  return (status >= 400 && status < 500 && status !== 408) || isUnsent(error) || error instanceof NoValidator
}
