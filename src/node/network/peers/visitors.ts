// Enforces `maxPeers` without locking anyone out of the network (protocol §4, C5). A node at its limit still accepts a
// peer as a visitor, which fetches the addresses of other peers and is then disconnected.
import type { Connection } from '@libp2p/interface'

/** Maximum duration of a visit. */
export const visitMaxMs = 5_000
/** Maximum concurrent visitors. Handshakes are limited to 10/s, so idle visitors cannot hold all slots. */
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
