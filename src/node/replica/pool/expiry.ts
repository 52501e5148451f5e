// Message expiry. On a chain with eras, every message has a last height, after which no block may include it.
// The node that accepts the message from a client assigns that height (protocol §3.9, E6).
import { type EraPlan, isReserved } from '../../../core/sequencing/index.ts'
import type { Height, Message } from '../../../core/types/index.ts'

/** Returns the messages with their last heights assigned.
 *  @param plan the era length and start in force at the next height.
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

/** The default last height: the highest that the next block would accept, rounded down to a multiple of a quarter of an
 *  era. Rounding keeps the pool's expiry index small and makes a resent atomic group of messages yield an identical
 *  batch. */
export function latestExpiry({ eraBlocks }: EraPlan, nextHeight: Height): Height {
  const quarter = Math.floor(eraBlocks / 4)
  return Math.floor((nextHeight + eraBlocks - 1) / quarter) * quarter
}
