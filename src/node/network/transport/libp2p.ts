// Builds the libp2p node: TCP, Noise, Yamux, identify, ping, gossipsub. network.ts starts it.
import { noise } from '@chainsafe/libp2p-noise'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { type GossipSub, type GossipsubOpts, gossipsub } from '@libp2p/gossipsub'
import { type Identify, identify } from '@libp2p/identify'
import type {
  Connection,
  ConnectionGater,
  Libp2p,
  MessageStream,
  MultiaddrConnection,
  StreamMuxerFactory,
} from '@libp2p/interface'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { type Ping, ping } from '@libp2p/ping'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { boundPings } from '../patches/bounded-ping.ts'
import { compactFrames, compactGossipLists, compactListsLike } from '../patches/compact-lists.ts'
import { withStreams } from '../patches/encrypter.ts'
import { negotiateLazily } from '../patches/lazy-negotiation.ts'
import { forwardAlwaysTo } from '../patches/listed-peers.ts'
import { decryptingJoined, noiseCrypto } from '../patches/noise-crypto.ts'
import { openSideBySide } from '../patches/outbound-streams.ts'
import { readingQuietly } from '../patches/packet-lengths.ts'
import { limitTinyPieces, TinyPieces } from '../patches/tiny-pieces.ts'
import { announceGuards } from '../patches/user-agent.ts'
import { dialsMax } from '../peers/address-book.ts'
import { pendingHandshakesMax } from '../peers/handshakes.ts'
import type { AnnouncedDenial, Guards, Libp2pMetrics } from '../ports.ts'
import { Listening } from './listening.ts'

export interface NodeServices extends Record<string, unknown> {
  identify: Identify
  ping: Ping
  pubsub: GossipSub
}

export type Libp2pNode = Libp2p<NodeServices>

export interface NodeOptions {
  /** 32-byte Ed25519 seed of the peer id. */
  readonly identitySeed: Uint8Array
  readonly listen: readonly string[]
  /** If not empty, advertised instead of the listen addresses. */
  readonly announce: readonly string[]
  /** The node advertises no addresses. */
  readonly isHidden?: boolean
  /** Advertised in the node's user agent. */
  readonly guards?: () => Guards
  readonly denied?: () => readonly AnnouncedDenial[]
  readonly version?: string | undefined
  readonly attests?: boolean | undefined
  /** Peers that are forwarded all gossip. */
  readonly listed?: ReadonlySet<string>
  /** Records the addresses on which the node listens. */
  readonly listening?: Listening
  readonly maxConnections: number
  readonly pingIntervalMs: number
  readonly gossip: Partial<GossipsubOpts>
  readonly gater: ConnectionGater
  readonly metrics?: Libp2pMetrics
  /** Called for each outgoing packet, on any connection. */
  readonly onPacket?: () => void
  /** Called when a connection was closed for too many tiny pieces. */
  readonly onTinyPieces?: () => void
}

const MiB = 1024 * 1024
/** dialler.ts applies shorter timeouts of its own. */
const dialTimeoutMs = 20_000
const pingTimeoutMinMs = 10_000
const pingTimeoutMaxMs = 20_000
/** New connections per second from one address, which a whole network may share. */
const inboundPerHostPerSecond = 50

/** Interval of the muxer's pings on every connection. */
const keepAliveMs = 30_000

const createYamux = yamux({
  keepAliveInterval: keepAliveMs,
  maxInboundStreams: 256,
  maxOutboundStreams: 256,
  streamOptions: {
    // Data still in flight to a paused reader must fit in its buffer, or the stream is reset (streams.ts).
    maxStreamWindowSize: 4 * MiB,
    maxReadBufferLength: 8 * MiB,
  },
})

function patchedYamux({ onTinyPieces = () => {} }: NodeOptions): StreamMuxerFactory {
  const factory = createYamux()
  return {
    protocol: factory.protocol,
    createStreamMuxer: (connection) => {
      const muxer = factory.createStreamMuxer(connection)
      negotiateLazily(muxer)
      compactFrames(muxer)
      limitTinyPieces(connection, new TinyPieces(() => performance.now()), onTinyPieces)
      return muxer
    },
  }
}

/** Noise calls `send` once for each packet. */
function countingPackets<Stream extends MessageStream>(stream: Stream, { onPacket }: NodeOptions): Stream {
  const send = stream.send.bind(stream)
  stream.send = (data) => {
    onPacket?.()
    return send(data)
  }
  return stream
}

/** The IP address at the other end. The library's `remoteAddr` keeps the DNS name that was dialled.
 *  @throws if this version of the library hides the socket elsewhere. */
