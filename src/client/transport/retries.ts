// A call's deadline, and every pause between its attempts (protocol CL2). Loops nest: a wait polls, and each poll retries a
// busy node. A loop has a limit of its own, but all loops of a call share its deadline and its signal.
import { attempting } from './attempts.ts'
import { timerMaxMs } from './durations.ts'
import {
  Cancelled,
  ClientError,
  cancelled,
  DiskStalled,
  deadlinePassed,
  failuresOf,
  Frozen,
  CatchingUp,
} from './errors.ts'
import type { CallContext } from './options.ts'
import { childOf } from './signals.ts'

/** The polling interval, roughly one block time. */
export const pollMs = 250
/** However short a wait is, it asks once, and that request gets this long. */
export const firstPollMs = 500

export interface Cancellable {
  /** Ends the call with a ClientError `aborted`. */
  readonly signal?: AbortSignal | undefined
}

/** The context of a call that has no deadline. */
export function withSignal(context: CallContext, call: Cancellable | undefined): CallContext {
  return call?.signal === undefined ? context : { ...context, signal: call.signal }
}

interface Limits extends Cancellable {
  readonly timeoutMs?: number | undefined
  /** Whether the call polls. */
  readonly isWait?: boolean
}

/** Runs a call, or a part of one, and cancels its requests and pauses when the signal aborts or the time is up. */
export async function within<T>(
  context: CallContext,
  { signal, timeoutMs = Infinity, isWait }: Limits,
  run: (context: CallContext) => Promise<T>,
): Promise<T> {
  // Skip the AbortController if there is no timeout and at most one signal, because it would be most of a small call's
  // cost.
  if (timeoutMs === Infinity && (signal === undefined || context.signal === undefined))
    return run(withSignal(context, { signal }))
  const call = childOf(context.signal, signal)
  const deadline = Math.min(context.deadline ?? Infinity, context.now() + timeoutMs)
  const expire = () => call.abort(deadlinePassed)
  const timer =
    timeoutMs > timerMaxMs ? undefined : setTimeout(expire, Math.max(timeoutMs, isWait ? firstPollMs : 0))
  try {
    return await run({ ...context, signal: call.signal, deadline })
  } finally {
    clearTimeout(timer)
    call.abort()
  }
}

/** 0 if the call is over, for whatever reason. */
export function timeLeftMs({ now, signal, deadline = Infinity }: CallContext): number {
  return signal?.aborted ? 0 : Math.max(0, deadline - now())
}

/** Pauses for `ms`, or until the call is over. */
export async function pause(context: CallContext, ms: number): Promise<void> {
  if (timeLeftMs(context) === 0) return
  await context.sleep(Math.min(ms, timeLeftMs(context)), context.signal)
}

/** Given one node's error, returns the pause before the next attempt, or undefined if that node is not worth a retry.
 *  @param leftMs the time that remains of the loop's limit.
 *  @param all the errors of all nodes in this attempt. */
type Policy = (error: ClientError, leftMs: number, all: readonly ClientError[]) => number | undefined

/** Repeats an attempt for up to `limitMs` after its first failure. If several nodes have failed, the shortest pause counts.
 *  @throws the last attempt's error, also at the call's deadline; ClientError `aborted`. */
export function retry<T>(
  context: CallContext,
  attempt: () => Promise<T>,
  pauseAfter: Policy,
  limitMs = context.busyTimeoutMs,
): Promise<T> {
  return attempting(context, async (attempts) => {
    let firstAtMs: number | undefined
    for (;;) {
      const result = await attempts.run(attempt)
      if (!(result instanceof ClientError)) return result
      if (result instanceof Cancelled) throw result
      const nowMs = context.now()
      firstAtMs ??= nowMs
      const leftMs = limitMs - (nowMs - firstAtMs)
      const all = failuresOf(result)
      const pauseMs = Math.min(...all.flatMap((failure) => pauseAfter(failure, leftMs, all) ?? []))
      if (pauseMs === Infinity || pauseMs > leftMs) throw result
      if (timeLeftMs(context) > 0) attempts.report()
      await pause(context, pauseMs)
      requireNotAborted(context)
      if (timeLeftMs(context) === 0) throw result
    }
  })
}

/** Asks until there is an answer; undefined at the call's deadline. Transient failures are retried.
 *  @param ask gets the number of earlier attempts, with which it can take the nodes in turn.
 *  @param options.hasAnswered whether a node is known to be there. @throws ClientError */
export async function poll<T>(
  context: CallContext,
  ask: (round: number) => Promise<T | undefined>,
  { hasAnswered }: { readonly hasAnswered: boolean },
): Promise<T | undefined> {
  let [round, isKnown] = [0, hasAnswered]
  const pauseAfter: Policy = (error) =>
    isTransient(error, isKnown)
      ? Math.max(pollMs, Math.min(...context.nodes.map((node) => pausedMs(context, node))))
      : undefined
  do {
    const askedAtMs = context.now()
    try {
      const answer = await retry(context, () => ask(round++), pauseAfter)
      if (answer !== undefined) return answer
    } catch (error) {
      if (!(error instanceof Cancelled)) throw error
    }
    isKnown = true
    if (context.now() - askedAtMs < pollMs) await pause(context, pollMs)
  } while (timeLeftMs(context) > 0)
  requireNotAborted(context)
  return undefined
}

/** For how much longer a busy node has asked to be left alone. */
export function pausedMs({ endpoints, now }: CallContext, node: string): number {
  return Math.max(0, (endpoints.of(node).pause?.untilMs ?? -Infinity) - now())
}

/** Whether the error is worth a retry, as when a node is restarting or its proxy cannot reach it. */
export function isTransient({ code, status }: ClientError, hasAnswered: boolean): boolean {
  if (code === 'busy' || code === 'timeout') return true
  if (code === 'failed') return status === 502 || status === 504
  return code === 'unreachable' && hasAnswered
}

/** Repeats a writer's attempt for up to `busyTimeoutMs` while its nodes are down, if one has responded before. A node that
 *  refuses the request counts as if it were not listed: it neither ends the wait, nor justifies one (protocol CL9). */
export function retryDuringRestart<T>(context: CallContext, attempt: () => Promise<T>): Promise<T> {
  const known = new Set(context.nodes.filter((node) => context.endpoints.of(node).heardAtMs > -Infinity))
  return retry(context, attempt, (error, _, all) => {
    // Only a running node sends these errors, so its restart is worth waiting for. A node that is catching up may go down
    // briefly between two attempts, for example when it ends a state sync.
    if (error instanceof DiskStalled || error instanceof CatchingUp) known.add(error.node)
    const mayRestart = [...known].some(
      (node) => !all.some((each) => each.node === node && each.code === 'refused'),
    )
    return isDown(error) && mayRestart ? pollMs : undefined
  })
}

/** Whether the error means that a node is down or restarting. A node that has just started reaches no validator at
 *  first (503), and a proxy reports a stopped node with 502 or 504. */
export function isDown(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false
  if (error instanceof Frozen) return true
  return (
    error.code === 'unreachable' || (error.code === 'failed' && [502, 503, 504].includes(error.status ?? 0))
  )
}

/** @throws ClientError `aborted` if the signal has aborted before the call's deadline. */
export function requireNotAborted({ signal, nodes: [node = ''] }: CallContext): void {
  if (signal?.aborted && signal.reason !== deadlinePassed) throw cancelled(node, signal)
}
