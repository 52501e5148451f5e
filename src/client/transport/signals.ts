// Abort signals: how they pass from a call to its requests and pauses (protocol CL2).
import { timerMaxMs } from './durations.ts'

type Signal = AbortSignal | undefined

/** A program may share one signal among thousands of calls. A platform searches its list of listeners at each change, and
 *  warns of a leak if it is long. So each signal gets one listener, which calls all of these. */
const listenersOf = new WeakMap<AbortSignal, Set<() => void>>()

/** Calls `listener` when the signal aborts, or now if it has. @returns a function that removes the listener. */
export function onAbort(signal: Signal, listener: () => void): () => void {
  if (signal?.aborted) listener()
  // As in `fetch`, a program may pass null for none.
  if (!signal || signal.aborted) return () => undefined
  const listeners = listenersOf.get(signal) ?? new Set()
  if (listeners.add(listener).size === 1) {
    listenersOf.set(signal, listeners)
    signal.addEventListener('abort', notify, { once: true })
  }
  return () => {
    if (listeners.delete(listener) && listeners.size === 0) signal.removeEventListener('abort', notify)
  }
}

function notify(this: AbortSignal): void {
  for (const listener of listenersOf.get(this) ?? []) listener()
  listenersOf.delete(this)
}

/** A controller that also aborts with any of `parents`, and with its reason. Abort it when it is no longer needed. */
export function childOf(...parents: readonly Signal[]): AbortController {
  const child = new AbortController()
  for (const parent of parents)
    if (parent !== undefined)
      onAbort(
        child.signal,
        onAbort(parent, () => child.abort(parent.reason)),
      )
  return child
}

/** Settles as `promise` does, unless the signal aborts first. It then rejects with the result of `errorOf`. */
export function unlessAborted<T>(
  promise: Promise<T> | T,
  signal: Signal,
  errorOf: (signal: AbortSignal) => unknown = ({ reason }) => reason,
): Promise<T> {
  if (signal === undefined) return Promise.resolve(promise)
  return new Promise((resolve, reject) => {
    const remove = onAbort(signal, () => reject(errorOf(signal)))
    void Promise.resolve(promise).then(resolve, reject).then(remove)
  })
}

/** Sets whether a timer keeps the process alive. A browser's timer is a number, and has no such choice. */
export function keepAlive(timer: unknown, isKept: boolean): void {
  const handle = timer as { ref?(): void; unref?(): void } | undefined
  if (isKept) handle?.ref?.()
  else handle?.unref?.()
}

/** Resolves after `ms` milliseconds, or immediately when `signal` aborts.
 *  @param isBackground lets the process exit meanwhile. */
export function sleep(ms: number, signal?: AbortSignal, isBackground = false): Promise<void> {
  if (signal?.aborted) return Promise.resolve()
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer)
      remove()
      resolve()
    }
    const timer = setTimeout(end, Math.min(Math.max(ms, 0), timerMaxMs))
    if (isBackground) keepAlive(timer, false)
    const remove = onAbort(signal, end)
  })
}
