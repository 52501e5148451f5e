// gossipsub configuration, tuned by measurement: unsigned envelopes (the payloads, called frames, carry their own
// signatures), content-based message ids, and peer scoring that counts only invalid frames.
import type { GossipsubOpts } from '@libp2p/gossipsub'
import { gossipChannels, topicOf } from '../frames/topics.ts'
import { pointsMax } from '../peers/peer-scores.ts'

export interface GossipScores {
  readonly chainId: string
  readonly sha256: (bytes: Uint8Array) => Uint8Array
  /** A peer's penalty points from outside gossip (peer-scores.ts). */
  readonly pointsOf: (peer: string) => number
  /** Whether a peer has exceeded its share of this node's CPU time (time-budget.ts). */
  readonly isThrottled?: (peer: string) => boolean
}

/** Largest envelope that gossipsub can send. A larger one fails silently at the sender. If a receiver's limit is lower
 *  than this, an envelope above that limit makes the receiver lose all further gossip from the sender (measured). If
 *  that happens anyway, peers.ts reconnects. */
const envelopeMaxBytes = 4 * 1024 * 1024
/** A peer with a larger backlog is dropped from gossip and redialled. */
const unsentMaxBytes = 32 * 1024 * 1024
/** How long message ids are kept for deduplication. Each takes about 200 bytes, and the per-peer rate limits bound the
 *  number of ids. */
const seenMs = 60_000
/** Score weight, multiplied by the square of the number of invalid frames. The tenth invalid frame disconnects the
 *  peer, as in peer-scores.ts. */
const invalidWeight = -10
/** The library's limits, except that it allows 5,000 lists of each kind: one envelope then decodes to a million ids and
 *  150 MB. A node sends at most one list of each kind for each of its six topics. strict-envelopes.ts closes the ways
 *  around these limits. */
const decodeRpcLimits = {
  maxSubscriptions: 5_000,
  maxMessages: 5_000,
  maxIhaveMessageIDs: 5_000,
  maxIwantMessageIDs: 5_000,
  maxIdontwantMessageIDs: 512,
  maxPeerInfos: 16,
  maxControlMessages: 16,
}
const utf8 = new TextEncoder()

/** Gossip from a peer below this score is ignored. network.ts also closes the connection. */
export const graylistScore = invalidWeight * pointsMax ** 2
/** Score of a peer that is over its CPU share, just below the publish threshold. This node still reads the peer's
 *  gossip but sends it none, since sending costs CPU time too. */
const throttledScore = graylistScore / 2 - 1

export function gossipOptions({
  chainId,
  sha256,
  pointsOf,
  isThrottled,
}: GossipScores): Partial<GossipsubOpts> {
  const topics = gossipChannels.map((channel) => topicOf(chainId, channel))
  return {
    globalSignaturePolicy: 'StrictNoSign',
    msgIdFn: ({ topic, data }) => sha256(Buffer.concat([utf8.encode(`${topic}\n`), data])),
    msgIdToStrFn: (id) => Buffer.from(id.buffer, id.byteOffset, id.byteLength).toString('latin1'),
    allowedTopics: [...topics, topicOf(chainId, 'heartbeats'), topicOf(chainId, 'covered')],
    emitSelf: false,
    doPX: false,
    fallbackToFloodsub: false,
    // The first hop reaches every peer, so that votes do not wait for a forwarder.
    floodPublish: true,
    batchPublish: true,
    allowPublishToZeroTopicPeers: true,
    ignoreDuplicatePublishError: true,
    // Networks of up to a dozen peers form a full mesh.
    D: 6,
    Dlo: 4,
    Dhi: 12,
    seenTTL: seenMs,
    // Keeps the response to a request for missed messages within one envelope. The node fetches older missed frames
    // with its own request protocols.
    mcacheLength: 3,
    mcacheGossip: 2,
    maxInboundDataLength: envelopeMaxBytes,
    decodeRpcLimits,
    maxOutboundBufferSize: unsentMaxBytes,
    // One per direction, plus another while it is being reopened.
    maxInboundStreams: 2,
    maxOutboundStreams: 2,
    maxTopicBytesPerPeer: 16 * 1024,
    scoreParams: {
      topics: Object.fromEntries(topics.map((topic) => [topic, topicScore])),
      topicScoreCap: 1,
      appSpecificScore: (peer) =>
        Math.min(invalidWeight * pointsOf(peer) ** 2, isThrottled?.(peer) ? throttledScore : 0),
      appSpecificWeight: 1,
      // Whole networks may share one address (containers, one machine).
      IPColocationFactorWeight: 0,
      // An honest peer whose process stalls also fails to deliver messages that it announced (IHAVE), so only repeated
      // offenses count.
      behaviourPenaltyWeight: -1,
      behaviourPenaltyThreshold: 20,
      behaviourPenaltyDecay: 0.9,
      decayInterval: 1_000,
      decayToZero: 0.01,
      // peer-scores.ts keeps the long-term record. Here a validator starts afresh after its ban.
      retainScore: 5_000,
    },
    scoreThresholds: {
      gossipThreshold: graylistScore / 4,
      publishThreshold: graylistScore / 2,
      graylistThreshold: graylistScore,
      acceptPXThreshold: Number.MAX_SAFE_INTEGER,
      opportunisticGraftThreshold: 0,
    },
  }
}

/** gossipsub's default scoring does not fit (measured). It rewards time in the mesh, which masks a peer's later faults.
 *  It also penalizes idle meshes, which are normal here. Only the squared count of invalid frames is kept. */
const topicScore = {
  topicWeight: 1,
  timeInMeshWeight: 0,
  timeInMeshQuantum: 1_000,
  timeInMeshCap: 1,
  firstMessageDeliveriesWeight: 0,
  firstMessageDeliveriesDecay: 0.5,
  firstMessageDeliveriesCap: 1,
  meshMessageDeliveriesWeight: 0,
  meshMessageDeliveriesDecay: 0.5,
  meshMessageDeliveriesCap: 1,
  meshMessageDeliveriesThreshold: 1,
  meshMessageDeliveriesWindow: 0,
  meshMessageDeliveriesActivation: 1_000,
  meshFailurePenaltyWeight: 0,
  meshFailurePenaltyDecay: 0.5,
  invalidMessageDeliveriesWeight: invalidWeight,
  // Halves in about a minute, as in peer-scores.ts.
  invalidMessageDeliveriesDecay: 0.988,
}
