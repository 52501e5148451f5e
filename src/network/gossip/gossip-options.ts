// Options of gossipsub for this protocol (measured): unsigned envelopes around frames that have their own signatures,
// ids by content, and peer scores that count only invalid frames.
import type { GossipsubOpts } from '@libp2p/gossipsub'
import { gossipChannels, topicOf } from '../frames/topics.ts'
import { pointsMax } from '../peers/peer-scores.ts'

export interface GossipScores {
  readonly chainId: string
  readonly sha256: (bytes: Uint8Array) => Uint8Array
  /** Points of a peer for its conduct outside gossip (peer-scores.ts). */
  readonly pointsOf: (peer: string) => number
  /** Whether a peer is beyond its share of this node's time (time-budget.ts). */
  readonly isThrottled?: (peer: string) => boolean
}

/** Largest envelope that gossipsub can send. A larger one silently fails at the sender, and a receiver with a lower
 *  limit loses all later gossip of the sender (measured). If that still happens, peers.ts renews the connection. */
const envelopeMaxBytes = 4 * 1024 * 1024
/** A peer with more unread bytes is disconnected from gossip and dialled again. */
const unsentMaxBytes = 32 * 1024 * 1024
/** Time for which ids are remembered to drop duplicates. About 200 bytes each; the rates of all peers bound their
 *  number. */
const seenMs = 60_000
/** Multiplied by the square of the number of invalid frames. The tenth disconnects the peer, as in peer-scores.ts. */
const invalidWeight = -10
const utf8 = new TextEncoder()

/** Below this score a peer's gossip is not even read. network.ts also closes the connection. */
export const graylistScore = invalidWeight * pointsMax ** 2
/** Just below the threshold for publishing: a throttled peer is still heard, but gets no gossip, which costs time too. */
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
    allowedTopics: [...topics, topicOf(chainId, 'heartbeats')],
    emitSelf: false,
    doPX: false,
    fallbackToFloodsub: false,
    // The first hop reaches every peer, so that votes do not wait for a forwarder.
    floodPublish: true,
    batchPublish: true,
    allowPublishToZeroTopicPeers: true,
    ignoreDuplicatePublishError: true,
    // Up to a dozen peers all are in one another's mesh.
    D: 6,
    Dlo: 4,
    Dhi: 12,
    seenTTL: seenMs,
    // Keeps requests for missed messages below an envelope. Older losses are repaired by requests.
    mcacheLength: 3,
    mcacheGossip: 2,
    maxInboundDataLength: envelopeMaxBytes,
    maxOutboundBufferSize: unsentMaxBytes,
    // One in each direction, and more only while one is renewed.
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
      // A delayed process also breaks its promises, so only repeated cases count.
      behaviourPenaltyWeight: -1,
      behaviourPenaltyThreshold: 20,
      behaviourPenaltyDecay: 0.9,
      decayInterval: 1_000,
      decayToZero: 0.01,
      // peer-scores.ts remembers a peer's conduct. Here a validator starts over after its ban.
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

/** The default scores reward long presence, which hides later faults, and punish idle meshes, which honest ones are
 *  (measured). Only the square of invalid frames remains. */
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
