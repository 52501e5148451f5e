// The first pending messages.
import { client, timeoutMs } from './api.ts'
import { live, status } from './feed.ts'

const shownMax = 100
/** Messages can be large, and the table shows only one line of each. */
const shownBytesMax = 500_000

/** Number of messages to request, based on their mean size. */
function currentLimit(): number {
  const { messageCount = 0, sizeBytes = 0 } = (live.value ?? status.value)?.pool ?? {}
  return Math.min(shownMax, Math.ceil((shownBytesMax * messageCount) / Math.max(1, sizeBytes)) || shownMax)
}

export function loadPool(): ReturnType<typeof client.pool> {
  return client.pool(currentLimit(), { signal: AbortSignal.timeout(timeoutMs) })
}
