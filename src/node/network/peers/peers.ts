// The peer manager: polls connected peers for their status and for other peers, reconnects when gossip breaks, and
// disconnects peers that may not stay. dialler.ts opens connections, and address-book.ts schedules the dials.
import {
  type Connection,
  type IdentifyResult,
  type PeerId as Libp2pPeerId,
  UnsupportedProtocolError,
} from '@libp2p/interface'
import type { Ask, PeerStatus } from '../../../core/codec/index.ts'
import type { Hash, PeerId } from '../../../core/types/index.ts'
import { roundsToReach } from '../../../util/in-turn.ts'
import { messageOf, networkErrorCode } from '../errors.ts'
import type { DirectLinks } from '../gossip/direct.ts'
import { type Gossip, hasGossip } from '../gossip/gossip.ts'
import { graylistScore } from '../gossip/gossip-options.ts'
import { attestsIn, denialsIn, guardsIn, versionIn } from '../patches/user-agent.ts'
import type { AnnouncedDenial, Guards, KnownPeer, NetworkHandler, NetworkSettings } from '../ports.ts'
import type { Protocols } from '../requests/protocols.ts'
import { type Libp2pNode, remoteHostOf } from '../transport/libp2p.ts'
import { toLibp2pId } from '../transport/peer-ids.ts'
import type { PeerAccess } from './access.ts'
import { type Scope, scopeOfHost, scopes, validIn } from '../../../state/home/peer-address.ts'
import { type DialFailure, Dialler, type DiallerOptions } from './dialler.ts'
import { likeliestFirst } from './likeliest.ts'
import { listedPeersMax } from './peer-list.ts'
import { visitMaxMs, visitorsAmong } from './visitors.ts'
import type { VoteConnections } from './vote-connections.ts'

export interface PeersOptions extends DiallerOptions {
  readonly node: Libp2pNode
  readonly access: PeerAccess
  readonly genesisHash: Hash
  readonly isValidator: (peer: PeerId) => boolean
  readonly otherValidators: () => number
  readonly direct: DirectLinks
  readonly voteConnections: Pick<VoteConnections, 'protocol' | 'maintain'>
  readonly gossip: Pick<Gossip, 'follow'>
  readonly ask: Ask<'status'>
  readonly protocols: () => Protocols
  readonly scoreOf: (peer: PeerId) => number
  /** Called with each status of a peer on this chain, after the handler. */
  readonly onStatus?: (peer: PeerId, status: PeerStatus) => void
  /** Called when a peer's user agent has been read, with the denials that it announces. */
  readonly onDenials: (peer: PeerId, denied: readonly AnnouncedDenial[]) => void
  readonly onGone: (peer: PeerId) => void
  readonly expireDelegations: () => void
  readonly settings: NetworkSettings
  readonly handler: NetworkHandler
}

/** A connected peer. There are at most as many sessions as connections. */
interface Session {
  readonly peer: PeerId
  readonly since: number
  /** Whether this node dialled the peer. */
  readonly isOutbound: boolean
  /** This node is ending the connection. */
  isDropped?: true
  /** The peer does not support this chain's status protocol, so it probably belongs to another network. */
  isForeign?: true
  /** This field and the next two are what the peer announces in its libp2p user agent. */
  guards?: Guards
  version?: string | null
  attests?: boolean | undefined
  offersVoteConnection?: boolean
  /** When the peer may be asked for its user agent again. */
  identifyAt: number
  /** When the peer first fetched this node's peer list. */
  servedAt?: number
  /** Whether the peer has sent a status with this chain's genesis hash. */
  isGreeted: boolean
  isAsking: boolean
  statusAt: number
  statusFailures: number
  exchangeAt: number
  exchanges: number
  gossipBrokenSince?: number
  latencyMs?: number
}

