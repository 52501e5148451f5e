// Retention rules for pruning and state sync: the blocks and ids that a node needs on a chain with eras (protocol
// §3.9).
import type { Height, KeptFrom } from '../types/index.ts'
import { type EraPlan, eraStart, previousEraStart } from './eras.ts'

/** Number of full blocks before an era that are retained with it. They determine the era's first leaders (L2), and
 *  peers request this many during state sync, whichever release they run. */
export const eraLeadBlocks = 64

/** How many blocks into an era nodes wait before pruning the era before last. This gives state syncs to the previous
 *  era time to finish. */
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

/** Whether a node should state sync to the newest era rather than block sync up to `best`: it has not yet reached the
 *  previous era. */
export function isErasBehind(plan: EraPlan, height: Height, best: Height): boolean {
  const start = eraStart(plan, best + 1)
  return start !== undefined && height + 1 < start - plan.eraBlocks
}
