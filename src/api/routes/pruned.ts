// Refusals for blocks that a node has pruned (`history: eras`): 410, with the first height that it has.
import { ApiError } from '../errors.ts'
import type { ChainPort } from '../ports.ts'

/** @throws ApiError `pruned` if this node had the block of a height and has it no more. */
export function requireKept(ports: Pick<ChainPort, 'firstHeight'>, height: number): void {
  const firstHeight = ports.firstHeight()
  if (height === 0 || height >= firstHeight) return
  const sentence = `This node only has blocks from height ${firstHeight}; request block ${height} from a node that keeps all blocks.`
  throw new ApiError('pruned', sentence, { firstHeight })
}

/** End of a sentence about something that the chain does not have, as far as this node knows. */
export function sinceKept(ports: Pick<ChainPort, 'firstHeight'>): string {
  const firstHeight = ports.firstHeight()
  return firstHeight === 1 ? '' : `, whose first block is ${firstHeight}`
}
