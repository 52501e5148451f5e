// The expiries of an import's signatures. A row has few possible ones, so a search can try them all.

/** Every expiry is a multiple of this. */
const stepBlocks = 4_096

/** From 2,048 to 6,143 blocks ahead, which leaves a margin on both sides within a signature's 8,192. */
export function expiryAfter(height: number): number {
  return Math.ceil(height / stepBlocks + 0.5) * stepBlocks
}

/** The expiry of the batch that follows the block at `anchorHeight`. It changes only once it has passed, so two runs from
 *  copies of one state never make two valid signatures of a row. */
export function expiryOfBatch(anchorHeight: number, latestHeight: number): number {
  return Math.max(expiryAfter(anchorHeight), Math.ceil((latestHeight + 1) / stepBlocks) * stepBlocks)
}

/** All that a batch may have got between these heights, newest first. */
export function expiriesBetween(from: number, to: number): number[] {
  const newest = expiryAfter(to)
  const length = 1 + (newest - expiryAfter(from)) / stepBlocks
  return Array.from({ length }, (_, at) => newest - at * stepBlocks)
}
