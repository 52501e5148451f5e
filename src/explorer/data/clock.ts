// The node's clock. Ages are computed from it because the user's clock may be wrong.
import { signal } from '@preact/signals'

/** The browser's time, once a second. There is one timer for all components, so that ages change together. */
export const tick = signal(Date.now())
const advance = (): void => {
  tick.value = Date.now()
}
setInterval(advance, 1_000)
// Browsers slow down the timers of hidden tabs.
document.addEventListener('visibilitychange', advance)

/** The `Date` header has a resolution of one second, and the response takes time to arrive. */
const toleranceMs = 2_000
let offsetMs = 0

export function nodeNow(): number {
  return Date.now() + offsetMs
}

/** @param date the `Date` header of a response that has just arrived. */
export function syncClock(date: string | null): void {
  const time = Date.parse(date ?? '')
  if (Number.isNaN(time)) return
  const found = time + 500 - Date.now()
  offsetMs = Math.abs(found) < toleranceMs ? 0 : found
}
