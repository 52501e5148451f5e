// Waits for finality by short long-polls with retries, because proxies cut off long requests and nodes restart.
import type { MessageId } from '../../types/index.ts'
import { ClientError, DiskStalled } from '../core/errors.ts'
import { type HttpOptions, requestJson } from '../core/requests.ts'
import type { MessageState } from '../json/replies.ts'

/** The polling interval, roughly one block time. */
const waitPollMs = 250
/** The maximum duration of a long-poll. Proxies commonly time out after a minute. */
const waitRequestMs = 20_000
/** A message that is not final after this time is looked up on another node. */
export const overdueMs = 5_000

/** Resends messages to another node if it has not seen them. Resolves to whether another node now has them.
 *  @param busyTimeoutMs how long to retry a full node. */
export type ResendHook = (ids: readonly MessageId[], busyTimeoutMs: number) => Promise<boolean>

/** Returns a function to call after each poll that leaves messages pending. It calls `resendHook` every `overdueMs`, or
 *  immediately if the messages are lost, and resolves to false if they are lost and no other node accepts them. */
export function watchdog(
  { now, busyTimeoutMs }: HttpOptions,
  { resendHook, deadline }: { readonly resendHook: ResendHook | undefined; readonly deadline: number },
): (ids: readonly MessageId[], isLost: boolean) => Promise<boolean> {
  let checkedAt = now()
  return async (ids, isLost) => {
    const leftMs = Math.max(0, deadline - now())
    if (!isLost && (now() - checkedAt < overdueMs || leftMs === 0)) return true
    const isResent = await resendHook?.(ids, isLost ? Math.min(busyTimeoutMs, leftMs) : 0)
    checkedAt = now()
    return !isLost || isResent === true
  }
}

interface RetryBudget {
  /** When to stop waiting, on the `now` clock of the options. */
  readonly deadline: number
  /** Whether a node has already responded. If so, `unreachable` counts as a transient failure and is retried. */
  readonly hasAnswered: boolean
}

/** Polls until there is a result; undefined at the deadline. Transient failures are retried for up to `busyTimeoutMs`.
 *  @throws ClientError */
export async function askUntil<T>(
  { now, sleep, busyTimeoutMs }: HttpOptions,
  { deadline, hasAnswered }: RetryBudget,
  ask: () => Promise<T | undefined>,
): Promise<T | undefined> {
  let isKnown = hasAnswered
  let respondedAt = now()
  for (;;) {
    const askedAt = now()
    try {
      const answer = await ask()
      if (answer !== undefined) return answer
      isKnown = true
      respondedAt = now()
    } catch (error) {
      const mayRetry = error instanceof ClientError && isTransient(error, isKnown)
      if (!mayRetry || now() - respondedAt >= busyTimeoutMs || now() >= deadline) throw error
    }
    const leftMs = deadline - now()
    if (leftMs <= 0) return undefined
    const waitedMs = now() - askedAt
    if (waitedMs < waitPollMs) await sleep(Math.min(waitPollMs, leftMs))
  }
}

/** Whether the error is transient and worth a retry, as when a node is restarting or its proxy cannot reach it. */
export function isTransient({ code, status }: ClientError, hasAnswered: boolean): boolean {
  if (code === 'busy' || code === 'timeout') return true
  if (code === 'failed') return status === 502 || status === 504
  return code === 'unreachable' && hasAnswered
}

/** Repeats a writer's attempt for up to `busyTimeoutMs` while its nodes are down, if one has responded before. */
export async function retryDuringRestart<T>(http: HttpOptions, attempt: () => Promise<T>): Promise<T> {
  const { hasAnswered } = http.health
  let deadline: number | undefined
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      deadline ??= http.now() + http.busyTimeoutMs
      const isKnown = hasAnswered || error instanceof DiskStalled
      if (!isKnown || !isDown(error) || http.now() >= deadline) throw error
    }
    await http.sleep(waitPollMs)
  }
}

/** A node that has just started reaches no validator at first (503), and a proxy reports it as gone (502, 504). */
function isDown(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false
  return (
    error.code === 'unreachable' || (error.code === 'failed' && [502, 503, 504].includes(error.status ?? 0))
  )
}

