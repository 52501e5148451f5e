// The distance of a node's peers, for timeouts that concern no single one of them.
import type { CoreState } from '../../../core/consensus/index.ts'
import type { Height } from '../../../core/types/index.ts'
import type { ConnectedPeer, Transport } from '../ports.ts'

const lowestOfHeights = 1_000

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

/** Returns a function that gives the lowest round trip of the last 1,000 heights, or 0 until one has been measured. Busy
 *  nodes answer pings late, so only the lowest round trip shows the delay of the network itself. */
export function lowestRoundTrip(core: Pick<CoreState, 'context'>, measureMs: () => number): () => number {
  let lowest: { readonly height: Height; readonly roundTripMs: number } | undefined
  return () => {
    const { height } = core.context
    const roundTripMs = measureMs()
    const isLowest =
      lowest === undefined || roundTripMs < lowest.roundTripMs || height > lowest.height + lowestOfHeights
    if (isLowest && roundTripMs > 0) lowest = { height, roundTripMs }
    return lowest?.roundTripMs ?? 0
  }
}
