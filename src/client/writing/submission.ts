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
import {
  answeredCopy,
  type Copies,
  type Copy,
  mayBePruned,
  oldestOf,
  sinceOf,
  unansweredCopy,
} from './copies.ts'
import { requireAllBlocks, requireFinalRefusal } from './earlier-nodes.ts'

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
  /** The calls, or for a resend the log entries, that keep track of the messages' copies. */
  readonly owners: readonly { readonly copies: Copies }[]
}

export interface Submission {
  /** Whether a node has acknowledged the messages before. */
  readonly isResend?: boolean
  readonly isGroup: boolean
  readonly withReceipt?: boolean
  /** As in `whileBusy`. */
  readonly onThrottled?: (() => void) | undefined
  /** As in `SendOptions`. */
  readonly onOverQuota?: ((error: ClientError) => void) | undefined
  /** The content of the next attempt. */
  readonly content: () => Content
}

export interface Acknowledgement extends Content {
  readonly reply: Reply
  /** Whether an earlier attempt may have stored messages: it got no response, or the pool filled up partway. The node may
   *  then report them as duplicates of that attempt. */
  readonly isRepeated: boolean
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
      last = { calls, owners: calls, json, ids: calls.flatMap(({ ids }) => ids) }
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
  const { isGroup, isResend, onThrottled } = submission
  const { endpoints, node } = context
  const since = () => sinceOf(oldestOf(submission.content().owners), context.now())
  const attempt = async (): Promise<Acknowledgement> => {
    const height = endpoints.nextHeights.assumedFor(nodeId ?? endpoints.of(node).nodeId)
    try {
      return await post(context, submission, { nodeId, height })
    } catch (error) {
      const endpoint = endpoints.of(node)
      const isBadRequest = error instanceof ClientError && error.code === 'refused' && error.status === 400
      if (isBadRequest && endpoint.isReleaseUnknown) {
        // A node of release 0.7.0 or earlier refuses `since`. One of another chain must not get the request without it.
        endpoint.isReleaseUnknown = false
        return post(context, submission, { nodeId, height })
      }
      if (!(error instanceof TooOldToResend) || error.minSince <= (height ?? 1) || error.minSince > since())
        throw error
      // The messages are recent enough, and only the height that the client had for this node was too old.
      endpoints.nextHeights.note(nodeId ?? endpoint.nodeId, error.minSince)
      return post(context, submission, { nodeId, height: error.minSince })
    }
  }
  // A node may refuse a group (409) while the group is pending in another node's batch, but accepts it once that batch
  // is final. A resend does its own waiting where it may split the group, which may never be accepted.
  const isRepeated = () => isGroup && !(isResend && maySplitAt(context)) && since() < Infinity
  return retry(
    context,
    () => whileBusy(context, attempt, onThrottled),
    ({ code, status }) => (code === 'refused' && status === 409 && isRepeated() ? pollMs : undefined),
  )
}

/** Whether a lasting refusal of a group by the node that responded last shows that the group cannot stay whole. The release
 *  of a node without an instance may refuse even a group that is pending whole. */
export function maySplitAt({ endpoints, node }: OneNode): boolean {
  return checksSince(endpoints.of(node).nodeId)
}

interface Target {
  /** The only node that may take the request, if there is one. */
  readonly nodeId: string | undefined
  /** Its next height. Undefined if no node has stated one yet. */
  readonly height: number | undefined
}

/** Posts the messages once, and records that the node may hold them from now on, even if no response arrives. The request
 *  carries `since`, the lowest height at which they could be final already, so that a node that has pruned that height
 *  refuses them. Even a first attempt needs it, because a proxy may delay that attempt until a later one has become final
 *  and been pruned. @throws ClientError */
async function post(context: OneNode, submission: Submission, target: Target): Promise<Acknowledgement> {
  const { endpoints, node } = context
  const endpoint = endpoints.of(node)
  const isEarlier = !checksSince(target.nodeId ?? endpoint.nodeId)
  const isOld = isEarlier && mayBePruned(oldestOf(submission.content().owners), context.now())
  const nodeId = (isOld ? await requireAllBlocks(context, target.nodeId) : undefined) ?? target.nodeId
  const content = submission.content()
  const { json, ids, calls, owners } = content
  const earlier = oldestOf(owners)
  const copy = unansweredCopy(target.height, context.now())
  const hasSince = checksSince(nodeId ?? endpoint.nodeId) || endpoint.isReleaseUnknown
  const path = pathOf(
    submission,
    hasSince ? Math.min(sinceOf(earlier, context.now()), target.height ?? 1) : undefined,
  )
  let stored: Copy | undefined = copy
  for (const { copies } of owners) copies.begin(copy)
  try {
    const reply = await requestOnce(context, { path, json, nodeId })
    // A receipt needs no such check, because it names its messages under a signature.
    if (!submission.withReceipt) requireIds(reply, ids)
    endpoints.nextHeights.note(reply.nodeId, reply.minHeight)
    stored = answeredCopy(acknowledgedHeight(context, reply))
    return { ...content, reply, isRepeated: earlier.height < Infinity }
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    if (error instanceof Busy && !error.isOfProxy) stored = answeredCopy(copy.height)
    if (isCertainlyRefused(error)) stored = undefined
    let start = 0
    for (const call of calls) {
      call.noteFailure(error, start)
      start += call.ids.length
    }
    if (stored === undefined && isEarlier) await requireFinalRefusal(context, error)
    throw error
  } finally {
    for (const { copies } of owners) copies.end(copy, stored)
  }
}

/** The lowest block that can contain acknowledged messages. A lagging node of release 0.8.0 or earlier does not state it, so
 *  its status counts instead. That needs an id which changes at a restart, or the status could be from before a restore. */
function acknowledgedHeight({ endpoints }: OneNode, { nodeId, minHeight }: Reply): number {
  const isStated = minHeight !== undefined || checksSince(nodeId)
  return (isStated ? endpoints.nextHeights.statedBy(nodeId) : undefined) ?? 1
}

function pathOf({ isGroup, withReceipt }: Submission, since: number | undefined): string {
  const parts = [isGroup && 'group=true', withReceipt && 'receipt=true', since && `since=${since}`]
  const query = parts.filter(Boolean).join('&')
  return `/v1/messages${query && '?'}${query}`
}

/** Checks that the response acknowledges the ids that were sent, because a cache or a proxy may repeat an earlier
 *  response, and store nothing. @throws ClientError */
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
