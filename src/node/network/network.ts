// The network's interface to the rest of the node. Peers exchange frames: batches, votes, proposals and so on. The node
// receives verified frames through `NetworkHandler.onFrame`, and sends its own with `publish`. Missing data is
// requested from peers. parts.ts wires up the components.
import { strict as assert } from 'node:assert'
import type { Connection } from '@libp2p/interface'
import { type Ask, encodeDelegation, type Frame, type NodeDelegation } from '../../core/codec/index.ts'
import { isQuorum, powerOf } from '../../core/quorum/index.ts'
import type { PeerId } from '../../core/types/index.ts'
import { NetworkError } from './errors.ts'
import type { FrameVerifier } from './frames/verify.ts'
import type { SentFrame } from './gossip/outgoing.ts'
import { createParts, createRunning, type Parts, type Running, serveRequests } from './parts.ts'
import { gossipScoreOf } from './patches/gossip-score.ts'
import type { PeerAccess } from './peers/access.ts'
import { plainHostOf, watchConnections } from './peers/connection-watch.ts'
import type { DialFailure } from './peers/dialler.ts'
import type { Duplicates } from './peers/duplicates.ts'
import { SetQueries } from './peers/set-queries.ts'
import type { Guards, NetworkOptions, PeerInfo, Permissions, RefusedPeer } from './ports.ts'
import { createRequester } from './requests/endpoints.ts'
import { withholdingRequester } from './requests/withholding.ts'

/** How soon the end of a confirmation or the expiry of a change request takes effect. */
const accessReviewMs = 1_000

export class Network {
  /** This node's own peer id. */
  readonly peerId: PeerId
  /** Verifies frames and blocks from any source, using this network's signature cache. */
  readonly verifier: FrameVerifier
  /** Sends a request to a connected peer. Frames in the reply are verified but may be of any height; everything else is
   *  only decoded. Rejects with a `NetworkError`. Breaking out of the loop over a reply cancels the transfer. */
  readonly ask: Ask
  readonly #options: NetworkOptions
  readonly #parts: Parts
  readonly #setQueries: SetQueries | undefined
  #running: Running | undefined
  readonly #listeners = new Set<() => void>()
  #accessStamp = ''
  #wasPermissioned = false
  #accessTimer: NodeJS.Timeout | undefined

