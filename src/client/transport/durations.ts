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
