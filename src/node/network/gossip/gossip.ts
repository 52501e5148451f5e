// Publishes and receives frames over gossipsub, best effort (protocol §4).
// admission.ts validates frames before gossipsub forwards them. Outgoing frames wait in a bounded queue with
// backpressure, because gossipsub itself accepts everything and buffers without limit.
import { type GossipSub, TopicValidatorResult } from '@libp2p/gossipsub'
import type { Connection } from '@libp2p/interface'
import type { PeerId } from '../../../core/types/index.ts'
import type { Counters } from '../counters.ts'
import type { Admission, Verdict } from '../frames/admission.ts'
import { bundleBytesMax, bundleFramesMax, encodeBundle } from '../frames/bundles.ts'
import { type GossipChannel, gossipChannels, perTopic, rulesOfTopic, topicOf } from '../frames/topics.ts'
import type { PublishesWithOptions } from '../patches/mesh-publishing.ts'

export interface GossipOptions {
  readonly chainId: string
  readonly pubsub: GossipSub
  readonly admission: Admission
  readonly counters: Counters
  readonly connections: () => readonly Connection[]
  readonly isValidator: (peer: PeerId) => boolean
  /** Whether this node reaches every online validator directly, so that their messages need no forwarding. */
  readonly isCovered: () => boolean
}

/** Delay before forwarding a large message that all peers probably received from its author. Meanwhile peers announce
 *  that they have it (IDONTWANT, gossipsub 1.2) and are skipped. Without the delay, nodes that share CPU cores forward
 *  before hearing from each other. In a network of four nodes, such duplicates were two thirds of the bytes sent. */
const forwardDelayMs = 150
/** Minimum message size for which gossipsub sends IDONTWANT. */
const largeMessageBytes = 512

/** Publishing pauses while the median backlog (`#backlogBytes`) exceeds this. */
const unreadMaxBytes = 4 * 1024 * 1024
const backlogPollMs = 10
/** Bytes published between backlog checks. */
const backlogCheckBytes = 256 * 1024
const meshProtocol = '/meshsub/'

const results: Record<Verdict, TopicValidatorResult> = {
  accept: TopicValidatorResult.Accept,
  ignore: TopicValidatorResult.Ignore,
  reject: TopicValidatorResult.Reject,
}

export class Gossip {
  readonly #options: GossipOptions
  readonly #queues = perTopic(() => ({ frames: [] as Uint8Array[], sizeBytes: 0 }))
  readonly #unflooded = new WeakSet<Uint8Array>()
  #isPumping = false
  #isStopped = false
  #isFollower = false
  #pumpTimer: NodeJS.Timeout | undefined
  #pumpDueMs = Number.POSITIVE_INFINITY

  constructor(options: GossipOptions) {
    this.#options = options
  }

  /** Subscribes to the topics. libp2p must be running. */
  start(): void {
    const { pubsub, chainId, admission } = this.#options
    for (const channel of gossipChannels) {
      const topic = topicOf(chainId, channel)
      pubsub.topicValidators.set(topic, (from, message) => {
        const peer = from.toString() as PeerId
        const result = results[admission.admitMessage({ channel, bytes: message.data, from: peer })]
        const mayWait = result === TopicValidatorResult.Accept && message.data.length >= largeMessageBytes
        return mayWait && this.#options.isCovered() ? later(result) : result
      })
      if (channel !== 'followers') pubsub.subscribe(topic)
    }
  }

