// Patches gossipsub so that a message published without flooding still goes at once to the peers that depend on
// gossip, whether or not they are in the mesh.

/** gossipsub's declarations omit the third parameter. */
export interface PublishesWithOptions {
  publish(
    topic: string,
    data: Uint8Array,
    options: { floodPublish: boolean },
  ): Promise<{ recipients: unknown[] }>
}

/** Private members of gossipsub. */
interface Publishing {
  selectPeersToPublish(topic: string, isFlooded?: boolean): { readonly tosend: Set<string> }
}

/** @throws if this version of gossipsub lacks the method. */
export function publishAlwaysTo(pubsub: object, dependsOnGossip: (peer: string) => boolean): void {
  if (!isPublishing(pubsub))
    throw new Error('gossipsub has no method selectPeersToPublish: see mesh-publishing.ts')
  const select = pubsub.selectPeersToPublish.bind(pubsub)
  pubsub.selectPeersToPublish = (topic, isFlooded) => {
    const selected = select(topic, isFlooded)
    if (isFlooded === false)
      for (const peer of select(topic, true).tosend) if (dependsOnGossip(peer)) selected.tosend.add(peer)
    return selected
  }
}

function isPublishing(pubsub: object): pubsub is Publishing {
  return 'selectPeersToPublish' in pubsub
}
