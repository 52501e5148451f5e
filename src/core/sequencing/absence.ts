// Detects absent validators (protocol §3.2). A validator is absent if no recent block attaches its pool commitment, the
// signed list of its pending batches. An absent validator goes last in the leader order, and no leader waits for its
// commitment. Absence depends only on the chain, and ends with a single attached commitment.
import type { Height, ValidatorIndex } from '../types/index.ts'

/** Number of recent blocks that decide whether a validator is absent. */
export const absenceWindowBlocks = 16

/** Validators without a commitment in any of the last 16 blocks before `height`; none up to height 16.
 *  @param recentAttached for each recent block, the validators whose commitments it attaches; newest block last. Only
 *  the last 16 blocks count.
 *  @throws RangeError if `height` is above 16 and fewer than 16 blocks are given. */
export function absentValidators({
  height,
  recentAttached,
  validatorCount,
}: {
  readonly height: Height
  readonly recentAttached: readonly ReadonlySet<ValidatorIndex>[]
  readonly validatorCount: number
}): Set<ValidatorIndex> {
  const absent = new Set<ValidatorIndex>()
  if (height <= absenceWindowBlocks) return absent
  const window = recentAttached.slice(-absenceWindowBlocks)
  if (window.length < absenceWindowBlocks)
    throw new RangeError(`absence at height ${height} needs the last ${absenceWindowBlocks} blocks`)
  for (let validator = 0; validator < validatorCount; validator++) {
    if (!window.some((attached) => attached.has(validator))) absent.add(validator)
  }
  return absent
}
