// Eras are stretches of equal length, one after another. A validator set holds their length and first height, which never
// change afterwards. Messages live for less than an era, so nobody needs to know older ones.
import { isReserved } from '../codec/index.ts'
import type { Height, Message, ValidatorSet } from '../types/index.ts'

export type EraPlan = Pick<ValidatorSet, 'eraBlocks' | 'firstEra'>

export const noEras: EraPlan = { eraBlocks: 0, firstEra: 0 }

/** First height of the era that `height` is in; undefined before the first era, and for a chain without eras. */
export function eraStart({ eraBlocks, firstEra }: EraPlan, height: Height): Height | undefined {
  if (eraBlocks === 0 || height < firstEra) return undefined
  return height - ((height - firstEra) % eraBlocks)
}

/** First height of the era before that of `height`; undefined if there is none. */
export function previousEraStart(plan: EraPlan, height: Height): Height | undefined {
  const start = eraStart(plan, height)
  return start === undefined ? undefined : eraStart(plan, start - 1)
}

/** Whether an empty trie begins with this block. */
export function beginsEra(plan: EraPlan, height: Height): boolean {
  return eraStart(plan, height) === height
}

/** Lowest height whose messages and batches count as being in the chain, for block `height`. What was taken before has
 *  expired since. */
export function oldestThatCounts(plan: EraPlan, height: Height): Height {
  return eraStart(plan, height) === undefined ? 1 : height - plan.eraBlocks + 1
}

/** Last height whose block may include a message; undefined for any. */
export function lastHeightOf(plan: EraPlan, message: Message): Height | undefined {
  const { expiresAt, lastHeight = lastWithoutEras(plan, message) } = message
  if (lastHeight === undefined || expiresAt === undefined) return lastHeight ?? expiresAt
  return Math.min(lastHeight, expiresAt)
}

/** Last height for a message without one: the block before the first era. Messages of reserved namespaces have no such
 *  limit. */
function lastWithoutEras({ eraBlocks, firstEra }: EraPlan, message: Message): Height | undefined {
  return eraBlocks === 0 || isReserved(message) ? undefined : firstEra - 1
}

/** Whether a block may include a message at its height, by the plan of its own set. */
export function isInItsTime(plan: EraPlan, message: Message, height: Height): boolean {
  if (height > (lastHeightOf(plan, message) ?? height)) return false
  return message.lastHeight === undefined || message.lastHeight < height + plan.eraBlocks
}