export function remoteHostOf(connection: Connection): string {
  const { maConn } = connection as { maConn?: { socket?: { remoteAddress?: string } } }
  if (maConn?.socket === undefined) throw new Error('the connection has no maConn.socket: see libp2p.ts')
  // A closed socket has no address.
  return maConn.socket.remoteAddress ?? connection.remoteAddr.getComponents()[0]?.value ?? ''
}

/** The TCP connection below a libp2p connection. @throws if this version of the library hides it elsewhere. */
export function transportOf(connection: Connection): MultiaddrConnection {
  const { maConn } = connection as { maConn?: MultiaddrConnection }
  if (maConn === undefined) throw new Error('the connection has no maConn: see libp2p.ts')
  return maConn
}

/** A function that sends a muxer's ping, which every release answers, unless one is pending. It resolves with
 *  whether that ping was answered.
 *  @throws if this version of the library hides the muxer elsewhere. */
export function pingerOf(connection: Connection): () => Promise<boolean> {
  const { muxer } = connection as { muxer?: { ping?: () => Promise<number> } }
  if (muxer?.ping === undefined) throw new Error('the connection has no muxer.ping: see libp2p.ts')
  const ping = muxer.ping.bind(muxer)
  // A ping fails only on a connection that is closing.
  return () =>
    ping().then(
      () => true,
      () => false,
    )
}

/** Creates a node that neither listens nor dials until `start()`. @throws if the seed is not 32 bytes or an address is
 *  not a multiaddr. */
export async function createNode(options: NodeOptions): Promise<Libp2pNode> {
  const { listen, announce, maxConnections, pingIntervalMs, gossip, gater, metrics } = options
  const { listening = new Listening() } = options
  const privateKey = await generateKeyPairFromSeed('Ed25519', options.identitySeed)
  const identity = `/p2p/${peerIdFromPrivateKey(privateKey)}`
  const node = await createLibp2p<NodeServices>({
    start: false,
    ...(metrics === undefined ? {} : { metrics }),
    privateKey,
    nodeInfo: { name: 'diseq', version: '1' },
    addresses: {
      listen: [...listen],
      announce: [...announce],
      // The library omits unconfirmed public addresses (listening.ts).
      announceFilter: (confirmed) => {
        if (options.isHidden) return []
        return announce.length > 0
          ? confirmed
          : listening.addresses().map((address) => address.encapsulate(identity))
      },
    },
    transports: [listening.transport()],
    connectionEncrypters: [
      withStreams(noise({ crypto: noiseCrypto }), {
        raw: (stream) => {
          // All streams and Noise's decoder use this list's class.
          compactListsLike((stream as { readBuffer?: unknown }).readBuffer)
          return countingPackets(stream, options)
        },
        secured: (stream) => decryptingJoined(readingQuietly(stream)),
      }),
    ],
    streamMuxers: [() => patchedYamux(options)],
    connectionGater: gater,
    connectionManager: {
      maxConnections,
      dialTimeout: dialTimeoutMs,
      addressDialTimeout: dialTimeoutMs,
      // The address book limits concurrent dials. A dial queued here would time out before it started.
      maxParallelDials: dialsMax,
      inboundConnectionThreshold: inboundPerHostPerSecond,
      // Never reached. At this limit the library would reject validators too, so the gater evicts handshakes before
      // that (handshakes.ts).
      maxIncomingPendingConnections: 4 * pendingHandshakesMax,
      // dialler.ts handles reconnects, because libp2p gives up (measured).
      reconnectRetries: 0,
    },
    connectionMonitor: {
      pingInterval: pingIntervalMs,
      pingTimeout: { minTimeout: pingTimeoutMinMs, maxTimeout: pingTimeoutMaxMs },
      // On a slow link a ping queues behind a download, and either side may time out. activity.ts closes dead connections.
      abortConnectionOnPingFailure: false,
    },
    services: {
      identify: identify({ maxInboundStreams: 2, maxOutboundStreams: 2 }),
      ping: (components) => boundPings(ping({ maxInboundStreams: 4, maxOutboundStreams: 4 })(components)),
      pubsub: (components) => {
        const pubsub = gossipsub(gossip)(components)
        compactGossipLists()
        openSideBySide(pubsub)
        forwardAlwaysTo(pubsub, options.listed ?? new Set())
        return pubsub
      },
    },
  })
  if (options.guards !== undefined)
    announceGuards(node.services.identify, options.guards, options.version, options.attests, options.denied)
  return node
}
