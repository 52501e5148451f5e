// Era arithmetic and message expiry. Eras are consecutive block ranges of equal length. The validator set
// records the era plan: that length and the first era's start, which never change once chosen. Messages expire within
// one era, so deduplication needs no older history.
import { isReserved } from '../codec/index.ts'
import type { Height, Message, ValidatorSet } from '../types/index.ts'

export type EraPlan = Pick<ValidatorSet, 'eraBlocks' | 'firstEra'>

export const noEras: EraPlan = { eraBlocks: 0, firstEra: 0 }

/** First height of the era containing `height`; undefined before the first era or if the chain has no eras. */
export function eraStart({ eraBlocks, firstEra }: EraPlan, height: Height): Height | undefined {
  if (eraBlocks === 0 || height < firstEra) return undefined
  return height - ((height - firstEra) % eraBlocks)
}

/** First height of the era preceding the one that contains `height`; undefined if there is none. */
export function previousEraStart(plan: EraPlan, height: Height): Height | undefined {
  const start = eraStart(plan, height)
  return start === undefined ? undefined : eraStart(plan, start - 1)
}

/** Whether this block starts an era, and with it an empty trie of final messages. */
export function beginsEra(plan: EraPlan, height: Height): boolean {
  return eraStart(plan, height) === height
}

/** Start of the deduplication window for block `height`: the lowest height whose messages and batches count as being in
 *  the chain. Anything included earlier has expired. */
export function oldestThatCounts(plan: EraPlan, height: Height): Height {
  return eraStart(plan, height) === undefined ? 1 : height - plan.eraBlocks + 1
}

/** Last height at which a message may be included; undefined if it never expires. */
export function lastHeightOf(plan: EraPlan, message: Message): Height | undefined {
  const { expiresAt, lastHeight = lastWithoutEras(plan, message) } = message
  if (lastHeight === undefined || expiresAt === undefined) return lastHeight ?? expiresAt
  return Math.min(lastHeight, expiresAt)
}

/** The last height for a message without a `lastHeight` field: the block before the first era. Messages in reserved
 *  namespaces are exempt. */
function lastWithoutEras({ eraBlocks, firstEra }: EraPlan, message: Message): Height | undefined {
  return eraBlocks === 0 || isReserved(message) ? undefined : firstEra - 1
}

/** Whether a message may be included at `height`, under the era plan of that block's validator set. */
export function isInItsTime(plan: EraPlan, message: Message, height: Height): boolean {
  if (height > (lastHeightOf(plan, message) ?? height)) return false
  return message.lastHeight === undefined || message.lastHeight < height + plan.eraBlocks
}
