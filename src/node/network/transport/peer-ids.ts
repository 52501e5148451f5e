// Converts peer ids from text to libp2p's objects. Base58 is slow, and a node looks up every peer many times a second.
import type { PeerId as Libp2pPeerId } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import type { PeerId } from '../../../core/types/index.ts'
import { BoundedMap } from '../../../util/bounded-map.ts'

const parsed = new BoundedMap<PeerId, Libp2pPeerId>(1_024)

export function toLibp2pId(peer: PeerId): Libp2pPeerId {
  const known = parsed.get(peer)
  if (known !== undefined) return known
  const id = peerIdFromString(peer)
  parsed.set(peer, id)
  return id
}
