// Retention rules for pruning and state sync: the blocks and ids that a node needs on a chain divided into eras, or
// epochs (protocol §3.9).
import type { Height, KeptFrom } from '../types/index.ts'
import { type EraPlan, eraStart, oldestThatCounts, previousEraStart } from './eras.ts'

/** Number of blocks before an era that are retained in full along with the era. These blocks determine the era's first
 *  leaders (L2). Peers of every release request this many during state sync. */
export const eraLeadBlocks = 64

/** How many blocks into an era nodes wait before pruning the era before last. The delay lets a peer finish a state sync
 *  to the previous era. */
const pruningDelayBlocks = 4_096

/** What a node needs to resume at the first height of an era: the preceding blocks and the ids for deduplication. */
export function keptFrom({ eraBlocks }: EraPlan, start: Height): KeptFrom {
  const whole = Math.max(1, start - eraLeadBlocks)
  return { whole, ids: Math.max(1, Math.min(whole, start - eraBlocks + 1)) }
}

/** What a node with `history: eras` retains at a height; undefined while nothing can be pruned. */
export function keptAt(plan: EraPlan, height: Height, delay = pruningDelayBlocks): KeptFrom | undefined {
  const start = previousEraStart(plan, height - delay)
  return start === undefined ? undefined : keptFrom(plan, start)
}

/** Whether a node should state sync to the newest era rather than fetch every block up to `best`, the highest known
 *  final height. True if the node, at `height`, has not yet reached the era before the newest. */
export function isErasBehind(plan: EraPlan, height: Height, best: Height): boolean {
  const start = eraStart(plan, best + 1)
  return start !== undefined && height + 1 < start - plan.eraBlocks
}

/** The first block whose message ids a node has, if its whole blocks start at `firstHeight`. */
export function firstWithIds(plan: EraPlan, firstHeight: Height): Height {
  return firstHeight > 1 ? keptFrom(plan, firstHeight + eraLeadBlocks).ids : 1
}

/** Whether a node whose blocks start at `firstHeight` lacks the ids of a block that could have included a message with this
 *  `expiresAt`. */
export function mayHaveForgotten(plan: EraPlan, firstHeight: Height, expiresAt: Height): boolean {
  return oldestThatCounts(plan, expiresAt) < firstWithIds(plan, firstHeight)
}
