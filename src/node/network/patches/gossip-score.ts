// Reads gossipsub's peer scores, through a method that its type does not declare.
import type { PeerId } from '../../../core/types/index.ts'

/** @throws if this version of gossipsub lacks the method. */
export function gossipScoreOf(pubsub: object, peer: PeerId): number {
  if (!('getScore' in pubsub) || typeof pubsub.getScore !== 'function')
    throw new Error('gossipsub has no method getScore: see gossip-score.ts')
  return pubsub.getScore(peer)
}
