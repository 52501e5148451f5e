// Patches libp2p's peer store to ignore the protocol of each new stream. The library would decode, merge and encode the
// peer's whole record for every request, on both sides. Identify already stores a peer's protocols.
import type { Libp2p, Peer } from '@libp2p/interface'

export function ignoreStreamProtocols({ peerId, peerStore }: Pick<Libp2p, 'peerId' | 'peerStore'>): void {
  const merge = peerStore.merge.bind(peerStore)
  peerStore.merge = async (peer, data, options) => {
    // The node's own record lists the protocols that it advertises.
    const isOfStream = data.protocols?.length === 1 && Object.keys(data).length === 1 && !peer.equals(peerId)
    // The library discards the result of such a call.
    return isOfStream ? ({} as Peer) : merge(peer, data, options)
  }
}
