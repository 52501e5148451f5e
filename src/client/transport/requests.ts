// HTTP requests with failover and retries: asks the next node if one does not respond, and backs off while one is
// busy. Requests are idempotent, because identical messages have the same id.
import { attempting } from './attempts.ts'
import { type RepeatReason, withoutInstance } from './balancers.ts'
import { Busy, ClientError, DeadConnection, isInvalid, isPruned, OverQuota, worstOf } from './errors.ts'
import {
  type Exchange,
  errorOfReply,
  exchange,
  isNotThere,
  problemOf,
  type ReceivedReply,
  type Reply,
} from './exchange.ts'
import { firstAnswer } from './failover.ts'
import { forNode, type CallContext, type OneNode } from './options.ts'
import { untilFrozen } from './probes.ts'
import { pollMs, retry } from './retries.ts'

interface Request extends Exchange {
  /** Index of the node to try first. */
  readonly startAt?: number
  /** After a 404, or the response of a node that is not ready, also try the other nodes, which may be further ahead. */
  readonly isElsewhereAsked?: boolean
}

/** The retry delay if a busy node sends no Retry-After. */
const retryAfterDefaultMs = 1_000

/** Returns the first usable response from any node: 2xx, or a node's own 404, which callers may expect.
 *  @throws ClientError */
export async function requestJson(options: CallContext, request: Request): Promise<Reply> {
  const persist = (context: OneNode) => whileBusy(context, () => requestOnce(context, request))
  const [only, other] = options.nodes
  if (only !== undefined && other === undefined) return persist(forNode(options, only))
  const inconclusive: Reply[] = []
  const ask = async (context: OneNode): Promise<Reply | undefined> => {
    const reply = await persist(context)
    if (!isInconclusive(reply) || request.isElsewhereAsked !== true) return reply
    inconclusive.push(reply)
    return undefined
  }
  const { answer, errors } = await firstAnswer(options, ask, {
    startAt: request.startAt,
    patience: request.waitMs ? (node, signal) => untilFrozen(options, node, signal) : undefined,
    onFailure: requireValid,
  })
  const best = mostInformativeReply(inconclusive)
  // If a node has pruned the block, the block exists and a 404 would be misleading.
  const reply = answer ?? (best?.status === 404 && errors.some(isPruned) ? undefined : best)
  if (reply !== undefined) return reply
  throw worstOf(errors) ?? new TypeError('a client needs the address of at least one node')
}

/** Whether another node may know more. */
function isInconclusive(reply: Reply): boolean {
  return isNotThere(reply) || (reply.status === 200 && reply.notReady !== undefined)
}

/** Content comes before a 404. Then comes a ready node, and then one that knows of blocks that it lacks. */
export function mostInformativeReply(replies: readonly Reply[]): Reply | undefined {
  const rankOf = ({ notReady }: Reply) => (notReady === undefined ? 0 : notReady === 'catching-up' ? 1 : 2)
  return replies.toSorted((a, b) => a.status - b.status || rankOf(a) - rankOf(b))[0]
}

/** Rethrows an error that every node would return, such as an invalid request, so that no further node is asked. */
export function requireValid(error: ClientError): void {
  if (isInvalid(error)) throw error
}

/** Repeats an attempt at one node while that is busy, and once on a new connection (protocol CL3). */
export function whileBusy<T>(context: OneNode, attempt: () => Promise<T>): Promise<T> {
  const onLiveConnection = () =>
    attempt().catch((error: unknown) => (error instanceof DeadConnection ? attempt() : Promise.reject(error)))
  return retry(context, onLiveConnection, (error, leftMs) => {
    if (!(error instanceof Busy)) return undefined
    // A quota refills no sooner than the node says, whereas a full pool may drain at any time.
    return error.status === 429 && error.askedMs > leftMs ? undefined : error.waitMs
  })
}

/** One attempt at one address. @throws ClientError unless the response is 2xx, or a node's own 404. */
async function requestOnce(context: OneNode, request: Request): Promise<Reply> {
  const reply = await fromAnyNode(
    context,
    () => exchange(context, request),
    (each) => repeatReasonOf(each, context, request),
  )
  const { status } = reply
  if ((status >= 200 && status < 300) || isNotThere(reply)) return reply
  throw failureOf(context, reply, request.path)
}

/** The error for an unsuccessful response. If the node is busy, this also records the pause that it asks for. */
export function failureOf(context: OneNode, reply: ReceivedReply, path: string): ClientError {
  const error = errorOfReply({ ...reply, path })
  return error.code === 'busy' ? noteBusy(context, reply, error) : error
}

/** A request that names a node wants only that node's response. Any other wants a node that can serve it. */
function repeatReasonOf(
  reply: Reply,
  { nodeId }: OneNode,
  { isElsewhereAsked }: Request,
): RepeatReason | undefined {
  const { code, reasonCode } = problemOf(reply.body)
  const isOfOther = reply.status === 412 && withoutInstance(reply.nodeId) !== withoutInstance(nodeId)
  if (nodeId !== undefined) return isOfOther ? 'other-node' : undefined
  if (code === 'no-validator') return reasonCode === 'catching-up' ? 'behind' : 'other-node'
  return isPruned(reply) ? 'pruned' : isElsewhereAsked && isInconclusive(reply) ? 'absent' : undefined
}

function noteBusy(
  { endpoints, node, now, busyTimeoutMs }: OneNode,
  reply: ReceivedReply,
  cause: ClientError,
): Busy {
  const { code } = problemOf(reply.body)
  if (code !== undefined) endpoints.noteNode()
  // `rate-limited` and `not-ready` are not about this request's content: the node would refuse any other request of
  // this client too.
  const isThrottled = code !== 'rate-limited' && code !== 'not-ready'
  const asked = { askedMs: retryAfterMs(reply.retryAfter), isThrottled, isOfProxy: code === undefined }
  const isSpent = isThrottled && reply.status === 429 && asked.askedMs > busyTimeoutMs
  const error = new (isSpent || code === 'over-quota' ? OverQuota : Busy)(cause, asked)
  if (reply.retryAfter !== null) endpoints.of(node).pause = { untilMs: now() + error.waitMs, error }
  return error
}

/** Repeats a request if another node behind the same address may have what this one lacks: the chain, or whatever
 *  `findRepeatReason` finds missing. */
export function fromAnyNode<R extends Pick<Reply, 'status' | 'nodeId'>>(
  context: OneNode,
  send: () => Promise<R>,
  findRepeatReason: (reply: R) => RepeatReason | undefined = (reply) =>
    isPruned(reply) ? 'pruned' : undefined,
): Promise<R> {
  const { node } = context
  const { balancers } = context.endpoints
  return attempting(context, async (attempts) => {
    for (let repeats = 0; ; repeats++) {
      const reply = await attempts.run(send)
      if (reply instanceof ClientError) {
        if (reply.code === 'other-chain' && balancers.isWorthRepeating(node, 'foreign', repeats)) continue
        throw reply
      }
      if (repeats > 0 && reply.status === 200) balancers.contradicted(node, reply.nodeId)
      const reason = findRepeatReason(reply)
      if (!reason || !balancers.isWorthRepeating(node, reason, repeats)) return reply
    }
  })
}

/** Parses Retry-After: seconds or an HTTP date. Zero, or a date that this clock has passed, still means a pause. */
function retryAfterMs(header: string | null): number {
  if (header === null) return retryAfterDefaultMs
  const ms = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now()
  return Number.isFinite(ms) ? Math.max(ms, pollMs) : retryAfterDefaultMs
}
