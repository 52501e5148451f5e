// The distance of a node's peers, for timeouts that concern no single one of them.
import type { ConnectedPeer, Transport } from '../ports.ts'

/** The median round trip to the validators among these peers, or to all of them if none is one. A minority cannot
 *  stretch it. 0 if nothing has been measured. */
export function typicalRoundTripMs(
  transport: Pick<Transport, 'roundTripMs'>,
  peers: readonly ConnectedPeer[],
): number {
  const validators = peers.filter(({ validator }) => validator !== null)
  const roundTrips = (validators.length > 0 ? validators : peers)
    .flatMap(({ peerId }) => transport.roundTripMs?.(peerId) ?? [])
    .sort((a, b) => a - b)
  return roundTrips[Math.floor((roundTrips.length - 1) / 2)] ?? 0
}
