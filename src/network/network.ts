// The network facade: wires up the networking components and exposes them to the rest of the node. Verified frames
// arrive through `NetworkHandler.onFrame` and are sent with `publish`. Missing data is requested from peers.
import { strict as assert } from 'node:assert'
import type { Connection, MultiaddrConnection } from '@libp2p/interface'
import {
  type Answers,
  type Ask,
  encodeDelegation,
  type Frame,
  maxValidators,
  type NodeDelegation,
  peerIdOf,
  requestKinds,
} from '../codec/index.ts'
import { createSigner, publicKeyOf, sha256, sha256Hex, verifySignature } from '../crypto/native/index.ts'
import { isQuorum, powerOf } from '../quorum/index.ts'
import type { PeerId } from '../types/index.ts'
import { Counters } from './counters.ts'
import { messageOf, NetworkError } from './errors.ts'
import { Admission } from './frames/admission.ts'
import { FrameVerifier } from './frames/verify.ts'
import { bothStreams, DirectStreams } from './gossip/direct.ts'
import { Gossip } from './gossip/gossip.ts'
import { gossipOptions } from './gossip/gossip-options.ts'
import { Heartbeats } from './gossip/heartbeats.ts'
import { Outgoing, type SentFrame } from './gossip/outgoing.ts'
import { gossipScoreOf } from './patches/gossip-score.ts'
import { PeerAccess } from './peers/access.ts'
import { AddressBook } from './peers/address-book.ts'
import { BootstrapLog } from './peers/bootstrap-log.ts'
import { acceptDelegation } from './peers/delegations.ts'
import type { DialFailure } from './peers/dialler.ts'
import { createConnectionGater } from './peers/gate.ts'
import { PeerScores } from './peers/peer-scores.ts'
import { Peers } from './peers/peers.ts'
import { Refusals } from './peers/refusals.ts'
import { TimeBudget } from './peers/time-budget.ts'
import { visitorsMax } from './peers/visitors.ts'
import {
  connectionsMax,
  defaultSettings,
  type NetworkOptions,
  type NetworkSettings,
  type PeerInfo,
  type Permissions,
} from './ports.ts'
import { type AskingRules, createResponder, createRequester, protocolsOf } from './requests/asking.ts'
import { Protocols } from './requests/protocols.ts'
import { Requests } from './requests/requests.ts'
import { RequestSlots } from './requests/slots.ts'
import { Activity } from './transport/activity.ts'
import { createNode, type Libp2pNode } from './transport/libp2p.ts'
import { Listening } from './transport/listening.ts'
import { meter } from './transport/metering.ts'

/** Components that exist only while the network is running. */
interface Running {
  readonly node: Libp2pNode
  readonly listening: Listening
  readonly gossip: Gossip
  readonly direct: DirectStreams
  readonly directBatches: DirectStreams
  readonly outgoing: Outgoing
  readonly requests: Requests
  readonly protocols: Protocols
  readonly peers: Peers
}

const now = () => performance.now()
const wallClock = () => Date.now()
/** Before Node 22.19, only process-wide CPU time is available. */
function cpuMs(): number {
  const { user, system } = process.threadCpuUsage?.() ?? process.cpuUsage()
  return (user + system) / 1000
}
const after = (delayMs: number, action: () => void) => void setTimeout(action, delayMs).unref()

export class Network {
  /** This node's own peer id. */
  readonly peerId: PeerId
  /** Verifies frames and blocks from any source, using this network's signature cache. */
  readonly verifier: FrameVerifier
  /** Sends a request to a connected peer. Frames in the reply are verified but may be of any height; everything else is
   *  only decoded. Rejects with a `NetworkError`. Breaking out of the loop over a reply cancels the transfer. */
  readonly ask: Ask
  readonly #options: NetworkOptions
  readonly #rules: AskingRules
  readonly #settings: NetworkSettings
  readonly #counters = new Counters()
  readonly #access: PeerAccess
  readonly #refusals: Refusals
  readonly #peerScores: PeerScores
  readonly #time: TimeBudget
  readonly #book: AddressBook
  readonly #admission: Admission
  readonly #activity: Activity
  readonly #heartbeats: Heartbeats
  #running: Running | undefined

