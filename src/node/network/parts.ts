// Composition root of the network: creates its components and wires them up. network.ts starts and stops them.
import type { Connection, ConnectionGater } from '@libp2p/interface'
import {
  type Answers,
  type Ask,
  frameKindOf,
  type PeerStatus,
  peerIdOf,
  requestKinds,
} from '../../core/codec/index.ts'
import {
  createSigner,
  publicKeyOf,
  sha256,
  sha256Hex,
  sha256OfAll,
  verifySignature,
} from '../../core/crypto/native/index.ts'
import type { PeerId } from '../../core/types/index.ts'
import { roundsToReach } from '../../util/in-turn.ts'
import { Counters } from './counters.ts'
import { messageOf } from './errors.ts'
import { Admission } from './frames/admission.ts'
import { batchChannels, topicOf } from './frames/topics.ts'
import { FrameVerifier } from './frames/verify.ts'
import { allStreams, DirectStreams } from './gossip/direct.ts'
import { Gossip } from './gossip/gossip.ts'
import { gossipOptions } from './gossip/gossip-options.ts'
import { Heartbeats, heartbeatIntervalMs } from './gossip/heartbeats.ts'
import { OnlineValidators } from './gossip/online-validators.ts'
import { Outgoing } from './gossip/outgoing.ts'
import { gossipScoreOf } from './patches/gossip-score.ts'
import { publishAlwaysTo } from './patches/mesh-publishing.ts'
import { checkEnvelopes } from './patches/strict-envelopes.ts'
import { withholdTopics } from './patches/withheld-topics.ts'
import { PeerAccess } from './peers/access.ts'
import { AddressBook } from './peers/address-book.ts'
import { BootstrapLog } from './peers/bootstrap-log.ts'
import { Confirmation } from './peers/confirmation.ts'
import { acceptDelegation } from './peers/delegations.ts'
import { Duplicates } from './peers/duplicates.ts'
import { createConnectionGater } from './peers/gate.ts'
import { PeerScores } from './peers/peer-scores.ts'
import { Peers, type PeersOptions } from './peers/peers.ts'
import { Refusals } from './peers/refusals.ts'
import { TimeBudget } from './peers/time-budget.ts'
import { visitorsMax } from './peers/visitors.ts'
import { VoteConnections, type VoteConnectionsOptions } from './peers/vote-connections.ts'
import { defaultSettings, type NetworkOptions, type NetworkSettings } from './ports.ts'
import { References } from './references/references.ts'
import { type AskingRules, createResponder, protocolsOf } from './requests/endpoints.ts'
import { Protocols } from './requests/protocols.ts'
import { Requests } from './requests/requests.ts'
import { RequestSlots } from './requests/slots.ts'
import { withholdingAnswers } from './requests/withholding.ts'
import { Activity } from './transport/activity.ts'
import { createNode, type Libp2pNode, pingerOf, transportOf } from './transport/libp2p.ts'
import { Listening } from './transport/listening.ts'
import { meter } from './transport/metering.ts'

/** Components that exist only while the network is running. */
export interface Running {
  readonly node: Libp2pNode
  readonly listening: Listening
  readonly gossip: Gossip
  readonly direct: DirectStreams
  readonly directBatches: DirectStreams
  readonly directReferences: DirectStreams
  /** Undefined in the synchronous model, whose delay bound leaves no time for a request. */
  readonly references: References | undefined
  readonly voteConnections: VoteConnections
  readonly outgoing: Outgoing
  readonly requests: Requests
  readonly protocols: Protocols
  readonly peers: Peers
}

const now = () => performance.now()
const wallClock = () => Date.now()
function cpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}
const after = (delayMs: number, action: () => void) => void setTimeout(action, delayMs).unref()

export type Parts = ReturnType<typeof createParts>

interface Callbacks {
  /** Called when a peer is banned. */
  readonly onBanned: (peer: PeerId, reason: string) => void
  /** Whether this node is a validator whose direct streams reach a quorum. */
  readonly reachesQuorum: () => boolean
  readonly isConnected: (peer: PeerId) => boolean
}

/** Creates the components that outlive a restart of the network. @throws RangeError unless `identitySeed` has 32
 *  bytes. */
