// Tells a validator that left the set when its node may be switched off (protocol §3.8). It may be the only one that knows
// of the last block of its time, until an honest validator of the new set has it, and the only one with a message that it
// answered for.
import type { Mempool } from '../../mempool/index.ts'
import type { Height } from '../../types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { Keys } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import type { PeerHeights } from './peer-heights.ts'

/** A node is one block behind for a moment while it fetches the block. */
export const behindMax = 1

export interface Leaving {
  /** First height at which this node has no power. */
  readonly from: Height
  /** Power of the newest validators that say the block before it is final. */
  readonly power: number
  /** Power that is enough: one of them is honest and alive. */
  readonly needed: number
  /** Batches that this node answered for and that no block has yet. */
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
  readonly heights: Pick<PeerHeights, 'powerAt' | 'believable'>
  readonly mempool: Pick<Mempool, 'stats'>
}): Leaving | undefined {
  const from = sets.leftAt(keys.votingKey)
  // Until then it votes like everybody.
  if (from === undefined || head.state.height + 1 < from) return undefined
  const power = heights.powerAt(from - 1)
  const needed = sets.newest.thresholds.faultyMax + 1
  const waiting = mempool.stats().pinnedBatches
  const behind = Math.max(0, heights.believable - head.state.height)
  const isNeeded = power < needed || waiting > 0 || behind > behindMax
  return { from, power, needed, waiting, behind, mayStop: !isNeeded }
}
