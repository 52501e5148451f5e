// Encoding of the list of peers that `/peers/1` returns.
import { type ByteReader, ByteWriter, type Decoded, decodeAll } from '../../../core/codec/index.ts'
import type { KnownPeer } from '../ports.ts'
import { addressMaxBytes, isPeerId, parseAddress, peerIdMaxBytes } from '../../../state/home/peer-address.ts'

/** Maximum peers in a list. */
export const listedPeersMax = 64
/** Maximum addresses per peer in a list. */
export const listedAddressesMax = 4
/** Maximum size of an encoded list. */
export const peerListMaxBytes =
  2 + listedPeersMax * (2 + peerIdMaxBytes + listedAddressesMax * (1 + addressMaxBytes))

/** Encodes at most `listedPeersMax` peers with `listedAddressesMax` addresses each, and omits the rest. */
export function encodePeerList(peers: readonly KnownPeer[]): Uint8Array {
  const listed = peers.slice(0, listedPeersMax)
  const writer = new ByteWriter(1024).u16(listed.length)
  for (const { peer, addresses } of listed) {
    const shared = addresses.slice(0, listedAddressesMax)
    writer.text(peer).u8(shared.length)
    for (const address of shared) writer.text(address)
  }
  return writer.finish()
}

/** Decodes an untrusted peer list, omitting addresses that cannot be dialled. */
export function decodePeerList(bytes: Uint8Array): Decoded<KnownPeer[]> {
  return decodeAll(bytes, (reader: ByteReader) => {
    const limits = { count: reader.u16(), maxCount: listedPeersMax, itemBytes: 2 }
    const peers = reader.list(limits, () => {
      const peer = reader.text(1, peerIdMaxBytes)
      const addressLimits = { count: reader.u8(), maxCount: listedAddressesMax, itemBytes: 1 }
      const addresses = reader.list(addressLimits, () => reader.text(1, addressMaxBytes))
      return { peer, addresses }
    })
    return peers.flatMap(({ peer, addresses }) => {
      if (!isPeerId(peer)) return []
      return [{ peer, addresses: addresses.flatMap((text) => parseAddress(text)?.address ?? []) }]
    })
  })
}