  /** Subscribes to or unsubscribes from the followers' topic. Idempotent. */
  follow(isFollower: boolean): void {
    const { pubsub, chainId } = this.#options
    if (this.#isStopped || isFollower === this.#isFollower) return
    this.#isFollower = isFollower
    const topic = topicOf(chainId, 'followers')
    if (isFollower) pubsub.subscribe(topic)
    else pubsub.unsubscribe(topic)
  }

  /** Whether all these peers subscribe to the followers' topic. */
  areFollowing(peers: readonly PeerId[]): boolean {
    const { pubsub, chainId } = this.#options
    const listening = new Set(pubsub.getSubscribers(topicOf(chainId, 'followers')).map(String))
    return peers.every((peer) => listening.has(peer))
  }

  /** Publishes the queued frames, without waiting for slow peers: a node's last batch is among them (protocol O6). */
  async stop(): Promise<void> {
    this.#isStopped = true
    clearTimeout(this.#pumpTimer)
    for (let next = this.#next(); next !== undefined; next = this.#next())
      await this.#publish(next.channel, next.bytes)
  }

  /** Bytes queued for publishing. */
  get queuedBytes(): number {
    return gossipChannels.reduce((sum, channel) => sum + this.#queues[channel].sizeBytes, 0)
  }

  /** Queues a frame, or drops it if the queue is full. Never throws.
   *  @param withinMs how long the frame may wait to share a message with other frames. */
  publish(channel: GossipChannel, bytes: Uint8Array, withinMs = 0): void {
    const queue = this.#queues[channel]
    if (queue.sizeBytes + bytes.length > rulesOfTopic(channel).queueMaxBytes) {
      this.#options.counters.add('dropped_gossip_queue_full')
      return
    }
    queue.frames.push(bytes)
    queue.sizeBytes += bytes.length
    if (queue.sizeBytes >= bundleBytesMax || withinMs === 0) void this.#pump()
    else this.#pumpWithin(withinMs)
  }

  /** Like `publish`, but among the validators with a direct stream only those in the mesh get the frame, to relay it
   *  (mesh-publishing.ts). */
  publishSparingly(channel: GossipChannel, bytes: Uint8Array, withinMs: number): void {
    this.#unflooded.add(bytes)
    this.publish(channel, bytes, withinMs)
  }

  #pumpWithin(withinMs: number): void {
    const dueMs = performance.now() + withinMs
    if (this.#isStopped || dueMs >= this.#pumpDueMs) return
    clearTimeout(this.#pumpTimer)
    this.#pumpDueMs = dueMs
    this.#pumpTimer = setTimeout(() => void this.#pump(), withinMs)
  }

  async #pump(): Promise<void> {
    clearTimeout(this.#pumpTimer)
    this.#pumpDueMs = Number.POSITIVE_INFINITY
    if (this.#isPumping) return
    this.#isPumping = true
    let unchecked = 0
    for (let next = this.#next(); next !== undefined && !this.#isStopped; next = this.#next()) {
      await this.#publish(next.channel, next.bytes)
      unchecked += next.bytes.length
      if (unchecked < backlogCheckBytes) continue
      unchecked = 0
      while (this.#backlogBytes() > unreadMaxBytes && !this.#isStopped) await pause(backlogPollMs)
    }
    this.#isPumping = false
  }

  #next(): { channel: GossipChannel; bytes: Uint8Array } | undefined {
    for (const channel of gossipChannels) {
      const queue = this.#queues[channel]
      const frames = this.#takeBundle(queue.frames)
      if (frames.length === 0) continue
      for (const { length } of frames) queue.sizeBytes -= length
      return { channel, bytes: encodeBundle(frames) }
    }
    return undefined
  }

  /** Takes the oldest frames that fit in one message. A frame larger than `bundleBytesMax` is sent alone. */
  #takeBundle(queue: Uint8Array[]): Uint8Array[] {
    let sizeBytes = 1
    let count = 0
    for (const { length } of queue) {
      sizeBytes += 4 + length
      if (count > 0 && (sizeBytes > bundleBytesMax || count === bundleFramesMax)) break
      count += 1
    }
    return queue.splice(0, count)
  }

  async #publish(channel: GossipChannel, bytes: Uint8Array): Promise<void> {
    const { pubsub, chainId, counters } = this.#options
    const floodPublish = !this.#unflooded.has(bytes)
    try {
      const { recipients } = await (pubsub as PublishesWithOptions).publish(
        topicOf(chainId, channel),
        bytes,
        { floodPublish },
      )
      counters.add('gossip_out')
      counters.add('gossip_bytes_out', bytes.length * recipients.length)
    } catch {
      // gossipsub is stopping or not started. Gossip is best effort; peers request the frames that they miss.
      counters.add('dropped_gossip_publish')
    }
  }

  /** Median send backlog of the connected validators, or of the other peers if no validator is connected. Using the
   *  median means that a few slow validators delay no one; those validators are eventually disconnected. While a
   *  validator is connected, untrusted peers that stop reading have no effect. */
  #backlogBytes(): number {
    const { isValidator } = this.#options
    const all = this.#options.connections()
    const validators = all.filter(({ remotePeer }) => isValidator(remotePeer.toString() as PeerId))
    const unread: number[] = []
    for (const { streams } of validators.length > 0 ? validators : all) {
      for (const { protocol, direction, writeBufferLength } of streams) {
        if (direction === 'outbound' && protocol.startsWith(meshProtocol)) unread.push(writeBufferLength)
      }
    }
    unread.sort((a, b) => a - b)
    return unread[Math.floor((unread.length - 1) / 2)] ?? 0
  }
}

/** Whether gossip works in both directions with this peer. */
export function hasGossip(pubsub: GossipSub, connections: readonly Connection[]): boolean {
  const [first] = connections
  if (first === undefined) return false
  const isKnown = pubsub.getPeers().some((peer) => peer.equals(first.remotePeer))
  const streams = connections.flatMap((connection) => connection.streams)
  const isSending = streams.some(
    ({ protocol, direction, status }) =>
      direction === 'outbound' && status === 'open' && protocol.startsWith(meshProtocol),
  )
  return isKnown && isSending
}

/** Resolves with `result` after the forwarding delay. Shutdown does not wait for the delay. Messages not yet forwarded
 *  are lost, which gossip tolerates. */
function later(result: TopicValidatorResult): Promise<TopicValidatorResult> {
  return new Promise((resolve) => {
    setTimeout(() => resolve(result), forwardDelayMs).unref()
  })
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms).unref()
  })
}
