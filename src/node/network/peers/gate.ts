// libp2p connection gater. Refuses peers that are banned or not allowed, and untrusted peers when the node is full.
import type { Connection, ConnectionGater, MultiaddrConnection } from '@libp2p/interface'
import type { PeerId } from '../../../core/types/index.ts'
import { setReading } from '../transport/metering.ts'
import type { PeerAccess } from './access.ts'
import type { BudgetClock } from './fair-budget.ts'
import { HandshakeQueue } from './handshakes.ts'
import type { PeerScores } from './peer-scores.ts'

interface GateOptions extends BudgetClock {
  readonly peerScores: Pick<PeerScores, 'isBanned'>
  readonly access: Pick<PeerAccess, 'allows' | 'isTrusted'>
  /** Called when a peer that is not allowed has dialled this node. */
  readonly onRefused: (peer: PeerId, host: string) => void
  /** Called when a peer has answered a dial, before the ban and access checks. Returns false to close the connection. */
  readonly onDialled?: (peer: PeerId, address: string) => boolean
  /** Maximum connections to untrusted peers, including visitors. */
  readonly maxConnections: number
  readonly connections: () => readonly Pick<Connection, 'remotePeer'>[]
  /** Called with each connection, in either direction, when its peer is known. */
  readonly onConnection: (peer: PeerId, connection: MultiaddrConnection) => void
}

/** Maximum connections per peer. A peer may need several, because both sides may have dialled, and dead connections
 *  linger undetected. More would take slots from other peers. */
const connectionsOfPeerMax = 4

export function createConnectionGater(options: GateOptions): ConnectionGater {
  const { peerScores, access, maxConnections, connections, onConnection, onRefused } = options
  const peerOf = (id: { toString(): string }) => id.toString() as PeerId
  const isTrusted = (peer: PeerId) => access.isTrusted(peer)
  const isDenied = (id: { toString(): string }) =>
    peerScores.isBanned(peerOf(id)) || !access.allows(peerOf(id))
  const queues = { validators: new HandshakeQueue(options), others: new HandshakeQueue(options) }
  /** Host of each trusted peer's latest connection. */
  const trustedHosts = new Map<PeerId, string>()
  const handshakeEnds = new WeakMap<MultiaddrConnection, () => void>()

  const onUpgraded = (id: { toString(): string }, connection: MultiaddrConnection) => {
    const peer = peerOf(id)
    handshakeEnds.get(connection)?.()
    // Access is checked again, because the operator may have denied the peer during the handshake.
    if (!access.allows(peer)) return true
    for (const known of trustedHosts.keys()) if (!isTrusted(known)) trustedHosts.delete(known)
    if (isTrusted(peer)) trustedHosts.set(peer, originOf(connection))
    if (connection.status === 'open') onConnection(peer, connection)
    return false
  }
  return {
    denyDialPeer: isDenied,
    denyOutboundEncryptedConnection: (id, connection) =>
      options.onDialled?.(peerOf(id), connection.remoteAddr.toString()) === false || isDenied(id),
    denyInboundConnection: (connection) =>
      new Promise((deny) => {
        if (connection.status !== 'open') return deny(true)
        const host = originOf(connection)
        const queue = [...trustedHosts.values()].includes(host) ? queues.validators : queues.others
        // Pause the socket while its handshake is queued. Otherwise libp2p would buffer megabytes of its input.
        setReading(connection, false)
        const start = () => {
          setReading(connection, true)
          deny(false)
        }
        const end = queue.add(host, {
          start,
          abort: () => connection.abort(new Error('too many handshakes')),
        })
        handshakeEnds.set(connection, end)
        connection.addEventListener('close', () => {
          end()
          deny(true)
        })
      }),
    denyInboundEncryptedConnection: (id, connection) => {
      const peer = peerOf(id)
      if (!access.allows(peer)) onRefused(peer, hostOf(connection))
      const peers = connections().map(({ remotePeer }) => peerOf(remotePeer))
      if (isDenied(peer) || peers.filter((each) => each === peer).length >= connectionsOfPeerMax) return true
      return !isTrusted(peer) && peers.filter((each) => !isTrusted(each)).length >= maxConnections
    },
    denyInboundUpgradedConnection: onUpgraded,
    denyOutboundUpgradedConnection: onUpgraded,
  }
}

/** The key for fair queueing of handshakes: the IPv4 address, or the /64 prefix of an IPv6 address, because one host
 *  can use every address in its /64. */
function originOf(connection: MultiaddrConnection): string {
  const host = hostOf(connection)
  return host.includes(':') ? connection.remoteAddr.bytes.subarray(1, 9).join() : host
}

function hostOf({ remoteAddr }: MultiaddrConnection): string {
  return remoteAddr.getComponents()[0]?.value ?? ''
}
