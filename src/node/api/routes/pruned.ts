// Errors for pruned blocks: 410, with the oldest retained height.
import { ApiError } from '../errors.ts'
import type { ChainPort } from '../ports.ts'

/** @throws ApiError `pruned` if the block at this height has been pruned. */
export function requireKept(
  ports: Pick<ChainPort, 'firstHeight'>,
  height: number,
  advice = `start there with "from", or request block ${height} from a node that keeps all blocks`,
): void {
  const firstHeight = ports.firstHeight()
  if (height === 0 || height >= firstHeight) return
  throw new ApiError('pruned', `This node only has blocks from height ${firstHeight}; ${advice}.`, {
    firstHeight,
  })
}

/** Suffix for a not-found message, naming the oldest retained block if the node has pruned. */
export function sinceKept(ports: Pick<ChainPort, 'firstHeight'>): string {
  const firstHeight = ports.firstHeight()
  return firstHeight === 1 ? '' : `, whose first block is ${firstHeight}`
}