  /** Prepares the network without starting it. @throws RangeError unless the seed has 32 bytes. */
  constructor(options: NetworkOptions) {
    const { genesis, sets, handler, identitySeed, convicts, hasPex = true } = options
    const settings = { ...defaultSettings, ...options.settings }
    this.#options = options
    this.#settings = settings
    this.peerId = peerIdOf(publicKeyOf(identitySeed))
    this.verifier = new FrameVerifier({
      genesis,
      sets,
      crypto: { sha256, sha256Hex, verifySignature },
      ...(convicts === undefined ? {} : { convicts }),
    })
    const access = new PeerAccess(options, sets, wallClock)
    this.#access = access
    this.#refusals = new Refusals(handler.log)
    this.#peerScores = new PeerScores({
      rules: settings,
      isTrusted: (peer) => access.isTrusted(peer),
      now,
      onCutOff: (peer, reason) => this.#cutOff(peer, reason),
    })
    this.#time = new TimeBudget({
      percent: settings.untrustedCpuPercent,
      isTrusted: (peer) => access.isTrusted(peer),
      isIndependent: () => this.#reachesQuorum(),
      cpuMs,
      now,
      after,
    })
    this.#book = new AddressBook({
      self: this.peerId,
      isValidator: (peer) => sets.members.has(peer),
      access,
      ...settings,
      // Without peer exchange the address book holds only configured peers, and all are dialled.
      wantedPeers: hasPex ? Math.min(settings.wantedPeers, settings.maxPeers) : Number.POSITIVE_INFINITY,
      now,
      random: Math.random,
    })
    this.#admission = new Admission({
      genesis,
      sets,
      verifier: this.verifier,
      peerScores: this.#peerScores,
      counters: this.#counters,
      crypto: { sha256Hex },
      handler,
      isListed: (peer) => access.listed.has(peer),
      isOverrunning: (peer) => this.#time.isOverrunning(peer),
      untrustedMessagesPerSecond: settings.untrustedMessagesPerSecond,
      now,
      after,
    })
    this.#activity = new Activity(settings)
    const signer = createSigner(identitySeed)
    this.#heartbeats = new Heartbeats({
      ...options,
      signer,
      peerScores: this.#peerScores,
      counters: this.#counters,
      nowMs: wallClock,
    })
    this.#rules = {
      kinds: requestKinds(genesis, this.verifier.context),
      verifyEach: (received) => this.#admission.verifyEach(received),
    }
    this.ask = createRequester(
      {
        ask: (...request) => this.#started().requests.ask(...request),
        badReply: (...fault) => this.#started().requests.badReply(...fault),
      },
      this.#rules,
    )
  }

  /** Starts listening, gossiping, serving requests and dialling. @throws NetworkError `cannot-listen` */
  async start(): Promise<void> {
    assert(this.#running === undefined, 'the network is started already')
    const running = await this.#build()
    this.#running = running
    const { node, listening, gossip, direct, protocols, peers } = running
    try {
      await direct.start()
      await running.directBatches.start()
      await protocols.serve()
      await this.#answer(running)
      await node.start()
      const failure = listening.failure()
      if (failure !== undefined) throw failure
      gossip.start()
      this.#heartbeats.start(node.services.pubsub)
      this.#activity.start()
      await peers.start()
    } catch (error) {
      const failure = listening.failure() ?? error
      await this.stop()
      throw failure
    }
    const addresses = this.addresses()
    this.#options.handler.log.info({ peer: this.peerId, addresses }, 'network started')
  }

  /** Closes all connections and saves peer addresses. The network can be restarted. */
  async stop(): Promise<void> {
    const running = this.#running
    if (running === undefined) return
    this.#running = undefined
    for (const peer of running.node.getPeers()) this.#admission.forget(peer.toString() as PeerId)
    running.direct.flush()
    running.directBatches.flush()
    for (const part of [running.gossip, this.#heartbeats, this.#activity]) part.stop()
    await running.peers.stop()
    await running.node.stop()
  }

  /** Multiaddrs with the peer id at which this node can be reached; empty before `start`. */
  addresses(): string[] {
    if (this.#running === undefined) return []
    const { node, listening } = this.#running
    if (this.#options.hasPex !== false) return node.getMultiaddrs().map(String)
    return listening.addresses().map((address) => `${address}/p2p/${this.peerId}`)
  }

  /** Broadcasts this node's own frame, or a certificate it saw first: directly to connected validators, and by gossip.
   *  Best effort: never throws, and counts frames dropped from full queues. Blocks cannot be gossiped as frames.
   *  @param withinMs how long it may be delayed to share a packet with the next frame. */
  publish(frame: Frame, withinMs = 0): void {
    assert(frame.kind !== 'block', 'a block travels in proposals and replies only')
    const running = this.#running
    if (running === undefined) {
      this.#counters.add('dropped_not_started')
      return
    }
    running.outgoing.send(frame, withinMs)
  }

  /** Sends frames to followers, unless they already get everything by gossip. Best effort, like `publish`. */
  notifyFollowers(frames: readonly SentFrame[]): void {
    this.#running?.outgoing.notifyFollowers(frames)
  }

  /** Presents a validator's delegation for this node to all current and future peers. */
  present(delegation: NodeDelegation): void {
    this.#started().peers.present(encodeDelegation(delegation))
  }

  /** Sends this many bytes and resolves when the peer has acknowledged them. Only peers in a network with the
   *  synchronous model respond. @throws NetworkError */
  async requestEcho(peer: PeerId, sizeBytes: number): Promise<void> {
    return this.#started().protocols.requestEcho(peer, sizeBytes)
  }

  /** Validators and bootstrap peers whose last dial failed, with the reason. */
  unreachable(): readonly DialFailure[] {
    return this.#running?.peers.failures ?? []
  }

  /** Number of peers that the operator has listed. */
  get listedCount(): number {
    return this.#access.listed.size
  }

  /** Undefined unless this node is permissioned. */
  permissions(): Permissions | undefined {
    const { isPermissioned, listed } = this.#access
    if (!isPermissioned) return undefined
    return { listed, refused: this.#refusals.latest, open: this.#running?.peers.open ?? [] }
  }

  /** Connected peers. */
  peers(): PeerInfo[] {
    const running = this.#running
    if (running === undefined) return []
    return running.node.getPeers().map((id) => {
      const peer = id.toString() as PeerId
      const connections = running.node.getConnections(id)
      return this.#infoOf(running, peer, connections)
    })
  }

  /** Connected peers of this chain, which can answer requests. */
  chainPeers(): PeerId[] {
    return this.#running?.peers.greeted() ?? []
  }

  /** Penalizes a peer for invalid data that passed the checks here, such as a wrong block. Ten reports within a minute
   *  disconnect the peer. */
  reportPeer(peer: PeerId, reason: string): void {
    this.#counters.add('peers_reported')
    this.#peerScores.punish(peer, reason)
  }

  /** Metric values since the process started. */
  counters(): Record<string, number> {
    return {
      ...this.#counters.snapshot(),
      signatures_verified: this.verifier.verifications,
      gossip_queued_bytes: this.#running?.gossip.queuedBytes ?? 0,
    }
  }

  async #build(): Promise<Running> {
    const { genesis, sets, handler, identitySeed, listen, announce } = this.#options
    const { bootstrap = [], persistentPeers = [], hasPex = true } = this.#options
    const access = this.#access
    const { chainId } = genesis
    const settings = this.#settings
    const isValidator = (peer: PeerId) => sets.members.has(peer)
    const otherValidators = () => sets.members.size - (isValidator(this.peerId) ? 1 : 0)
    const peerScores = this.#peerScores
    const listening = new Listening()
    const node = await createNode({
      identitySeed,
      listening,
      listen,
      announce: announce ?? [],
      isHidden: !hasPex,
      isPermissioned: access.isPermissioned,
      listed: access.listed,
      maxConnections: connectionsMax(maxValidators + access.listed.size, settings.maxPeers),
      pingIntervalMs: settings.pingIntervalMs,
      gossip: gossipOptions({
        chainId,
        sha256,
        pointsOf: (peer) => this.#peerScores.pointsOf(peer as PeerId),
        isThrottled: (peer) => this.#time.isThrottled(peer as PeerId),
      }),
      gater: createConnectionGater({
        peerScores,
        access,
        onRefused: (peer, host) => {
          this.#counters.add('connections_not_allowed')
          this.#refusals.note(peer, host, wallClock())
        },
        // A node without peer exchange has nothing to offer a visitor.
        maxConnections: settings.maxPeers + (hasPex ? visitorsMax : 0),
        connections: () => this.#running?.node.getConnections() ?? [],
        onConnection: (peer, connection) => this.#watch(peer, connection),
        now,
        after,
      }),
      onPacket: () => this.#counters.add('packets_out'),
      onTinyPieces: () => this.#counters.add('connections_cut_tiny_pieces'),
      ...(this.#options.metrics === undefined ? {} : { metrics: this.#options.metrics }),
    })
    const shared = { node, peerScores, counters: this.#counters, log: handler.log, chainId, now }
    const admission = this.#admission
    const connections = () => node.getConnections()
    const gossip = new Gossip({
      ...shared,
      pubsub: node.services.pubsub,
      admission,
      connections,
      isValidator,
      isCovered: () => direct.openCount >= otherValidators(),
    })
    const direct: DirectStreams = new DirectStreams({ ...shared, admission, name: 'direct' })
    const directBatches = new DirectStreams({
      ...shared,
      admission,
      name: 'direct-batches',
      accepts: isValidator,
    })
    const outgoing = new Outgoing({
      ...shared,
      gossip,
      direct,
      directBatches,
      admission,
      otherValidators,
      followers: () => peers.followers,
      validatorOf: (peer) => this.#options.sets.members.get(peer),
      heightWindow: () => handler.heightWindow(),
      directBatchBytesMax: settings.directBatchBytesMax,
      isSynchronous: genesis.deltaMs !== undefined,
    })
    const requests = new Requests({
      ...shared,
      activity: this.#activity,
      slots: new RequestSlots((peer) => access.isTrusted(peer)),
    })
    const protocols: Protocols = new Protocols({
      genesis,
      requests,
      onDelegation: (peer, delegation) => acceptDelegation({ genesis, sets, wallClock }, peer, delegation),
      knownPeers: (asker) => peers.knownFor(asker),
    })
    const peers: Peers = new Peers({
      ...shared,
      self: this.peerId,
      genesisHash: genesis.hash,
      isValidator,
      book: this.#book,
      direct: bothStreams(direct, directBatches, () => isValidator(this.peerId)),
      gossip,
      protocols: () => protocols,
      ask: this.ask,
      scoreOf: (peer) => gossipScoreOf(node.services.pubsub, peer),
      onGone: (peer) => {
        admission.forget(peer)
        sets.noteGone(peer)
      },
      access,
      hasPex,
      bootstrap: [...persistentPeers, ...bootstrap],
      bootstrapLog: new BootstrapLog({ self: this.peerId, log: handler.log, now }),
      settings,
      handler,
    })
    return { node, listening, gossip, direct, directBatches, outgoing, requests, protocols, peers }
  }

  #watch(peer: PeerId, connection: MultiaddrConnection): void {
    this.#activity.watch(peer, connection)
    meter(connection, { peer, budget: this.#time, onPaused: () => this.#counters.add('peers_throttled') })
  }

  /** Registers handlers for all request kinds. */
  async #answer({ requests, peers }: Running): Promise<void> {
    const { handler } = this.#options
    const answers: Answers = {
      ...handler.answers,
      status: (status, from) => {
        // A peer on another chain gets a response too, which shows it why it is being disconnected.
        peers.takeStatus(from, status)
        return handler.status()
      },
    }
    const answer = createResponder({
      ...this.#rules,
      answers,
      pay: (from, timeMs) => this.#time.pay(from, timeMs),
      onPushed: (frames, from) => handler.onPushed(frames, from),
      onFailed: (error) => handler.log.error({ error: messageOf(error) }, 'cannot respond to a peer'),
    })
    for (const protocol of protocolsOf(this.#rules.kinds))
      await requests.serve(protocol, (bytes, from) => answer(protocol.name, bytes, from))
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

  #cutOff(peer: PeerId, reason: string): void {
    this.#counters.add('peers_cut_off')
    this.#options.handler.log.warn({ peer, reason }, 'disconnecting a misbehaving peer')
    // Deferred, because a connection must not be closed from within its own read handler.
    setImmediate(() => this.#running?.peers.disconnect(peer, 'cut off'))
  }

  #infoOf({ node, peers }: Running, peer: PeerId, connections: readonly Connection[]): PeerInfo {
    const validator = this.#options.sets.members.get(peer)
    const latencyMs = peers.latencyOf(peer)
    const known = this.#book.addressesOf(peer)
    const addresses = known.length > 0 ? known : connections.map(({ remoteAddr }) => remoteAddr.toString())
    return {
      peer,
      addresses: this.#access.isPrivate(peer) ? [] : addresses,
      ...(validator === undefined ? {} : { validator }),
      direction: connections[0]?.direction ?? 'inbound',
      ...(latencyMs === undefined ? {} : { latencyMs }),
      score: gossipScoreOf(node.services.pubsub, peer),
      invalidCount: this.#peerScores.invalidCountOf(peer),
      greeted: peers.isGreeted(peer),
      isSilent: this.#activity.isSilent(peer),
    }
  }

  #started(): Running {
    if (this.#running === undefined) throw new NetworkError({ code: 'not-started' })
    return this.#running
  }
}
