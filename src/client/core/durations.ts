// Validates user-supplied durations in milliseconds and adapts them for timers: unlike timers, the API allows 0,
// fractions and Infinity.

/** The longest delay that every platform supports, about 24 days. A longer timer would fire immediately. */
export const timerMaxMs = 2 ** 31 - 1

/** @throws RangeError naming the option if the value is not a duration. */
export function requireDuration(name: string, ms: unknown): number {
  if (typeof ms === 'number' && ms >= 0) return ms
  throw new RangeError(
    `${name}: expected non-negative milliseconds, or Infinity for no limit, got ${String(ms)}`,
  )
}

/** A controller that also aborts with `parent`. Abort it when it is no longer needed. */
export function childOf(parent: AbortSignal | undefined): AbortController {
  const child = new AbortController()
  if (parent === undefined) return child
  const abort = () => child.abort()
  if (parent.aborted) abort()
  else parent.addEventListener('abort', abort)
  child.signal.addEventListener('abort', () => parent.removeEventListener('abort', abort))
  return child
}

/** Resolves after `ms` milliseconds, or immediately when `signal` aborts. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted === true) return resolve()
    const end = () => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const timer = setTimeout(end, Math.min(ms, timerMaxMs))
    signal?.addEventListener('abort', end)
  })
}