export interface KnownState extends Omit<MessageState, 'state'> {
  readonly state: MessageState['state'] | 'unknown'
}

/** Waits until none of the accepted messages is pending, and returns their states in order.
 *  @throws ClientError with the ids; `timeout` if that takes too long. */
export async function untilFinal(
  http: HttpOptions,
  ids: readonly MessageId[],
  {
    node,
    timeoutMs,
    resendHook,
  }: { readonly node: string; readonly timeoutMs: number; readonly resendHook: ResendHook | undefined },
): Promise<readonly MessageState[]> {
  const deadline = http.now() + timeoutMs
  const open = new Set(ids)
  const settled = new Map<MessageId, MessageState>()
  let startAt = Math.max(0, http.nodes.indexOf(node))
  let longestMs = resendHook === undefined ? waitRequestMs : overdueMs
  const watch = watchdog(http, { resendHook, deadline })
  const poll = async (): Promise<true | undefined> => {
    const waitMs = Math.round(Math.max(0, Math.min(longestMs, deadline - http.now())))
    // A proxy may have a shorter timeout, so each long-poll is shorter than the last until one succeeds.
    longestMs = waitMs / 4
    const reply = await statesOf(http, [...open], { startAt, waitMs })
    longestMs = waitMs
    // Poll the next node next time, because this one may be partitioned from the validators.
    startAt += 1
    for (const { id, state, ...position } of reply.states) {
      if (state === 'pending' || state === 'unknown') continue
      settled.set(id, { id, state, ...position })
      open.delete(id)
    }
    if (open.size === 0) return true
    const lost = reply.node === node ? reply.states.find(({ state }) => state === 'unknown') : undefined
    if (await watch([...open], lost !== undefined)) return undefined
    throw new ClientError('refused', `${node} no longer knows message ${lost?.id}`, { node })
  }
  // The node may freeze before it has gossiped the messages.
  const done = new AbortController()
  if (resendHook !== undefined)
    void http.health
      .untilFrozen(http, node, done.signal)
      .then((isFrozen) => isFrozen && resendHook([...open], 0))
  try {
    if ((await askUntil(http, { deadline, hasAnswered: true }, poll)) === undefined)
      throw new ClientError('timeout', `${node} has the messages, but they are not final yet`, { node })
  } catch (error) {
    throw error instanceof ClientError ? withIds(error, ids) : error
  } finally {
    done.abort()
  }
  return ids.map((id) => settled.get(id) ?? { id, state: 'pending' })
}

/** The same error, for messages that a node has accepted. */
export function withIds(
  { code, message, node, status, cause }: ClientError,
  ids: readonly MessageId[],
): ClientError {
  return new ClientError(code, message, { node, ids, cause, ...(status === undefined ? {} : { status }) })
}

interface Question {
  readonly startAt: number
  readonly waitMs: number
}

export async function statesOf(
  http: HttpOptions,
  ids: readonly MessageId[],
  { startAt, waitMs }: Question,
): Promise<{ readonly node: string; readonly states: readonly KnownState[] }> {
  const path = `/v1/messages/states?waitMs=${waitMs}`
  try {
    const reply = await requestJson(http, {
      path,
      json: JSON.stringify({ ids }),
      startAt,
      waitMs,
    })
    const { node, status, body } = reply
    const states = (body as { messages?: KnownState[] } | null)?.messages
    if (Array.isArray(states) && states.every((state) => typeof state?.state === 'string'))
      return { node, states }
    throw new ClientError('bad-reply', `${node} does not respond like a DISEQ node`, { node, status })
  } catch (error) {
    // A node that is too old for this route matches the path to its GET route for a single message, and refuses the
    // POST.
    if (!(error instanceof ClientError) || (error.status !== 405 && error.status !== 404)) throw error
    return { node: error.node, states: await statesOneByOne(http, ids, startAt) }
  }
}

async function statesOneByOne(
  http: HttpOptions,
  ids: readonly MessageId[],
  startAt: number,
): Promise<KnownState[]> {
  const states: KnownState[] = []
  for (const id of ids) {
    const { status, body } = await requestJson(http, {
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
