// Patches gossipsub to neither forward nor announce (IHAVE) a topic's messages to peers that get them from their
// authors. gossipsub's own IDONTWANT costs a packet per message, as much as the copy that it saves.

/** Private members of gossipsub. */
interface Relaying {
  /** Subscribers of each topic. */
  readonly topics: ReadonlyMap<string, ReadonlySet<string>>
  selectPeersToForward(topic: string, source?: string, excluded?: ReadonlySet<string>): Set<string>
  doEmitGossip(topic: string, candidates: Set<string>, ids: Uint8Array[]): void
}

/** Relays no message of `topic` to the subscribers of `optOut`. @throws if this version of gossipsub lacks a method. */
export function relayExceptTo(
  pubsub: object,
  { topic, optOut }: { readonly topic: string; readonly optOut: string },
): void {
  if (!isRelaying(pubsub))
    throw new Error('gossipsub lacks selectPeersToForward or doEmitGossip: see skipped-peers.ts')
  const needing = (peers: Set<string>, ofTopic: string) => {
    if (ofTopic === topic) for (const peer of pubsub.topics.get(optOut) ?? []) peers.delete(peer)
    return peers
  }
  const select = pubsub.selectPeersToForward.bind(pubsub)
  const announce = pubsub.doEmitGossip.bind(pubsub)
  pubsub.selectPeersToForward = (each, source, excluded) => needing(select(each, source, excluded), each)
  pubsub.doEmitGossip = (each, candidates, ids) => announce(each, needing(candidates, each), ids)
}

function isRelaying(pubsub: object): pubsub is Relaying {
  return 'topics' in pubsub && 'selectPeersToForward' in pubsub && 'doEmitGossip' in pubsub
}
