// Waits for finality by short long-polls with retries, because proxies cut off long requests and nodes restart.
import type { MessageId } from '../../types/index.ts'
import { requireDuration } from '../core/durations.ts'
import { Cancelled, ClientError, withOutcome } from '../core/errors.ts'
import type { Reply } from '../core/exchange.ts'
import { warnOfUnknown } from '../core/option-names.ts'
import type { CallContext } from '../core/options.ts'
import { untilFrozen } from '../core/probes.ts'
import { requestJson } from '../core/requests.ts'
import { type Cancellable, poll, timeLeftMs, within } from '../core/retries.ts'
import { childOf } from '../core/signals.ts'
import type { MessageState } from '../json/replies.ts'

/** The maximum duration of a long-poll. Proxies commonly time out after a minute. */
const waitRequestMs = 20_000
/** A long-poll ends this long before the call's deadline, so that its response still arrives. */
const replyMarginMs = 500
/** A message that is not final after this time is looked up on another node. */
export const overdueMs = 5_000

type OnStates = (states: readonly KnownState[]) => void

/** Resends messages to another node if it has not seen them. Resolves to whether another node now has them.
 *  @param onStates gets each node's answer. Behind a load balancer, the caller's own polls may never reach that node.
 *  @param isLost whether the address that has acknowledged them no longer knows them. */
export type ResendHook = (
  context: CallContext,
  ids: readonly MessageId[],
  onStates?: OnStates,
  isLost?: boolean,
) => Promise<boolean>

/** The address that has acknowledged messages, and the function that resends them to another. */
export interface Holder {
  readonly node: string
  readonly resendHook: ResendHook
}

/** Returns a function to call after each poll that leaves messages pending. It calls `resendHook` every `overdueMs`, or
 *  immediately if the messages are lost, and resolves to false if they are lost and no other node accepts them. */
function watchdog(
  context: CallContext,
  resendHook: ResendHook,
): (ids: readonly MessageId[], isLost: boolean, onStates?: OnStates) => Promise<boolean> {
  let checkedAt = context.now()
  return async (ids, isLost, onStates) => {
    if (!isLost && (context.now() - checkedAt < overdueMs || timeLeftMs(context) === 0)) return true
    const isResent = await resendHook(
      isLost ? context : { ...context, busyTimeoutMs: 0 },
      ids,
      onStates,
      isLost,
    )
    checkedAt = context.now()
    return !isLost || isResent
  }
}

export interface WaitOptions extends Cancellable {
  /** Timeout for the whole call, by default 60 s. It asks at least once, and gives that request 0.5 s. */
  readonly timeoutMs?: number | undefined
}

/** Polls for one message, and resends it if it is overdue.
 *  @param ask calls `watch` when it has no result, as for `watchdog`. @throws ClientError */
export async function waitFor<T>(
  client: CallContext,
  {
    id,
    goal,
    resendHook,
    signal,
    timeoutMs = 60_000,
    ...others
  }: WaitOptions & { readonly id: string; readonly goal: string; readonly resendHook: ResendHook },
  ask: (
    context: CallContext,
    round: number,
    watch: (isLost: boolean, onStates?: OnStates) => Promise<boolean>,
  ) => Promise<T | undefined>,
): Promise<T> {
  warnOfUnknown('wait', others, {})
  const ids = [id as MessageId]
  const result = await within(
    client,
    { signal, timeoutMs: requireDuration('timeoutMs', timeoutMs), isWait: true },
    (context) => {
      const watch = watchdog(context, resendHook)
      return poll(
        context,
        (round) => ask(context, round, (isLost, onStates) => watch(ids, isLost, onStates)),
        {
          hasAnswered: false,
        },
      )
    },
  ).catch((error: unknown) => {
    throw withOutcome(error, error instanceof Cancelled ? { ids } : { mayBecomeFinal: true })
  })
  if (result !== undefined) return result
  throw new ClientError('timeout', `message ${id} is not ${goal} yet`, { node: client.nodes[0] ?? '', ids })
}

export interface KnownState extends Omit<MessageState, 'state'> {
  readonly state: MessageState['state'] | 'unknown'
}

export function isSettled(known: KnownState): known is MessageState {
  return known.state !== 'pending' && known.state !== 'unknown'
}

