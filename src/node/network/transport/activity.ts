// Tracks the bytes that arrive on each connection, and closes dead connections. On a slow link a ping or a reply queues behind
// megabytes of other streams, so only the socket shows whether the peer is alive.
import type { MultiaddrConnection } from '@libp2p/interface'
import type { PeerId } from '../../../core/types/index.ts'
import type { NetworkSettings } from '../ports.ts'

type WatchedConnection = Pick<MultiaddrConnection, 'addEventListener' | 'abort' | 'writableNeedsDrain'>

interface Watched {
  receivedBytes: number
  /** Durations are counted in ticks, so that a pause of this process does not count against its peers. */
  silentMs: number
  blockedMs: number
  /** Set if it carries no heartbeats. Makes the peer send something. */
  ping?: () => void
}

const tickMs = 1_000
/** Added to the ping or heartbeat interval, to tolerate a process that stalls for a few seconds. After a silent
 *  cut of 13 s, TCP retransmits only at 25 s, so a longer wait would keep a healed link idle for over 10 s. */
const silenceGraceMs = 10_000
/** Nodes send their status or a heartbeat periodically, so a live peer is never silent for more than three such
 *  intervals or this long, whichever is longer. */
const responsiveMinMs = 6_000
/** How long a peer may leave the socket's send buffer full. */
const blockedMaxMs = 60_000

export class Activity {
  readonly #silentMaxMs: () => number
  readonly #responsiveMs: () => number
  readonly #peers = new Map<PeerId, Map<WatchedConnection, Watched>>()
  #timer: NodeJS.Timeout | undefined

  constructor(
    settings: Pick<NetworkSettings, 'pingIntervalMs' | 'statusIntervalMs'>,
    heartbeatIntervalMs: () => number = () => 0,
  ) {
    this.#silentMaxMs = () => Math.max(settings.pingIntervalMs, heartbeatIntervalMs()) + silenceGraceMs
    this.#responsiveMs = () =>
      Math.max(responsiveMinMs, 3 * settings.statusIntervalMs, 3 * heartbeatIntervalMs())
  }

  start(): void {
    this.#timer = setInterval(() => this.#tick(), tickMs)
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** Watches a connection until it closes. */
  watch(peer: PeerId, connection: WatchedConnection): void {
    const watched: Watched = { receivedBytes: 0, silentMs: 0, blockedMs: 0 }
    const connections = this.#peers.get(peer) ?? new Map<WatchedConnection, Watched>()
    this.#peers.set(peer, connections.set(connection, watched))
    connection.addEventListener('message', ({ data }) => {
      watched.receivedBytes += data.byteLength
      watched.silentMs = 0
    })
    connection.addEventListener('drain', () => {
      watched.blockedMs = 0
    })
    connection.addEventListener('close', () => {
      if (connections.delete(connection) && connections.size === 0) this.#peers.delete(peer)
    })
  }

  /** Pings a watched connection that carries no heartbeats while it is idle, and closes it as soon as it is silent while
   *  its peer is not. Votes sent on a dead connection are lost, and are not gossiped either. */
  probe(peer: PeerId, connection: WatchedConnection, ping: () => void): void {
    const watched = this.#peers.get(peer)?.get(connection)
    if (watched !== undefined) watched.ping = ping
  }

  #tick(): void {
    const responsiveMs = this.#responsiveMs()
    for (const [peer, connections] of this.#peers) {
      for (const [connection, watched] of connections) {
        watched.silentMs += tickMs
        watched.blockedMs = connection.writableNeedsDrain ? watched.blockedMs + tickMs : 0
      }
      for (const [connection, { silentMs, blockedMs, ping }] of connections) {
        const isLeftBehind = ping !== undefined && silentMs > responsiveMs && this.#isHeard(peer)
        if (isLeftBehind || silentMs > this.#silentMaxMs()) connection.abort(new Error('the peer is silent'))
        else if (blockedMs > blockedMaxMs) connection.abort(new Error('the peer does not read'))
        else if (silentMs > responsiveMs / 3) ping?.()
      }
    }
  }

  /** Stricter than not being silent, because the connections of a peer that stalls fall silent a heartbeat apart. */
  #isHeard(peer: PeerId): boolean {
    return this.#of(peer).some(({ silentMs }) => silentMs <= this.#responsiveMs() / 2)
  }

  /** Bytes received on the peer's open connections. */
  receivedBytes(peer: PeerId): number {
    return this.#of(peer).reduce((sum, { receivedBytes }) => sum + receivedBytes, 0)
  }

  /** Whether the peer is probably frozen or partitioned, although its connections are still open. */
  isSilent(peer: PeerId): boolean {
    return this.#of(peer).every(({ silentMs }) => silentMs > this.#responsiveMs())
  }

  #of(peer: PeerId): Watched[] {
    return [...(this.#peers.get(peer)?.values() ?? [])]
  }
}
