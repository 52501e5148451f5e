// Patches gossipsub to keep some topics' messages from some of their subscribers. Its scores apply to all topics at once,
// and take effect in the mesh only at its next heartbeat.

interface Rpc {
  readonly messages?: readonly { readonly topic: string }[]
}

/** Private members of gossipsub. Every published, forwarded or requested message passes one of the first two. */
interface Sending {
  sendRpc(peer: string, rpc: Rpc): boolean
  sendRpcInBatch(peers: Set<string>, rpc: Rpc): void
  doEmitGossip(topic: string, candidates: Set<string>, ids: Uint8Array[]): void
}

/** @throws if this version of gossipsub lacks a method. */
export function withholdTopics(
  pubsub: object,
  topics: readonly string[],
  withholdsFrom: (peer: string) => boolean,
): void {
  if (!isSending(pubsub))
    throw new Error('gossipsub lacks sendRpc, sendRpcInBatch or doEmitGossip: see withheld-topics.ts')
  const isWithheld = ({ topic }: { readonly topic: string }) => topics.includes(topic)
  const exclude = (peers: Set<string>) => {
    for (const peer of peers) if (withholdsFrom(peer)) peers.delete(peer)
  }
  const send = pubsub.sendRpc.bind(pubsub)
  const sendToAll = pubsub.sendRpcInBatch.bind(pubsub)
  const announce = pubsub.doEmitGossip.bind(pubsub)
  pubsub.sendRpc = (peer, rpc) =>
    rpc.messages?.some(isWithheld) && withholdsFrom(peer)
      ? send(peer, { ...rpc, messages: rpc.messages.filter((each) => !isWithheld(each)) })
      : send(peer, rpc)
  pubsub.sendRpcInBatch = (peers, rpc) => {
    if (rpc.messages?.some(isWithheld)) exclude(peers)
    sendToAll(peers, rpc)
  }
  // Peers penalize a node that announces a message and then does not send it.
  pubsub.doEmitGossip = (topic, candidates, ids) => {
    if (isWithheld({ topic })) exclude(candidates)
    announce(topic, candidates, ids)
  }
}

function isSending(pubsub: object): pubsub is Sending {
  return 'sendRpc' in pubsub && 'sendRpcInBatch' in pubsub && 'doEmitGossip' in pubsub
}
