// Enforces `maxPeers` without locking anybody out of the network (protocol §4, P5). A full node still accepts a connection,
// as a visitor: the peer fetches the addresses of other peers, and is then disconnected.
import type { Connection } from '@libp2p/interface'

/** Longest visit. */
export const visitMaxMs = 5_000
/** Most visitors at once. Handshakes are limited to ten a second, so visitors that stay silent cannot hold all slots. */
export const visitorsMax = 64

/** The inbound connections beyond `maxPeers`, which are the newest. @param untrusted all connections with untrusted peers. */
export function visitorsAmong<T extends Pick<Connection, 'direction' | 'timeline'>>(
  untrusted: readonly T[],
  maxPeers: number,
): T[] {
  const inbound = untrusted.filter(({ direction }) => direction === 'inbound')
  const room = Math.max(0, maxPeers - (untrusted.length - inbound.length))
  return inbound.sort((one, other) => one.timeline.open - other.timeline.open).slice(room)
}