  /** Prepares the network without starting it. @throws RangeError unless `identitySeed` has 32 bytes. */
  constructor(options: NetworkOptions) {
    this.#options = options
    this.#parts = createParts(options, {
      onBanned: (peer, reason) => this.#onBanned(peer, reason),
      reachesQuorum: () => this.#reachesQuorum(),
      isConnected: (peer) => this.#isConnected(peer),
    })
    this.peerId = this.#parts.peerId
    this.verifier = this.#parts.verifier
    if (options.accounts !== undefined) {
      options.accounts.stateOfOwner = (owner) => this.#parts.access.stateOfOwner(owner)
      options.accounts.onChange(() => this.#applyAccess())
    }
    // At once, so that the block after a removal no longer reaches the former validator's nodes and accounts.
    options.sets.onSuccession(() => this.reviewAccess())
    const ask = createRequester(
      {
        ask: (...request) => this.#started().requests.ask(...request),
        badReply: (...fault) => this.#started().requests.badReply(...fault),
      },
      this.#parts.rules,
    )
    const { access, confirmation } = this.#parts
    this.#setQueries =
      confirmation && new SetQueries({ ...options, ask, confirmation, now: () => performance.now() })
    this.ask = this.#setQueries === undefined ? ask : withholdingRequester(ask, access, this.#setQueries)
  }

  /** Whether this node exchanges messages only with confirmed validators (protocol C7). */
  get confirmsValidators(): boolean {
    return this.#parts.confirmation !== undefined
  }

  /** Starts listening, gossiping, serving requests and dialling. @throws NetworkError `cannot-listen` */
  async start(): Promise<void> {
    assert(this.#running === undefined, 'the network is started already')
    const running = await createRunning(this.#options, this.#parts, {
      ask: this.ask,
      onStatus: (peer, { finalHeight }) => {
        this.#parts.confirmation?.noteHeight(peer, finalHeight)
        this.#setQueries?.onStatus(peer)
        // A peer's guards count from its first status, which precedes its blocks.
        this.#inherit()
      },
      // At once, or a restored node would pass the blocks that it is about to fetch on to a denied validator.
      onDenials: (peer, denied) => {
        this.access.denials.note(peer, denied)
        this.reviewAccess()
      },
      openConnections: () => this.#running?.node.getConnections() ?? [],
    })
    this.#running = running
    this.reviewAccess()
    this.#accessTimer = setInterval(() => this.reviewAccess(), accessReviewMs).unref()
    const { node, listening, gossip, direct, protocols, peers } = running
    watchConnections(node, this.#parts, this.#options.onSeen)
    try {
      await direct.start()
      await running.directBatches.start()
      if (running.references !== undefined) await running.directReferences.start()
      await running.voteConnections.start()
      await protocols.serve()
      await serveRequests(this.#options, this.#parts, running)
      await node.start()
      const failure = listening.failure()
      if (failure !== undefined) throw failure
      gossip.start()
      this.#parts.heartbeats.start(node.services.pubsub, () => this.#hearsEveryValidator)
      this.#parts.activity.start()
      await peers.start()
    } catch (error) {
      const failure = listening.failure() ?? error
      await this.stop()
      throw failure
    }
    const addresses = this.addresses()
    this.#options.handler.log.info({ peer: this.peerId, addresses }, 'network started')
    if (listening.lacksInterfaces && !this.#options.announce?.length)
      this.#options.handler.log.warn(
        {},
        "cannot list this machine's addresses, so peers may not find this node; allow netlink sockets (AF_NETLINK in systemd's RestrictAddressFamilies), or set announce",
      )
  }

  get #hearsEveryValidator(): boolean {
    const { peerId, activity } = this.#parts
    return [...this.#options.sets.members.keys()].every((peer) => peer === peerId || !activity.isSilent(peer))
  }

  /** Closes all connections and saves peer addresses. The network can be restarted. */
  async stop(): Promise<void> {
    const running = this.#running
    if (running === undefined) return
    this.#running = undefined
    clearInterval(this.#accessTimer)
    for (const peer of running.node.getPeers()) this.#parts.admission.forget(peer.toString() as PeerId)
    const drained = [running.direct, running.directBatches, running.directReferences].map((each) =>
      each.drain(),
    )
    for (const part of [this.#parts.heartbeats, this.#parts.activity]) part.stop()
    await Promise.all([...drained, running.gossip.stop(), running.peers.stop()])
    await running.node.stop()
  }

  /** Multiaddrs with the peer id at which this node can be reached; empty before `start`. */
  addresses(): string[] {
    if (this.#running === undefined) return []
    const { node, listening } = this.#running
    if (this.#options.hasPex !== false) return node.getMultiaddrs().map(String)
    return listening.addresses().map((address) => `${address}/p2p/${this.peerId}`)
  }

  /** Broadcasts this node's own frame, or a certificate that this node saw first: directly to connected validators, and
   *  by gossip. Best effort: never throws, and counts frames dropped from full queues. Blocks cannot be gossiped as
   *  frames.
   *  @param withinMs how long the frame may wait to share a packet with the next one. */
  publish(frame: Frame, withinMs = 0): void {
    assert(frame.kind !== 'block', 'a block travels in proposals and replies only')
    const running = this.#running
    if (running === undefined) {
      this.#parts.counters.add('dropped_not_started')
      return
    }
    running.outgoing.send(frame, withinMs)
  }

  /** Sends frames to followers, unless they already get everything by gossip. Best effort, like `publish`. */
  notifyFollowers(frames: readonly SentFrame[]): void {
    this.#running?.outgoing.notifyFollowers(frames)
  }

  /** Presents a delegation (a validator's signed statement that this node acts for it) to all current and future
   *  peers. */
  present(delegation: NodeDelegation): void {
    this.#started().peers.present(encodeDelegation(delegation))
    const { confirmation } = this.#parts
    if (confirmation !== undefined) confirmation.actsFor = delegation.validator
  }

  /** Sends `sizeBytes` bytes and resolves when the peer has acknowledged them. Peers respond only if the network uses
   *  the synchronous fault model. @throws NetworkError */
  async requestEcho(peer: PeerId, sizeBytes: number): Promise<void> {
    return this.#started().protocols.requestEcho(peer, sizeBytes)
  }

  /** Validators and bootstrap peers whose last dial failed, with the reason. */
  unreachable(): readonly DialFailure[] {
    return this.#running?.peers.failures ?? []
  }

  /** The peers that are running, but keep closing this node's connections. */
  refusers(): readonly PeerId[] {
    return this.#running?.peers.refusers ?? []
  }

  /** Number of peers that the operator names in `allowlist`, `persistentPeers`, `privatePeerIds` or an account. */
  get listedCount(): number {
    return this.#parts.access.named.size
  }

  /** Calls `listener` when `listedCount` may have changed. */
  onListedChange(listener: () => void): void {
    this.#listeners.add(listener)
  }

  /** Applies new lists, and disconnects denied and removed peers. On an open node a removed peer may return, like any
   *  other. */
  updateAccess(...lists: Parameters<PeerAccess['update']>): void {
    this.#applyAccess(...lists)
    this.#options.accounts?.recheck()
  }

  /** Applies what has changed about owners and incoming validators. */
  reviewAccess(): void {
    // The handler cannot answer before the start.
    if (this.#running === undefined) return
    this.#inherit()
    const { stamp } = this.#parts.access
    if (stamp === this.#accessStamp) return
    this.#accessStamp = stamp
    this.updateAccess()
  }

  #inherit(): void {
    if (!this.#parts.access.inherit(this.peerGuards())) return
    const wasPermissioned = this.#wasPermissioned
    this.updateAccess()
    if (wasPermissioned === this.#wasPermissioned) return
    const { log } = this.#options.handler
    if (wasPermissioned) {
      log.info({}, 'this node admits any peer again, because a validator does')
      return
    }
    this.#options.handler.onInheritedPermissioning?.()
    const { access } = this.#parts
    log.warn(
      { unlistedHosts: [...access.hosts.values()].filter((host) => !access.allows(host)) },
      'this node is now permissioned, because its host or a validator is; list its followers, and each host that is not a validator, with "diseq access allow ID", or set permissioned to off',
    )
  }

  #applyAccess(...lists: Parameters<PeerAccess['update']>): void {
    for (const peer of this.#parts.access.update(...lists)) {
      const change = this.access.isDenied(peer)
        ? 'denied'
        : 'removed from the allowlist or the accounts, or its entry has lapsed'
      this.#options.handler.log.info({ peer }, `peer was ${change}`)
      this.#running?.peers.disconnect(peer, 'removed')
    }
    // New accounts or a host can make the node permissioned, and the next health check would be too late for the next block.
    const { isPermissioned } = this.#parts.access
    // Listed followers go too: they read this node's guards once per connection, so they inherit new ones by reconnecting.
    for (const { peer } of isPermissioned && !this.#wasPermissioned ? this.connections() : [])
      if (!this.#options.sets.validatorPeers.newest.has(peer))
        this.#running?.peers.disconnect(peer, 'removed')
    this.#wasPermissioned = isPermissioned
    for (const listener of this.#listeners) listener()
  }

  /** What each peer may do. */
  get access(): Pick<
    PeerAccess,
    | 'lists'
    | 'listed'
    | 'allows'
    | 'graceEndOf'
    | 'isDenied'
    | 'denials'
    | 'isKnown'
    | 'isTrusted'
    | 'isUnconfirmed'
    | 'withholdsFrom'
    | 'ownerOf'
    | 'stateOfOwner'
  > {
    return this.#parts.access
  }

  /** The latest peers that were not allowed to connect, newest first. */
  refused(): readonly RefusedPeer[] {
    return this.#parts.refusals.latest
  }

  /** Peer ids that two processes have used at once. */
  duplicates(): Duplicates['found'] {
    return this.#parts.duplicates.found
  }

  /** The peer and IP address of each open connection. */
  connections(): { readonly peer: PeerId; readonly host: string }[] {
    const all = this.#running?.node.getConnections() ?? []
    return all.map((each) => ({ peer: each.remotePeer.toString() as PeerId, host: plainHostOf(each) }))
  }

  /** The allowed peers; undefined unless this node is permissioned. */
  permissions(): Permissions | undefined {
    const { isPermissioned, isSearching, listed } = this.#parts.access
    if (!isPermissioned) return undefined
    const open = [...this.peerGuards()].flatMap(([peer, guards]) => (guards.isPermissioned ? [] : peer))
    const unconfirmed = this.chainPeers().filter(
      (peer) => this.access.isUnconfirmed(peer) && this.access.withholdsFrom(peer),
    )
    const isNeverConfirmed = this.#parts.confirmation?.hasEverConfirmed === false
    return { listed, open, unconfirmed, isSearching, isNeverConfirmed }
  }

  /** The guards that this node announces. */
  get guards(): Guards {
    return this.#parts.access.guards
  }

  /** Whether this node announces that it signs for contracts on Ethereum. */
  get attests(): boolean | undefined {
    return this.#options.attests
  }

  /** The guards that connected peers claim. */
  peerGuards(): ReadonlyMap<PeerId, Guards> {
    return this.#running?.peers.guards ?? new Map()
  }

  /** The last measured round trip to a connected peer. */
  roundTripMs(peer: PeerId): number | undefined {
    return this.#running?.peers.latencyOf(peer)
  }

  /** Connected peers. */
  peers(): PeerInfo[] {
    const running = this.#running
    if (running === undefined) return []
    // The library's `getPeers` parses every peer id again.
    const byPeer = Map.groupBy(
      running.node.getConnections(),
      ({ remotePeer }) => remotePeer.toString() as PeerId,
    )
    return [...byPeer].map(([peer, connections]) => this.#infoOf(running, peer, connections))
  }

  /** Connected peers of this chain, which can answer requests. */
  chainPeers(): PeerId[] {
    return this.#running?.peers.greeted() ?? []
  }

  /** Penalizes a peer for invalid data that passed the checks here, such as a wrong block. Ten reports within a minute
   *  disconnect the peer. */
  reportPeer(peer: PeerId, reason: string): void {
    this.#parts.counters.add('peers_reported')
    this.#parts.peerScores.penalize(peer, reason)
  }

  /** Metric values since the process started. */
  counters(): Record<string, number> {
    return {
      ...this.#parts.counters.snapshot(),
      signatures_verified: this.verifier.verifications,
      gossip_queued_bytes: this.#running?.gossip.queuedBytes ?? 0,
    }
  }

  /** Whether this node is a validator whose direct streams reach a quorum. */
  #reachesQuorum(): boolean {
    const { members, newest } = this.#options.sets
    const self = members.get(this.peerId)
    if (self === undefined) return false
    const reached = new Set([self])
    for (const [peer, validator] of members) if (this.#running?.direct.isOpen(peer)) reached.add(validator)
    return isQuorum(newest.thresholds, powerOf(newest.powers, reached))
  }

  #isConnected(peer: PeerId): boolean {
    const running = this.#running
    return running !== undefined && (running.direct.isOpen(peer) || running.peers.isGreeted(peer))
  }

  #onBanned(peer: PeerId, reason: string): void {
    this.#parts.counters.add('peers_cut_off')
    this.#options.handler.log.warn({ peer, reason }, 'disconnecting a misbehaving peer')
    // Deferred, because a connection must not be closed from within its own read handler.
    setImmediate(() => this.#running?.peers.disconnect(peer, 'cut off'))
  }

  #infoOf({ node, peers, voteConnections }: Running, peer: PeerId, all: readonly Connection[]): PeerInfo {
    const connections = all.filter((connection) => connection !== voteConnections.of(peer))
    const validator = this.#options.sets.members.get(peer)
    const latencyMs = peers.latencyOf(peer)
    const known = this.#parts.book.addressesOf(peer)
    const addresses = known.length > 0 ? known : connections.map(({ remoteAddr }) => remoteAddr.toString())
    return {
      peer,
      addresses: this.#parts.access.isPrivate(peer) ? [] : addresses,
      ...(validator === undefined ? {} : { validator }),
      direction: connections[0]?.direction ?? 'inbound',
      ...(latencyMs === undefined ? {} : { latencyMs }),
      version: peers.versionOf(peer),
      attests: peers.attests(peer),
      score: gossipScoreOf(node.services.pubsub, peer),
      invalidCount: this.#parts.peerScores.invalidCountOf(peer),
      greeted: peers.isGreeted(peer),
      isSilent: this.#parts.activity.isSilent(peer),
    }
  }

  #started(): Running {
    if (this.#running === undefined) throw new NetworkError({ code: 'not-started' })
    return this.#running
  }
}
