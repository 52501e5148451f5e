// Patches gossipsub to open its streams to different peers concurrently. By default it opens them one at a time: with
// a hundred peers at 100 ms the last stream took 12 s, and one frozen process delayed all streams after its own.
import type { Connection, PeerId } from '@libp2p/interface'

/** A private method of gossipsub. It does nothing if the peer has a stream, and never throws. */
type Open = (peer: PeerId, connection: Connection) => Promise<void>

interface Opening {
  /** The newest connection since this attempt started; the older one may be closing. */
  next?: Connection
}

/** Patches `pubsub` so that no peer waits for another. @throws if this version of gossipsub lacks the method. */
export function openSideBySide(pubsub: object): void {
  if (!hasOpen(pubsub))
    throw new Error('gossipsub has no method createOutboundStream: see outbound-streams.ts')
  const open = pubsub.createOutboundStream.bind(pubsub)
  /** Attempts in progress by peer id, at most one per connected peer. */
  const openings = new Map<string, Opening>()

  const openInTurn = async (peer: PeerId, connection: Connection) => {
    const key = peer.toString()
    const opening: Opening = {}
    openings.set(key, opening)
    let next: Connection | undefined = connection
    while (next !== undefined) {
      delete opening.next
      await open(peer, next)
      next = opening.next
    }
    openings.delete(key)
  }
  pubsub.createOutboundStream = async (peer, connection) => {
    const opening = openings.get(peer.toString())
    if (opening === undefined) void openInTurn(peer, connection)
    else opening.next = connection
  }
}

function hasOpen(pubsub: object): pubsub is { createOutboundStream: Open } {
  return 'createOutboundStream' in pubsub && typeof pubsub.createOutboundStream === 'function'
}
