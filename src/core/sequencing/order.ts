// Fair ordering: derives a block's batches and their order solely from the block's pool commitments and its beacon
// (protocol §3.3). A commitment lists a validator's pending batches and when it received each. The beacon is a random
// value from the leader's VRF. f is the voting power that may be faulty. Used by leaders, voters and block sync.
import { bytesToHex, hexToBytes, type Sha256 } from '../codec/index.ts'
import { exceedsFaulty, type Thresholds } from '../quorum/index.ts'
import type { BatchId, Hash, PoolCommitment, TimeMs } from '../types/index.ts'

export interface OrderedBatch {
  readonly batchId: BatchId
  /** Time by which validators with power > f had received the batch. Not bounded by the header's time. */
  readonly fairTime: TimeMs
}

interface Reception {
  readonly receivedAt: TimeMs
  readonly power: number
}

/** Returns the batches that validators with total power > f list, sorted by fair time. Ties are broken by
 *  SHA-256(beacon ‖ batchId) as unsigned bytes, which is unpredictable until the leader publishes its VRF output.
 *  @param commitments must pass `checkAttached`; any order.
 *  @param beacon this block's beacon.
 *  @throws Error if a validator appears twice, because its power would count twice. */
export function orderBatches({
  commitments,
  powers,
  thresholds,
  beacon,
  sha256,
}: {
  readonly commitments: readonly PoolCommitment[]
  readonly powers: readonly number[]
  readonly thresholds: Thresholds
  readonly beacon: Hash
  readonly sha256: Sha256
}): OrderedBatch[] {
  const ordered: OrderedBatch[] = []
  for (const [batchId, receptions] of receptionsOf(commitments, powers)) {
    const fairTime = fairTimeOf(receptions, thresholds)
    if (fairTime !== undefined) ordered.push({ batchId, fairTime })
  }
  const tieOf = tieBreaker(beacon, sha256)
  return ordered.sort((a, b) => a.fairTime - b.fairTime || (tieOf(a.batchId) < tieOf(b.batchId) ? -1 : 1))
}

/** The earliest time by which validators with power > f had received the batch; undefined if too few list it. At least
 *  one of those validators is honest, so the time cannot precede the first honest receipt. */
function fairTimeOf(receptions: Reception[], thresholds: Thresholds): TimeMs | undefined {
  receptions.sort((a, b) => a.receivedAt - b.receivedAt)
  let power = 0
  for (const reception of receptions) {
    power += reception.power
    if (exceedsFaulty(thresholds, power)) return reception.receivedAt
  }
  return undefined
}

function receptionsOf(
  commitments: readonly PoolCommitment[],
  powers: readonly number[],
): Map<BatchId, Reception[]> {
  const byBatch = new Map<BatchId, Reception[]>()
  const seen = new Set<number>()
  for (const { validator, entries } of commitments) {
    if (seen.has(validator)) throw new Error(`two commitments of validator ${validator}`)
    seen.add(validator)
    const power = powers[validator] ?? 0
    for (const { batchId, receivedAt } of entries) {
      const known = byBatch.get(batchId)
      if (known === undefined) byBatch.set(batchId, [{ receivedAt, power }])
      else known.push({ receivedAt, power })
    }
  }
  return byBatch
}

/** Computes tie-break hashes lazily, because most batches never tie. Lower-case hex sorts like the bytes. */
function tieBreaker(beacon: Hash, sha256: Sha256): (batchId: BatchId) => string {
  const input = new Uint8Array(64)
  input.set(hexToBytes(beacon))
  const ties = new Map<BatchId, string>()
  return (batchId) => {
    const known = ties.get(batchId)
    if (known !== undefined) return known
    input.set(hexToBytes(batchId), 32)
    const tie = bytesToHex(sha256(input))
    ties.set(batchId, tie)
    return tie
  }
}