const tickMs = 100
const healthEveryTicks = 10
/** Retry interval and maximum attempts for a peer's first status request. A peer that answers none is disconnected. */
const greetRetryMs = 500
const greetFailuresMax = 6
/** A peer that sends its status unprompted is polled only after this many intervals of silence. */
const statusSilenceFactor = 1.5
/** The first peer exchanges are close together, because the first peers asked may not know any others yet. */
const firstExchangesMs = [0, 1_000, 3_000]
/** How long gossip may be down before the node reconnects. Gossip opens and closes streams while a connection is set
 *  up. */
const gossipGraceMs = 8_000
const downloadProtocol = /\/(blocks|ids|sets)\/1$/
/** Cooldown for a peer that is on another chain or is not a DISEQ node. */
const foreignPeerBanMs = 60_000
/** Lets a peer on another chain read the response that explains the disconnect. */
const disconnectDelayMs = 200
/** How long a visitor stays connected after requesting the peer list, so that it can read the response. */
const servedLingerMs = 1_000
/** A connection that has lasted this long is stable: a full peer would have disconnected this node as a visitor by
 *  then. */
const lastingMs = 2 * visitMaxMs
const identifyAgainMs = 5_000
const fullLogEveryMs = 10 * 60_000

export class Peers {
  readonly #options: PeersOptions
  readonly #dialler: Dialler
  readonly #sessions = new Map<PeerId, Session>()
  #delegation: Uint8Array | undefined
  #timer: NodeJS.Timeout | undefined
  #ticks = 0
  #fullLoggedAt = Number.NEGATIVE_INFINITY

  constructor(options: PeersOptions) {
    this.#options = options
    this.#dialler = new Dialler(options)
  }

