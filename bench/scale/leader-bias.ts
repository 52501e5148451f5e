// Simulates a coalition of leaders that gains by withholding blocks. The beacon of a block is its leader's VRF output,
// which nobody can choose, but a leader can withhold its block when it dislikes the beacon. Leaders are drawn by the
// real rule.
import { leaderOrder } from '../../src/core/consensus/index.ts'
import { beaconOf, sha256 } from '../../src/core/crypto/native/index.ts'
import type { Hash } from '../../src/core/types/index.ts'

export interface BiasPoint {
  /** Share of the total power. */
  readonly power: number
  /** Share of the blocks that the coalition led. */
  readonly share: number
  /** Average number of views of a height, which is the cost for all others. */
  readonly views: number
}

/** The coalition's members that lead the first views of a height know each other's outputs beforehand. Only the one
 *  proposes whose beacon gives them the most of the next height's first views in a row; the others stay silent in the
 *  views before. A block of an honest leader is the worst result for them, so they never leave a height to one. A
 *  silent leader still commits and votes, so it does not move to the end of the order (protocol L2). */
export function leaderBias(options: { validators: number; members: number; heights: number }): BiasPoint {
  const { validators, members, heights } = options
  const powers = Array.from({ length: validators }, () => 1)
  const orderAfter = (beacon: Hash) => leaderOrder({ beacon, powers, demoted: new Set() })
  const firstOf = (order: readonly number[]) => {
    const honest = order.findIndex((validator) => validator >= members)
    return honest < 0 ? order.length : honest
  }
  let order = orderAfter(outputOf(0, 0))
  let [led, views] = [0, 0]
  for (let height = 1; height <= heights; height++) {
    const own = firstOf(order)
    const choices = order.slice(0, Math.max(1, own)).map((leader, view) => {
      const next = orderAfter(outputOf(height, leader))
      return { view, next, first: firstOf(next) }
    })
    const best = choices.reduce((one, other) => (other.first > one.first ? other : one))
    order = best.next
    views += best.view + 1
    if (own > 0) led += 1
  }
  return { power: members / validators, share: led / heights, views: views / heights }
}

/** Replaces a VRF output: as unpredictable, and exactly one for each leader and height. */
function outputOf(height: number, leader: number): Hash {
  const half = sha256(Buffer.from(`scale ${height} ${leader}`))
  return beaconOf(Buffer.concat([half, sha256(half)]))
}
