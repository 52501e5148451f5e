// Determines when an outgoing validator's node can be shut down safely (protocol §3.8). Until an honest validator of
// the new set has the last block of its term, it may be the only node with that block. It may also be the only node
// with a message that it acknowledged.
import type { Mempool } from '../../../core/mempool/index.ts'
import type { Height } from '../../../core/types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { Keys } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import type { PeerHeights } from './peer-heights.ts'

/** A node is briefly one block behind while it fetches that block. */
export const behindMax = 1

export interface Leaving {
  /** First height at which this node has no power. */
  readonly from: Height
  /** Voting power in the newest set that reports the block before `from` as final. */
  readonly power: number
  /** Power that guarantees at least one honest, live validator. */
  readonly needed: number
  /** Batches that this node acknowledged and that are not in a block yet. */
  readonly waiting: number
  /** Blocks that this node does not have yet. One of them may make it a validator again. */
  readonly behind: number
  readonly mayStop: boolean
}

export function leavingOf({
  sets,
  keys,
  head,
  heights,
  mempool,
}: {
  readonly sets: ValidatorSets
  readonly keys: Pick<Keys, 'votingKey'>
  readonly head: Pick<ChainHead, 'state'>
  readonly heights: Pick<PeerHeights, 'powerAt' | 'knownFinal'>
  readonly mempool: Pick<Mempool, 'stats' | 'logged'>
}): Leaving | undefined {
  const from = sets.leftAt(keys.votingKey)
  // Until then it votes like any other validator.
  if (from === undefined || head.state.height + 1 < from) return undefined
  const power = heights.powerAt(from - 1)
  const needed = sets.newest.thresholds.faultyMax + 1
  const waiting = mempool.stats().pinnedBatches + Math.sign(mempool.logged.count)
  const behind = Math.max(0, heights.knownFinal - head.state.height)
  const isNeeded = power < needed || waiting > 0 || behind > behindMax
  return { from, power, needed, waiting, behind, mayStop: !isNeeded }
}