  /** Loads known addresses, subscribes to connection events and starts dialling. libp2p must be running. */
  async start(): Promise<void> {
    const { node } = this.#options
    await this.#dialler.start()
    node.addEventListener('peer:connect', this.#onConnect)
    node.addEventListener('peer:disconnect', this.#onDisconnect)
    node.addEventListener('peer:identify', this.#onIdentify)
    // Includes peers that connected while the addresses were loaded.
    for (const peer of node.getPeers()) this.#begin(peer.toString() as PeerId)
    this.#timer = setInterval(() => this.#tick(), tickMs)
  }

  async stop(): Promise<void> {
    const { node } = this.#options
    clearInterval(this.#timer)
    this.#timer = undefined
    node.removeEventListener('peer:connect', this.#onConnect)
    node.removeEventListener('peer:disconnect', this.#onDisconnect)
    node.removeEventListener('peer:identify', this.#onIdentify)
    await this.#dialler.stop()
  }

  /** See `Dialler.refusers`. */
  get refusers(): readonly PeerId[] {
    return this.#dialler.refusers
  }

  /** Validators and bootstrap peers whose last dial failed. */
  get failures(): readonly DialFailure[] {
    return this.#dialler.failures
  }

  /** See `Dialler.answered`. */
  onDialled(peer: PeerId, address: string): boolean {
    return this.#dialler.answered(peer, address)
  }

  /** Connected peers that are not validators. */
  get followers(): PeerId[] {
    return [...this.#sessions.keys()].filter((peer) => !this.#options.isValidator(peer))
  }

  /** The guards, such as being permissioned, that each connected peer of this chain announces. */
  get guards(): ReadonlyMap<PeerId, Guards> {
    const claims = new Map<PeerId, Guards>()
    for (const { peer, isGreeted, guards } of this.#sessions.values())
      if (isGreeted && guards !== undefined) claims.set(peer, guards)
    return claims
  }

  /** Peers that sent their status and belong to this chain. */
  greeted(): PeerId[] {
    return [...this.#sessions.values()].filter(({ isGreeted }) => isGreeted).map(({ peer }) => peer)
  }

  isGreeted(peer: PeerId): boolean {
    return this.#sessions.get(peer)?.isGreeted ?? false
  }

  versionOf(peer: PeerId): string | null | undefined {
    return this.#sessions.get(peer)?.version
  }

  attests(peer: PeerId): boolean | undefined {
    return this.#sessions.get(peer)?.attests
  }

  latencyOf(peer: PeerId): number | undefined {
    const pings = this.#connectionsOf(peer).flatMap(({ rtt }) => rtt ?? [])
    return pings[0] ?? this.#sessions.get(peer)?.latencyMs
  }

  /** Handles a peer's status, whether requested or unprompted. @returns whether the peer is on this chain; if not, it
   *  is disconnected. */
  takeStatus(peer: PeerId, status: PeerStatus): boolean {
    const { genesisHash, peerScores, handler, bootstrapLog, counters } = this.#options
    if (status.genesisHash !== genesisHash) {
      if (peerScores.isBanned(peer)) return false
      const reason = `it belongs to another network, with genesis ${status.genesisHash}`
      if (!bootstrapLog.refused(peer, reason))
        handler.log.warn(
          { peer, theirs: status.genesisHash, ours: genesisHash },
          'peer has a different genesis',
        )
      counters.add('disconnected_other_genesis')
      peerScores.ban(peer, foreignPeerBanMs)
      setTimeout(() => this.disconnect(peer, 'another genesis'), disconnectDelayMs).unref()
      return false
    }
    const session = this.#sessions.get(peer)
    if (session !== undefined) {
      this.#options.access.noteHeight(peer, status.finalHeight)
      this.#greet(session)
      this.#postponeStatusRequest(session)
    }
    handler.onPeerStatus(peer, status)
    this.#options.onStatus?.(peer, status)
    return true
  }

  /** Sends this node's delegation to peers, now and whenever they connect. */
  present(delegation: Uint8Array): void {
    this.#delegation = delegation
    for (const peer of this.greeted()) this.#sendDelegation(peer)
  }

  /** Closes all connections to a peer. */
  disconnect(peer: PeerId, reason: string): void {
    const session = this.#sessions.get(peer)
    if (session !== undefined) session.isDropped = true
    for (const connection of this.#connectionsOf(peer)) connection.abort(new Error(reason))
  }

  /** The peer exchange response: this node first, since its addresses may have changed, then peers with reliable
   *  addresses, shuffled if there are many. */
  knownFor(asker: PeerId): KnownPeer[] {
    const { node, self, book, access, hasPex, now } = this.#options
    const session = this.#sessions.get(asker)
    if (session !== undefined) session.servedAt ??= now()
    if (!hasPex) return []
    const scope = this.#scopeOf(asker)
    const own = likeliestFirst(node.getMultiaddrs().map((address) => address.toString()))
    const known = book.reliable().filter(({ peer }) => peer !== asker && !access.isPrivate(peer))
    if (known.length >= listedPeersMax) known.sort(() => Math.random() - 0.5)
    return [{ peer: self, addresses: own }, ...known].flatMap(({ peer, addresses }) => {
      const advertised = validIn(scope, addresses)
      return advertised.length === 0 ? [] : [{ peer, addresses: advertised }]
    })
  }

  readonly #onConnect = (event: CustomEvent<Libp2pPeerId>) => {
    this.#begin(event.detail.toString() as PeerId)
  }

  readonly #onDisconnect = (event: CustomEvent<Libp2pPeerId>) => {
    const { node, book, peerScores, direct, settings, handler, access } = this.#options
    const peer = event.detail.toString() as PeerId
    // libp2p would otherwise retain every throwaway identity. The address book has everything worth keeping.
    void node.peerStore.delete(event.detail).catch(() => {
      // The error is ignored: the store is in memory, so it fails only when the node is stopping.
    })
    const session = this.#sessions.get(peer)
    this.#sessions.delete(peer)
    access.forget(peer)
    direct.forget(peer)
    this.#options.onGone(peer)
    handler.log.debug({ peer }, 'peer disconnected')
    if (peerScores.isBanned(peer)) book.rest(peer, settings.trustedBanMs)
    else if (session !== undefined && this.#wasRefused(session))
      this.#dialler.refused(peer, session.isGreeted)
    else this.#dialler.lost(peer)
  }

  /** Whether the peer has probably refused this node. The dialling side finishes its handshake first, so a refusal
   *  looks like a connection that opens and soon closes. */
  #wasRefused({ isOutbound, isDropped, isGreeted, since }: Session): boolean {
    const { self, isValidator, now } = this.#options
    if (!isOutbound || isDropped) return false
    return !isGreeted || (!isValidator(self) && now() - since < lastingMs)
  }

  readonly #onIdentify = (event: CustomEvent<IdentifyResult>) => {
    const { peerId, listenAddrs, connection, agentVersion, protocols } = event.detail
    const peer = peerId.toString() as PeerId
    const session = this.#sessions.get(peer)
    if (session !== undefined) {
      session.guards = guardsIn(agentVersion)
      session.version = versionIn(agentVersion)
      session.attests = attestsIn(agentVersion)
      this.#options.onDenials(peer, denialsIn(agentVersion))
      session.offersVoteConnection = protocols.includes(this.#options.voteConnections.protocol)
    }
    const named = listenAddrs.map((address) => address.toString())
    this.#learnFromItself(peer, named, connection)
  }

  #learnFromItself(peer: PeerId, named: readonly string[], { remoteAddr, direction }: Connection): void {
    const from = remoteAddr.toString()
    const addresses = likeliestFirst(named, direction === 'inbound' ? from : undefined)
    this.#dialler.learn(peer, { addresses, scope: this.#scopeOf(peer), origin: 'itself' })
  }

  #begin(peer: PeerId): void {
    if (this.#sessions.has(peer)) return
    const now = this.#options.now()
    this.#sessions.set(peer, {
      peer,
      since: now,
      isOutbound: this.#connectionsOf(peer)[0]?.direction !== 'inbound',
      isGreeted: false,
      isAsking: false,
      statusAt: now,
      statusFailures: 0,
      exchangeAt: now,
      identifyAt: now + identifyAgainMs,
      exchanges: 0,
    })
    this.#options.handler.log.debug({ peer }, 'peer connected')
    this.#sendDueRequest(peer)
  }

  #tick(): void {
    this.#ticks += 1
    const { gossip, isValidator, self, expireDelegations } = this.#options
    expireDelegations()
    gossip.follow(!isValidator(self))
    this.#dialler.tick(new Set(this.#sessions.keys()))
    const isHealthTick = this.#ticks % healthEveryTicks === 0
    for (const peer of this.#sessions.keys()) {
      this.#sendDueRequest(peer)
      if (isHealthTick) this.#checkHealth(peer)
    }
    if (!isHealthTick) return
    this.#disconnectVisitors()
    this.#releaseBootstrapPeers()
    this.#identifyAgain()
  }

  /** Asks validators for their user agents again, because libp2p does so only once per connection. That request may
   *  have failed, and the agent can change: a running node may get accounts and so become permissioned, or announce a
   *  new denial. */
  #identifyAgain(): void {
    const { node, access, isValidator, handler, now } = this.#options
    for (const session of this.#sessions.values()) {
      const { peer, guards, identifyAt } = session
      const isInDoubt =
        guards === undefined ||
        (guards.hasAccounts === false && access.guards.hasAccounts) ||
        (guards.hasAccounts === true && !guards.isPermissioned && access.isPermissioned)
      if (!(isInDoubt || access.isPermissioned) || !isValidator(peer) || now() < identifyAt) continue
      session.identifyAt = now() + identifyAgainMs * (isInDoubt ? 1 : this.#roundsPerPoll(session))
      const [connection] = this.#connectionsOf(peer)
      if (connection === undefined) continue
      node.services.identify
        .identify(connection)
        .catch((error: unknown) => handler.log.debug({ peer, reason: messageOf(error) }, 'identify failed'))
    }
  }

  #disconnectVisitors(): void {
    const { node, access, settings, counters, handler, now } = this.#options
    const { maxPeers } = settings
    if (access.isPermissioned) return
    const peerOf = ({ remotePeer }: Connection) => remotePeer.toString() as PeerId
    const untrusted = node.getConnections().filter((connection) => !access.isKnown(peerOf(connection)))
    for (const peer of new Set(visitorsAmong(untrusted, maxPeers).map(peerOf))) {
      const { since = 0, servedAt = Number.POSITIVE_INFINITY } = this.#sessions.get(peer) ?? {}
      if (now() < Math.min(since + visitMaxMs, servedAt + servedLingerMs)) continue
      counters.add('disconnected_full')
      this.disconnect(peer, 'no room')
      if (now() - this.#fullLoggedAt < fullLogEveryMs) continue
      this.#fullLoggedAt = now()
      handler.log.info({ maxPeers }, 'maxPeers is reached; new peers get the peer list and are disconnected')
    }
  }

  #releaseBootstrapPeers(): void {
    const { book, now } = this.#options
    const lasting = [...this.#sessions.values()].filter(({ since }) => now() - since >= lastingMs)
    const others = new Set(lasting.map(({ peer }) => peer))
    for (const { peer, isOutbound } of lasting) {
      others.delete(peer)
      if (isOutbound && book.isSpare(peer, others)) this.disconnect(peer, 'enough other peers')
      else others.add(peer)
    }
  }

  /** Sends a peer the next due request, one at a time. */
  #sendDueRequest(peer: PeerId): void {
    const session = this.#sessions.get(peer)
    if (session === undefined || session.isAsking) return
    const now = this.#options.now()
    const { isValidator, direct, hasPex } = this.#options
    if (!isValidator(peer)) direct.end(peer)
    else if (session.isGreeted) direct.ensure(peer)
    if (session.statusAt <= now) void this.#ask(session, () => this.#requestStatus(session))
    else if (hasPex && session.isGreeted && session.exchangeAt <= now)
      void this.#ask(session, () => this.#requestPeers(session))
  }

  async #ask(session: Session, question: () => Promise<void>): Promise<void> {
    session.isAsking = true
    try {
      await question()
    } finally {
      session.isAsking = false
    }
    // Send the next request immediately if one is due.
    if (this.#timer !== undefined && this.#sessions.get(session.peer) === session)
      this.#sendDueRequest(session.peer)
  }

  async #requestStatus(session: Session): Promise<void> {
    const { ask, handler, settings, now } = this.#options
    const askedAt = now()
    session.statusAt =
      askedAt + (session.isGreeted ? settings.statusIntervalMs * this.#roundsPerPoll(session) : greetRetryMs)
    try {
      const status = await ask(session.peer, 'status', handler.status())
      session.latencyMs = now() - askedAt
      session.statusFailures = 0
      this.takeStatus(session.peer, status)
    } catch (error) {
      this.#onStatusFailed(session, error)
    }
  }

  /** Postpones polling a peer that just sent its status. Each request opens a stream, and redundant polling took a
   *  seventh of an idle node's CPU time (measured). Each peer is still polled once, to measure its latency. */
  #postponeStatusRequest(session: Session): void {
    const { settings, now } = this.#options
    if (session.latencyMs !== undefined)
      session.statusAt =
        now() + statusSilenceFactor * settings.statusIntervalMs * this.#roundsPerPoll(session)
  }

  /** Validators are polled in turn, so that a node's requests per second do not grow with their number. */
  #roundsPerPoll({ peer }: Session): number {
    const { isValidator, otherValidators } = this.#options
    return isValidator(peer) ? roundsToReach(otherValidators()) : 1
  }

  #onStatusFailed(session: Session, error: unknown): void {
    const { book, bootstrapLog, counters, handler, settings } = this.#options
    const { peer, isGreeted } = session
    if (networkErrorCode(error) === undefined) throw error
    handler.log.debug({ peer, error: messageOf(error) }, 'peer did not report its status')
    session.statusFailures += 1
    // Only an unsupported protocol suggests another chain. Other errors may just mean a busy peer or a broken
    // connection.
    if (error instanceof Error && error.cause instanceof UnsupportedProtocolError) session.isForeign = true
    if (isGreeted || session.statusFailures < greetFailuresMax) return
    counters.add('disconnected_no_greeting')
    const reason = session.isForeign
      ? "it does not support this chain's protocols; it may belong to another network"
      : 'it is connected but not responding in time; it may be overloaded'
    bootstrapLog.refused(peer, reason)
    this.disconnect(peer, reason)
    book.rest(peer, session.isForeign ? foreignPeerBanMs : settings.redialMaxMs)
  }

  #greet(session: Session): void {
    if (session.isGreeted) return
    session.isGreeted = true
    const { node, isValidator, direct, bootstrapLog } = this.#options
    bootstrapLog.joined(session.peer)
    this.#sendDelegation(session.peer)
    if (!isValidator(session.peer)) return
    direct.ensure(session.peer)
    // Over its connection limit, libp2p closes connections to untagged peers first.
    const tags = { 'diseq-validator': { value: 100 } }
    void node.peerStore.merge(toLibp2pId(session.peer), { tags }).catch(() => {
      // The error is ignored: the store is in memory, so it fails only when the node is stopping.
    })
  }