export function createParts(options: NetworkOptions, { onBanned, reachesQuorum, isConnected }: Callbacks) {
  const { genesis, sets, handler, identitySeed, convicts, hasPex = true } = options
  const settings: NetworkSettings = { ...defaultSettings, ...options.settings }
  const counters = new Counters()
  const peerId = peerIdOf(publicKeyOf(identitySeed))
  const verifier = new FrameVerifier({
    genesis,
    sets,
    crypto: { sha256, sha256Hex, sha256OfAll, verifySignature },
    ...(convicts === undefined ? {} : { convicts }),
  })
  const { access, confirmation } = createAccess(options, peerId)
  const peerScores = new PeerScores({
    rules: settings,
    isTrusted: (peer) => access.isTrusted(peer),
    now,
    onBanned,
  })
  const time = new TimeBudget({
    percent: settings.untrustedCpuPercent,
    isTrusted: (peer) => access.isTrusted(peer),
    hasAccount: (peer) => access.hasAccount(peer),
    isIndependent: reachesQuorum,
    cpuMs,
    now,
    after,
  })
  const book = new AddressBook({
    self: peerId,
    isValidator: (peer) => sets.members.has(peer),
    access,
    ...settings,
    // Without peer exchange the address book holds only configured peers, and all are dialled.
    wantedPeers: hasPex ? Math.min(settings.wantedPeers, settings.maxPeers) : Number.POSITIVE_INFINITY,
    now,
    random: Math.random,
  })
  const online = new OnlineValidators({
    self: peerId,
    sets,
    handler,
    isHeard: (peer) => isConnected(peer) || heartbeats.isOnline(peer),
    reachesQuorum,
    isSynchronous: genesis.deltaMs !== undefined,
  })
  const admission = new Admission({
    genesis,
    sets,
    verifier,
    peerScores,
    counters,
    crypto: { sha256Hex },
    handler,
    accounts: options.accounts,
    access,
    isListed: (peer) => access.listed.has(peer),
    isOverrunning: (peer) => time.isOverrunning(peer),
    onAccepted: (frame, from) => online.noteFrame(frame, from),
    untrustedMessagesPerSecond: settings.untrustedMessagesPerSecond,
    now,
    after,
  })
  const activity = new Activity(settings, () => heartbeatIntervalMs(sets.members.size))
  const signer = createSigner(identitySeed)
  const heartbeats = new Heartbeats({
    ...options,
    signer,
    confirmation,
    peerScores,
    counters,
    nowMs: wallClock,
  })
  const rules: AskingRules = {
    kinds: requestKinds(genesis, verifier.context),
    verifyEach: (received) => admission.verifyEach(received),
  }
  return {
    peerId,
    verifier,
    settings,
    counters,
    access,
    confirmation,
    refusals: new Refusals(handler.log),
    duplicates: new Duplicates((peer) => access.isKnown(peer), now),
    peerScores,
    time,
    book,
    admission,
    activity,
    heartbeats,
    online,
    rules,
    reachesQuorum,
  }
}

function createAccess(options: NetworkOptions, self: PeerId) {
  const { genesis, sets, handler, isClosed } = options
  // The validators of the synchronous model never change.
  const mustConfirm = isClosed === true && genesis.deltaMs === undefined
  const confirmation = mustConfirm ? new Confirmation({ self, sets, handler, wallClock }) : undefined
  return { access: new PeerAccess({ ...options, self }, sets, wallClock, confirmation), confirmation }
}

interface RunningCallbacks {
  readonly onDenials: PeersOptions['onDenials']
  readonly ask: Ask
  readonly onStatus: (peer: PeerId, status: PeerStatus) => void
  readonly openConnections: () => Connection[]
}

