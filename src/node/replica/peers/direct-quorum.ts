// Whether a node depends on relays to reach a quorum.
import type { CoreState } from '../../../core/consensus/index.ts'
import { isQuorum, powerOf } from '../../../core/quorum/index.ts'
import type { ConnectedPeer } from '../ports.ts'

/** Whether this node and the validators among these peers are a quorum. Some of them may not vote, so this only decides
 *  whom to try first: every retry must reach the other peers in the end. */
export function hasDirectQuorum(
  { context }: Pick<CoreState, 'context'>,
  peers: readonly ConnectedPeer[],
): boolean {
  const { powers, thresholds, self } = context.voters
  const reached = peers.flatMap(({ validator }) => validator ?? []).concat(self ?? [])
  return isQuorum(thresholds, powerOf(powers, new Set(reached)))
}
