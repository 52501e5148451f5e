// Patches gossipsub to forward all gossip to listed peers, whether or not they are in the mesh. A sentry with a
// hundred peers would otherwise prune the validator behind it. gossipsub's own `directPeers` rejects such a peer's
// GRAFT, so the peer starves unless both sides configure it.

/** Private members of gossipsub. */
interface Forwarding {
  /** Subscribers of each topic. */
  readonly topics: ReadonlyMap<string, ReadonlySet<string>>
  selectPeersToForward(topic: string, source?: string, excluded?: ReadonlySet<string>): Set<string>
}

/** @throws if this version of gossipsub lacks the method. */
export function forwardAlwaysTo(pubsub: object, listed: ReadonlySet<string>): void {
  if (!isForwarding(pubsub))
    throw new Error('gossipsub has no method selectPeersToForward: see listed-peers.ts')
  const select = pubsub.selectPeersToForward.bind(pubsub)
  pubsub.selectPeersToForward = (topic, source, excluded) => {
    const selected = select(topic, source, excluded)
    const subscribers = pubsub.topics.get(topic)
    for (const peer of listed)
      if (subscribers?.has(peer) && peer !== source && !excluded?.has(peer)) selected.add(peer)
    return selected
  }
}

function isForwarding(pubsub: object): pubsub is Forwarding {
  return 'topics' in pubsub && 'selectPeersToForward' in pubsub
}
