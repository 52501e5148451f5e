// A second TCP connection between two validators, used only for their direct streams, which carry votes (protocol §4).
// The streams of one connection share a single ordered byte stream and congestion window. There, a vote would wait
// behind every batch, block or gossip message (head-of-line blocking), for several round trips between regions.
//
// All other streams use a peer's oldest connection. So a vote connection is closed when it becomes the oldest: it must
// not carry other traffic, or make the peer look connected when the main connection needs a redial.
import type { Connection, Stream } from '@libp2p/interface'
import type { PeerId } from '../../../core/types/index.ts'
import type { Counters } from '../counters.ts'
import { messageOf } from '../errors.ts'
import type { NetworkLogger } from '../ports.ts'
import type { Libp2pNode } from '../transport/libp2p.ts'
import { toLibp2pId } from '../transport/peer-ids.ts'

export interface VoteConnectionsOptions {
  readonly chainId: string
  readonly self: PeerId
  readonly node: Libp2pNode
  readonly isValidator: (peer: PeerId) => boolean
  /** Called with each new vote connection, whichever side dialled. */
  readonly onOpen: (peer: PeerId, connection: Connection) => void
  readonly counters: Counters
  readonly log: NetworkLogger
  /** Monotonic clock, in milliseconds. */
  readonly now: () => number
}

const timeoutMs = 15_000
/** Maximum concurrent dials. Each handshake costs both sides a few milliseconds of CPU time, and the main connections
 *  to other peers matter more. */
const dialsMax = 4
/** The pause between dials doubles even after a successful one, because the peer may close that connection at once. */
const redialMinMs = 1_000
const redialMaxMs = 60_000

export class VoteConnections {
  /** The dialling side marks a connection as a vote connection by opening an empty stream of this protocol on it. */
  readonly protocol: string
  readonly #options: VoteConnectionsOptions
  /** Each peer's vote connection. This map and `#dials` have entries only for connected peers, which bounds their
   *  size. */
  readonly #connections = new Map<PeerId, Connection>()
  readonly #dials = new Map<PeerId, { readonly count: number; readonly notBefore: number }>()
  readonly #dialling = new Set<PeerId>()

  constructor(options: VoteConnectionsOptions) {
    this.#options = options
    this.protocol = `/diseq/${options.chainId}/vote-connection/1`
  }

  async start(): Promise<void> {
    const { node } = this.#options
    node.addEventListener('connection:close', ({ detail }) => this.#onClosed(detail))
    await node.handle(this.protocol, (stream, connection) => this.#adopt(stream, connection), {
      maxInboundStreams: 1,
    })
  }

  of(peer: PeerId): Connection | undefined {
    return this.#connections.get(peer)
  }

  /** Dials a vote connection if one is missing and it is this node's turn, or closes one that is no longer needed. Call
   *  periodically for each peer that offers the protocol, once its gossip has chosen a connection. */
  maintain(peer: PeerId): void {
    this.#review(peer)
    if (this.#connections.has(peer) || !this.#areValidators(peer)) return
    if (this.#dialling.has(peer) || this.#dialling.size >= dialsMax) return
    const now = this.#options.now()
    const { count, notBefore } = this.#dials.get(peer) ?? { count: 0, notBefore: now }
    const dialled = this.#dialledTo(peer)
    if (dialled === undefined || now < notBefore) return
    const pauseMs = Math.min(redialMaxMs, redialMinMs * 2 ** count)
    this.#dials.set(peer, { count: count + 1, notBefore: now + pauseMs })
    void this.#dial(peer, dialled)
  }

  /** The outbound connection whose address this node should dial, or undefined if the peer should dial instead. The
   *  side that opened the main connection dials, because it may not be reachable itself. If both opened one, the lower
   *  peer id dials. */
  #dialledTo(peer: PeerId): Connection | undefined {
    const connections = this.#connectionsOf(peer)
    if (peer < this.#options.self && connections.some(({ direction }) => direction === 'inbound'))
      return undefined
    return connections.find(({ direction }) => direction === 'outbound')
  }

  async #dial(peer: PeerId, { remoteAddr }: Connection): Promise<void> {
    const { node, log, counters } = this.#options
    const signal = AbortSignal.timeout(timeoutMs)
    let connection: Connection | undefined
    this.#dialling.add(peer)
    try {
      connection = await node.dial(remoteAddr, { force: true, signal })
      await this.#adopt(await connection.newStream(this.protocol, { signal }), connection)
    } catch (error) {
      counters.add('vote_connections_failed')
      log.debug({ peer, error: messageOf(error) }, 'no vote connection')
      connection?.abort(new Error('no vote connection'))
    } finally {
      this.#dialling.delete(peer)
    }
  }

  /** Makes this the peer's vote connection, and closes any previous one: the peer may have lost that without this node
   *  noticing. */
  async #adopt(declaration: Stream, connection: Connection): Promise<void> {
    const peer = connection.remotePeer.toString() as PeerId
    this.#end(peer)
    if (!this.#isUsable(peer, connection)) return connection.abort(new Error('not a vote connection'))
    this.#connections.set(peer, connection)
    this.#options.counters.add('vote_connections_opened')
    this.#options.onOpen(peer, connection)
    await declaration.close({ signal: AbortSignal.timeout(timeoutMs) })
  }

  #onClosed({ remotePeer }: Connection): void {
    const peer = remotePeer.toString() as PeerId
    this.#review(peer)
    if (this.#connectionsOf(peer).length === 0) this.#dials.delete(peer)
  }

  #review(peer: PeerId): void {
    const connection = this.#connections.get(peer)
    if (connection !== undefined && !this.#isUsable(peer, connection)) this.#end(peer)
  }

  /** Whether the connection is open, is not the oldest, and joins two validators. */
  #isUsable(peer: PeerId, connection: Connection): boolean {
    return this.#areValidators(peer) && this.#connectionsOf(peer).indexOf(connection) > 0
  }

  #end(peer: PeerId): void {
    const connection = this.#connections.get(peer)
    this.#connections.delete(peer)
    connection?.abort(new Error('the vote connection has ended'))
  }

  #areValidators(peer: PeerId): boolean {
    const { self, isValidator } = this.#options
    return isValidator(self) && isValidator(peer)
  }

  #connectionsOf(peer: PeerId): Connection[] {
    return this.#options.node.getConnections(toLibp2pId(peer)).filter(({ status }) => status === 'open')
  }
}
