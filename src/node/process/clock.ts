import { uptime } from 'node:os'
import type { Clock } from '../replica/ports.ts'

/** The real system clock and timers. */
export const systemClock: Clock = {
  nowMs: () => Date.now(),
  elapsedMs: () => performance.now(),
  schedule: (delayMs, action) => {
    // The shortest timeout is a millisecond.
    if (delayMs <= 0) {
      const immediate = setImmediate(action)
      return () => clearImmediate(immediate)
    }
    const timer = setTimeout(action, delayMs)
    return () => clearTimeout(timer)
  },
}

/** Interval between reads of the system uptime, which comes from a file. */
const pollIntervalMs = 1_000
/** Shortest suspend that counts. Smaller differences between system uptime and `performance.now` are rounding
 *  errors. */
const sleepMinMs = 2_000

/** Returns a monotonic clock in milliseconds that, unlike `performance.now`, includes system suspend.
 *  @param machine for tests: elapsed milliseconds excluding and including suspend. */
export function wakelessClock(
  machine = { awakeMs: () => performance.now(), allMs: () => uptime() * 1_000 },
): () => number {
  const sleptMs = () => machine.allMs() - machine.awakeMs()
  const first = sleptMs()
  let [slept, polledAt] = [0, machine.awakeMs()]
  return () => {
    const now = machine.awakeMs()
    if (now - polledAt >= pollIntervalMs || now < polledAt) {
      polledAt = now
      const sleptNow = sleptMs() - first
      if (sleptNow - slept >= sleepMinMs) slept = sleptNow
    }
    return now + slept
  }
}
