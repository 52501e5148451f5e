// Message expiry. On a chain with eras every message expires; the node that accepts it from a client assigns its last
// valid height (protocol §3.9, E6).
import { type EraPlan, isReserved } from '../../sequencing/index.ts'
import type { Height, Message } from '../../types/index.ts'

/** Returns the messages with their last heights assigned.
 *  @param plan the era plan of the next height.
 *  @param messages as the client sent them. */
export function expiring(
  messages: readonly Message[],
  { plan, nextHeight }: { readonly plan: EraPlan; readonly nextHeight: Height },
): readonly Message[] {
  if (plan.eraBlocks === 0) return messages
  const latest = latestExpiry(plan, nextHeight)
  return messages.map((message) =>
    isReserved(message) ? message : { ...message, lastHeight: message.expiresAt ?? latest },
  )
}

/** The default last height: the latest that the next block would accept, rounded down to a quarter of an era. Rounding
 *  keeps the pool's expiry index small and makes a resent group yield an identical batch. */
export function latestExpiry({ eraBlocks }: EraPlan, nextHeight: Height): Height {
  const quarter = Math.floor(eraBlocks / 4)
  return Math.floor((nextHeight + eraBlocks - 1) / quarter) * quarter
}
