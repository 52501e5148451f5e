// The gossip topics (protocol §4). Each topic is one row of the table below, from which subscriptions, queues, size
// limits and the routing of frames are derived.
import {
  commitmentEntryBytes,
  decodingLimits,
  type Frame,
  maxGossipFrameBytes,
  maxValidators,
} from '../../../core/codec/index.ts'
import type { Genesis } from '../../../core/types/index.ts'

export type FrameKind = Frame['kind']
/** Blocks travel only inside proposals and replies. */
export type GossipKind = Exclude<FrameKind, 'block'>

interface Topic {
  /** Kinds of frames on this topic. Validators send each kind on the first topic that carries it. */
  readonly carries: readonly GossipKind[]
  /** Maximum bytes queued for publishing. Excess frames are dropped and counted. */
  readonly queueMaxBytes: number
  /** Size of the largest valid frame. */
  readonly frameMaxBytes: (genesis: Genesis) => number
}

/** Size of a frame excluding its lists, rounded up. */
const overheadBytes = 128
const MiB = 1024 * 1024

/** The topics in priority order, which matters on a slow network: without votes and proposals nothing becomes final. */
const topics = {
  commitments: {
    carries: ['pool-commitment', 'vote', 'certificate', 'evidence'],
    queueMaxBytes: 8 * MiB,
    frameMaxBytes: (genesis) => {
      const commitment = overheadBytes + commitmentEntryBytes * decodingLimits(genesis).entriesMax
      const certificate = overheadBytes + 66 * maxValidators
      // Evidence contains two commitments.
      return Math.max(2 * commitment + overheadBytes, certificate)
    },
  },
  proposals: {
    carries: ['proposal'],
    queueMaxBytes: 16 * MiB,
    frameMaxBytes: () => maxGossipFrameBytes,
  },
  messages: {
    carries: ['batch'],
    queueMaxBytes: 32 * MiB,
    frameMaxBytes: (genesis) => decodingLimits(genesis).limits.maxBatchBytes + overheadBytes,
  },
  // Only followers subscribe. Validators publish here one copy of the frames that they exchanged among themselves over
  // direct streams.
  followers: {
    carries: ['batch', 'proposal', 'certificate'],
    queueMaxBytes: 16 * MiB,
    frameMaxBytes: () => maxGossipFrameBytes,
  },
} as const satisfies Record<string, Topic>

export type GossipChannel = keyof typeof topics
export const gossipChannels = Object.keys(topics) as readonly GossipChannel[]

/** The topics `heartbeats` and `covered` carry no frames (gossip/heartbeats.ts). */
export function topicOf(chainId: string, channel: GossipChannel | 'heartbeats' | 'covered'): string {
  return `diseq/${chainId}/${channel}`
}

/** A topic's row in the table. */
export function rulesOfTopic(channel: GossipChannel): Topic {
  return topics[channel]
}

/** The topics that carry clients' messages. */
export const batchChannels = gossipChannels.filter((channel) =>
  rulesOfTopic(channel).carries.includes('batch'),
)

type CarriedKind = (typeof topics)[Exclude<GossipChannel, 'followers'>]['carries'][number]
/** The topic for each kind of frame. A kind that no topic carries is a type error here. */
export const channelOf: Readonly<Record<GossipKind, GossipChannel>> = Object.fromEntries(
  gossipChannels.toReversed().flatMap((channel) => topics[channel].carries.map((kind) => [kind, channel])),
) as Record<CarriedKind, GossipChannel>

/** Creates one value per topic. */
export function perTopic<T>(make: (channel: GossipChannel) => T): Readonly<Record<GossipChannel, T>> {
  return Object.fromEntries(gossipChannels.map((channel) => [channel, make(channel)])) as Record<
    GossipChannel,
    T
  >
}