/** Creates the libp2p node and everything that uses it, without starting them. */
export async function createRunning(
  options: NetworkOptions,
  parts: Parts,
  { ask, onStatus, onDenials, openConnections }: RunningCallbacks,
): Promise<Running> {
  const { genesis, sets, handler, identitySeed, listen, announce, metrics } = options
  const { bootstrap = [], persistentPeers = [], hasPex = true } = options
  const { peerId, settings, counters, access, peerScores, time, book, admission, activity } = parts
  const { chainId } = genesis
  const isValidator = (peer: PeerId) => sets.members.has(peer)
  const otherValidators = () => sets.members.size - (isValidator(peerId) ? 1 : 0)
  const listening = new Listening()
  const node = await createNode({
    identitySeed,
    listening,
    listen,
    announce: announce ?? [],
    isHidden: !hasPex,
    guards: () => access.guards,
    denied: () => access.denials.announcement,
    version: options.version,
    attests: options.attests,
    listed: access.named,
    // The gater has the limits, because they change with the validators, the allowlist and the accounts.
    maxConnections: Number.MAX_SAFE_INTEGER,
    pingIntervalMs: settings.pingIntervalMs * roundsToReach(otherValidators()),
    gossip: gossipOptions({
      chainId,
      sha256,
      pointsOf: (peer) => peerScores.pointsOf(peer as PeerId),
      isThrottled: (peer) => time.isThrottled(peer as PeerId),
    }),
    gater: createGater(parts, { hasPex, openConnections }, () => peers),
    onPacket: () => counters.add('packets_out'),
    onTinyPieces: () => counters.add('connections_cut_tiny_pieces'),
    ...(metrics === undefined ? {} : { metrics }),
  })
  const shared = { node, peerScores, counters, log: handler.log, chainId, now }
  const connections = () => node.getConnections()
  const gossip = new Gossip({
    ...shared,
    pubsub: node.services.pubsub,
    admission,
    connections,
    isValidator,
    isCovered: () => direct.openCount >= parts.online.count(),
  })
  const streams = createDirect(options, parts, { ...shared, isValidator }, (peer) => peers.latencyOf(peer))
  const { direct, directBatches, directReferences, references, voteConnections } = streams
  checkEnvelopes(node.services.pubsub, (peer) => admission.rejectEnvelope(peer as PeerId))
  selectRecipients(node.services.pubsub, chainId, parts, direct)
  const outgoing = new Outgoing({
    ...shared,
    ...streams,
    gossip,
    reachesQuorum: parts.reachesQuorum,
    admission,
    otherValidators: () => parts.online.count(),
    followers: () => peers.followers,
    validatorOf: (peer) => sets.members.get(peer),
    heightWindow: () => handler.heightWindow(),
    directBatchBytesMax: settings.directBatchBytesMax,
    isSynchronous: genesis.deltaMs !== undefined,
  })
  const requests = new Requests({
    ...shared,
    activity,
    slots: new RequestSlots((peer) => access.isKnown(peer)),
  })
  const protocols: Protocols = new Protocols({
    genesis,
    requests,
    onDelegation: (peer, delegation) => acceptDelegation({ genesis, sets, wallClock }, peer, delegation),
    knownPeers: (asker) => peers.knownFor(asker),
  })
  const peers: Peers = new Peers({
    ...shared,
    self: peerId,
    genesisHash: genesis.hash,
    isValidator,
    otherValidators,
    book,
    direct: allStreams(direct, references ? [directBatches, directReferences] : [directBatches], () =>
      isValidator(peerId),
    ),
    voteConnections,
    gossip,
    protocols: () => protocols,
    ask,
    onStatus,
    onDenials,
    scoreOf: (peer) => gossipScoreOf(node.services.pubsub, peer),
    onGone: (peer) => {
      admission.forget(peer)
      sets.noteGone(peer)
    },
    expireDelegations: () => sets.expireDelegations(wallClock()),
    access,
    hasPex,
    bootstrap: [...persistentPeers, ...bootstrap],
    bootstrapLog: new BootstrapLog({ self: peerId, log: handler.log, now }),
    settings,
    handler,
  })
  return { ...streams, node, listening, gossip, outgoing, requests, protocols, peers }
}

/** Overrides gossipsub's choice of a message's recipients. */
function selectRecipients(
  pubsub: object,
  chainId: string,
  { access, confirmation }: Parts,
  direct: DirectStreams,
): void {
  publishAlwaysTo(pubsub, (peer) => !direct.isOpen(peer as PeerId))
  if (confirmation === undefined) return
  const topics = batchChannels.map((channel) => topicOf(chainId, channel))
  withholdTopics(pubsub, topics, (peer) => access.withholdsFrom(peer as PeerId))
}