  #sendDelegation(peer: PeerId): void {
    if (this.#delegation === undefined) return
    const { protocols, handler } = this.#options
    protocols()
      .sendDelegation(peer, this.#delegation)
      .catch((error: unknown) => handler.log.debug({ peer, error: messageOf(error) }, 'voucher not accepted'))
  }

  async #requestPeers(session: Session): Promise<void> {
    const { protocols, settings, handler, now } = this.#options
    const { peer } = session
    session.exchanges += 1
    session.exchangeAt =
      now() +
      (firstExchangesMs[session.exchanges] ?? settings.peerExchangeIntervalMs * this.#roundsPerPoll(session))
    try {
      const scope = this.#scopeOf(peer)
      const advertised = await protocols().requestPeers(peer)
      const [connection] = this.#connectionsOf(peer)
      for (const { peer: other, addresses } of advertised) {
        if (other !== peer) this.#dialler.learn(other, { addresses, scope, origin: 'pex' })
        else if (connection !== undefined) this.#learnFromItself(peer, addresses, connection)
      }
    } catch (error) {
      if (networkErrorCode(error) === undefined) throw error
      handler.log.debug({ peer, error: messageOf(error) }, 'peer exchange failed')
    }
  }

  /** Closes a connection that is no longer allowed or healthy. libp2p does not restore broken gossip on a connection,
   *  so this forces a reconnect. */
  #checkHealth(peer: PeerId): void {
    const { node, peerScores, handler, scoreOf, now, counters, access } = this.#options
    const session = this.#sessions.get(peer)
    if (session === undefined) return
    if (!access.allows(peer)) {
      handler.log.info({ peer }, 'disconnected a former validator that is not on the allowlist')
      this.disconnect(peer, 'no longer allowed')
      return
    }
    if (scoreOf(peer) <= graylistScore) {
      peerScores.penalize(peer, 'gossip score', Number.MAX_SAFE_INTEGER)
      return
    }
    if (hasGossip(node.services.pubsub, this.#connectionsOf(peer))) {
      delete session.gossipBrokenSince
      if (session.isGreeted && session.offersVoteConnection) this.#options.voteConnections.maintain(peer)
      return
    }
    session.gossipBrokenSince ??= now()
    if (now() - session.gossipBrokenSince < gossipGraceMs) return
    // On a slow link a download can delay the start of gossip, and reconnecting would only restart the download.
    const streams = this.#connectionsOf(peer).flatMap((connection) => connection.streams)
    if (streams.some(({ protocol }) => downloadProtocol.test(protocol))) return
    handler.log.info({ peer }, 'gossip with this peer failed; reconnecting')
    counters.add('connections_renewed')
    this.disconnect(peer, 'gossip broke')
  }

  /** The narrowest scope of a peer's connections. */
  #scopeOf(peer: PeerId): Scope {
    const all = this.#connectionsOf(peer).map((connection) => scopeOfHost(remoteHostOf(connection)))
    return Math.min(scopes.public, ...all) as Scope
  }

  #connectionsOf(peer: PeerId): Connection[] {
    return this.#options.node.getConnections(toLibp2pId(peer))
  }
}