/** Waits until none of the accepted messages is pending. @param settled gets their states as they come.
 *  @throws ClientError; `timeout` at the call's deadline. */
export async function untilFinal(
  context: CallContext,
  ids: readonly MessageId[],
  { node, resendHook, settled }: Holder & { readonly settled: Map<MessageId, MessageState> },
): Promise<void> {
  const open = new Set(ids.filter((id) => !settled.has(id)))
  const isAlone = context.nodes.length === 1
  let longestMs = isAlone && !context.endpoints.balancers.mayBeBalanced(node) ? waitRequestMs : overdueMs
  // The poll retries, so a busy node does not keep it from asking the next.
  const impatient = { ...context, busyTimeoutMs: 0 }
  const watch = watchdog(context, resendHook)
  const note: OnStates = (states) => {
    for (const state of states.filter(isSettled)) {
      settled.set(state.id, state)
      open.delete(state.id)
    }
  }
  const ask = async (round: number): Promise<true | undefined> => {
    const leftMs = timeLeftMs(context)
    const waitMs = Math.round(Math.min(longestMs, leftMs - Math.min(replyMarginMs, leftMs / 2)))
    // A proxy may have a shorter timeout, so each long-poll is shorter than the last until one succeeds.
    longestMs = waitMs / 4
    // Each poll goes to the next node, because one may be partitioned from the validators.
    const reply = await statesOf(impatient, [...open], {
      startAt: context.nodes.indexOf(node) + round,
      waitMs,
    })
    longestMs = waitMs
    note(reply.states)
    if (open.size === 0) return true
    const isDecisive = reply.node === node && reply.notReady !== 'catching-up'
    const unknown = isDecisive ? reply.states.filter(({ state }) => state === 'unknown') : []
    const isHeld = await watch([...open], unknown.length > 0, note)
    if (open.size === 0) return true
    const lost = unknown.find(({ id }) => !settled.has(id))
    if (isHeld || lost === undefined) return undefined
    throw new ClientError('refused', `${node} no longer knows message ${lost.id}`, { node })
  }
  // The node may freeze before it has gossiped the messages. If this resend fails, the watchdog tries again.
  const done = isAlone ? undefined : childOf(context.signal)
  if (done !== undefined)
    untilFrozen(context, node, done.signal)
      .then((isFrozen) => isFrozen && resendHook({ ...impatient, signal: done.signal }, [...open]))
      .catch(() => undefined)
  try {
    if ((await poll(context, ask, { hasAnswered: true })) === undefined)
      throw new ClientError('timeout', `${node} has the messages, but they are not final yet`, { node })
  } finally {
    done?.abort()
  }
}

interface StatesQuery {
  readonly startAt?: number
  readonly waitMs: number
}

export async function statesOf(
  context: CallContext,
  ids: readonly MessageId[],
  { startAt = 0, waitMs }: StatesQuery,
): Promise<Pick<Reply, 'node' | 'nodeId' | 'notReady'> & { readonly states: readonly KnownState[] }> {
  try {
    const reply = await requestJson(context, {
      path: '/v1/messages/states',
      json: JSON.stringify({ ids }),
      startAt,
      waitMs,
    })
    const { node, nodeId, notReady, status, body } = reply
    const states = (body as { messages?: KnownState[] } | null)?.messages
    if (Array.isArray(states) && states.every((state) => typeof state?.state === 'string'))
      return { node, nodeId, notReady, states }
    throw new ClientError('bad-reply', `${node} does not respond like a DISEQ node`, { node, status })
  } catch (error) {
    // A node that is too old for this route matches the path to its GET route for a single message, and refuses the
    // POST.
    if (!(error instanceof ClientError) || (error.status !== 405 && error.status !== 404)) throw error
    return { node: error.node, states: await statesOneByOne(context, ids, startAt) }
  }
}

async function statesOneByOne(
  context: CallContext,
  ids: readonly MessageId[],
  startAt: number,
): Promise<KnownState[]> {
  const states: KnownState[] = []
  for (const id of ids) {
    const { status, body } = await requestJson(context, {
      path: `/v1/messages/${id}`,
      isElsewhereAsked: true,
      startAt,
    })
    states.push(status === 404 ? { id, state: 'unknown' } : (body as KnownState))
    // Messages become final roughly in order, so those after a pending one are probably pending too.
    if (states.at(-1)?.state === 'pending') break
  }
  return states
}