function createGater(
  { settings, counters, access, refusals, peerScores, time, activity }: Parts,
  { hasPex, openConnections }: { readonly hasPex: boolean; readonly openConnections: () => Connection[] },
  peers: () => Peers,
): ConnectionGater {
  return createConnectionGater({
    peerScores,
    // A peer with an account gets a connection as a trusted one does.
    access: { allows: (peer) => access.allows(peer), isTrusted: (peer) => access.isKnown(peer) },
    onDialled: (peer, address) => peers().onDialled(peer, address),
    onRefused: (peer, host) => {
      counters.add('connections_not_allowed')
      refusals.note(peer, host, wallClock(), access.isDenied(peer))
    },
    // A node without peer exchange has nothing to offer a visitor, which connects only to fetch peer addresses.
    maxConnections: settings.maxPeers + (hasPex ? visitorsMax : 0),
    connections: openConnections,
    onConnection: (peer, connection) => {
      activity.watch(peer, connection)
      meter(connection, { peer, budget: time, onPaused: () => counters.add('peers_throttled') })
    },
    now,
    after,
  })
}

/** Creates the direct streams to validators, and the connections that keep votes apart from batches. */
function createDirect(
  { genesis, sets, handler }: NetworkOptions,
  { peerId: self, access, admission, activity, peerScores, counters, settings, verifier }: Parts,
  shared: Omit<VoteConnectionsOptions, 'self' | 'onOpen'>,
  roundTripMs: (peer: PeerId) => number | undefined,
): Pick<Running, 'direct' | 'directBatches' | 'directReferences' | 'references' | 'voteConnections'> {
  const voteConnections = new VoteConnections({
    ...shared,
    self,
    onOpen: (peer, connection) => activity.probe(peer, transportOf(connection), pingerOf(connection)),
  })
  const onRecord = (bytes: Uint8Array, from: PeerId) => admission.admit({ channel: 'direct', bytes, from })
  const streams = { ...shared, onRecord, peerScores }
  const withholds = (peer: PeerId, bytes: Uint8Array) =>
    frameKindOf(bytes) === 'batch' && access.withholdsFrom(peer)
  const preferred = (peer: PeerId) => voteConnections.of(peer)
  const directReferences = new DirectStreams({
    ...streams,
    name: 'references',
    accepts: shared.isValidator,
    preferred,
    onRecord: (bytes, from) => references?.receive(bytes, from),
  })
  const references: References | undefined =
    genesis.deltaMs === undefined
      ? new References({
          ...{ self, sets, admission, peerScores, counters, after },
          thresholdBytes: settings.referenceThresholdBytes,
          context: verifier.context,
          heightWindow: () => handler.heightWindow(),
          links: {
            peers: () => directReferences.peers,
            send: (peer, record) => directReferences.sendTo(peer, record),
            roundTripMs,
          },
        })
      : undefined
  return {
    direct: new DirectStreams({ ...streams, name: 'direct', preferred, withholds }),
    directBatches: new DirectStreams({
      ...streams,
      name: 'direct-batches',
      accepts: shared.isValidator,
      withholds,
    }),
    directReferences,
    references,
    voteConnections,
  }
}

/** Registers handlers for all request kinds. */
export async function serveRequests(
  { handler }: NetworkOptions,
  { rules, time, access }: Parts,
  { requests, peers }: Running,
): Promise<void> {
  const answers: Answers = {
    ...withholdingAnswers(handler.answers, access),
    status: (status, from) => {
      // A peer on another chain gets this node's status too, so that the peer can see the reason for the disconnect.
      peers.takeStatus(from, status)
      return handler.status()
    },
  }
  const answer = createResponder({
    ...rules,
    answers,
    pay: (from, timeMs) => time.pay(from, timeMs),
    onPushed: (frames, from) => handler.onPushed(frames, from),
    onFailed: (error) => handler.log.error({ error: messageOf(error) }, 'cannot respond to a peer'),
  })
  for (const protocol of protocolsOf(rules.kinds))
    await requests.serve(protocol, (bytes, from) => answer(protocol.name, bytes, from))
}
