// Validator heartbeats (protocol §4). Each validator's node gossips its final height, signed with its node key. An idle
// chain produces no blocks, so without heartbeats a node behind relays could not tell an idle chain from a broken path.
// A node that is connected to every validator subscribes to the empty topic `covered`, and then gets no relayed copies.
import { type GossipSub, TopicValidatorResult } from '@libp2p/gossipsub'
import {
  decodeHeartbeat,
  encodeHeartbeat,
  encodeHeartbeatBody,
  type HeartbeatBody,
  peerIdOf,
} from '../../../core/codec/index.ts'
import { signingInput, verifySignature } from '../../../core/crypto/native/index.ts'
import type { Genesis, PeerId, PublicKey, TimeMs, ValidatorIndex } from '../../../core/types/index.ts'
import type { Counters } from '../counters.ts'
import { topicOf } from '../frames/topics.ts'
import { relayExceptTo } from '../patches/skipped-peers.ts'
import type { Confirmation } from '../peers/confirmation.ts'
import type { PeerScores } from '../peers/peer-scores.ts'
import type { NetworkHandler, NetworkSets } from '../ports.ts'

export interface HeartbeatsOptions {
  readonly genesis: Pick<Genesis, 'hash' | 'chainId'>
  readonly sets: Pick<NetworkSets, 'members'>
  readonly signer: { readonly publicKey: PublicKey; sign(message: Uint8Array): Uint8Array }
  readonly peerScores: Pick<PeerScores, 'allowFrame' | 'penalize'>
  readonly counters: Pick<Counters, 'add'>
  readonly handler: Pick<NetworkHandler, 'heightWindow' | 'onHeartbeat'>
  readonly confirmation?: Pick<Confirmation, 'awaits' | 'noteHeight'> | undefined
  /** Wall-clock time. */
  readonly nowMs: () => TimeMs
}

/** Maximum age of a heartbeat; an older one may be a replay. The limit is well above the ten seconds of clock skew
 *  allowed without an alarm. */
const ageMaxMs = 60_000
/** Maximum heartbeats per validator and interval: two from each of five nodes, the validator's own and four
 *  standbys. */
const perValidatorMax = 10
/** An honest node's heartbeats within the age limit number at most 60, plus as many after its clock has stepped back. */
const timesMax = 128
/** A validator's node counts as offline after this many intervals without a heartbeat. */
const offlineAfterIntervals = 4

/** The interval between heartbeats. It grows with the network, so that all validators together send at most 10
 *  heartbeats/s. */
export function heartbeatIntervalMs(validatorCount: number): number {
  return Math.max(2_000, 100 * validatorCount)
}

export class Heartbeats {
  readonly #options: HeartbeatsOptions
  /** For each validator node, the timestamps of its accepted heartbeats that are not too old to be replayed, in order of
   *  arrival, and the local time at which the last one arrived. */
  readonly #newest = new Map<PeerId, { readonly times: readonly TimeMs[]; readonly arrivedAt: TimeMs }>()
  /** Local times at which each validator's recent heartbeats were accepted. */
  readonly #acceptedAt = new Map<ValidatorIndex, readonly TimeMs[]>()
  #timer: NodeJS.Timeout | undefined

  constructor(options: HeartbeatsOptions) {
    this.#options = options
  }

  /** Subscribes to the topic, and publishes while this is a validator's node. libp2p must be running.
   *  @param isCovered whether every validator's node is connected and responsive. */
  start(pubsub: GossipSub, isCovered: () => boolean): void {
    const { genesis, sets, counters } = this.#options
    const topic = topicOf(genesis.chainId, 'heartbeats')
    pubsub.topicValidators.set(topic, (from, { data }) => this.admit(data, from.toString() as PeerId))
    pubsub.subscribe(topic)
    const optOut = topicOf(genesis.chainId, 'covered')
    pubsub.topicValidators.set(optOut, () => TopicValidatorResult.Ignore)
    relayExceptTo(pubsub, { topic, optOut })
    const beat = () => {
      if (isCovered()) pubsub.subscribe(optOut)
      else pubsub.unsubscribe(optOut)
      this.#timer = setTimeout(beat, heartbeatIntervalMs(sets.members.size))
      for (const peer of this.#newest.keys()) if (!sets.members.has(peer)) this.#newest.delete(peer)
      const own = this.make()
      if (own !== undefined) pubsub.publish(topic, own).catch(() => counters.add('dropped_gossip_publish'))
    }
    beat()
  }

  stop(): void {
    clearTimeout(this.#timer)
  }

  /** Whether a validator's node has sent a heartbeat lately, on any path. */
  isOnline(peer: PeerId): boolean {
    const { sets, nowMs } = this.#options
    const arrivedAt = this.#newest.get(peer)?.arrivedAt ?? Number.NEGATIVE_INFINITY
    return Math.abs(nowMs() - arrivedAt) < offlineAfterIntervals * heartbeatIntervalMs(sets.members.size)
  }

  /** This node's heartbeat; undefined unless it is a validator's node. */
  make(): Uint8Array | undefined {
    const { sets, signer, handler, nowMs } = this.#options
    const nodeKey = signer.publicKey
    if (!sets.members.has(peerIdOf(nodeKey))) return undefined
    const body = { nodeKey, time: nowMs(), finalHeight: handler.heightWindow().final }
    return encodeHeartbeat({ ...body, signature: signer.sign(this.#inputOf(body)) })
  }

  /** Passes a new, valid heartbeat to the node, and decides whether gossip forwards it. */
  admit(bytes: Uint8Array, from: PeerId): TopicValidatorResult {
    const { sets, peerScores, counters, handler, confirmation, nowMs } = this.#options
    if (!peerScores.allowFrame(from, bytes.length, 'votes')) return TopicValidatorResult.Ignore
    const decoded = decodeHeartbeat(bytes)
    if (!decoded.ok) return this.#reject(from, decoded.reason)
    const { nodeKey, time, finalHeight, signature } = decoded.value
    const peer = peerIdOf(nodeKey)
    const isSigned = () =>
      verifySignature({ publicKey: nodeKey, message: this.#inputOf(decoded.value), signature })
    // Messages depend on this report, so it tolerates more clock skew than forwarding does (protocol C7).
    if (Math.abs(nowMs() - time) > ageMaxMs && confirmation?.awaits(peer) && isSigned())
      confirmation.noteHeight(peer, finalHeight, time)
    // The forwarder may know a newer validator set, or its clock may differ.
    const validator = sets.members.get(peer)
    if (validator === undefined || Math.abs(nowMs() - time) > ageMaxMs) return TopicValidatorResult.Ignore
    const intervalMs = heartbeatIntervalMs(sets.members.size)
    if (!this.#isNew(peer, time, intervalMs)) return TopicValidatorResult.Ignore
    // A Byzantine validator picks its own timestamps and can delegate to any number of nodes. Forwarding all their
    // heartbeats would exhaust the rate limit that peers apply to this node's votes.
    const recent = (this.#acceptedAt.get(validator) ?? []).filter((at) => Math.abs(nowMs() - at) < intervalMs)
    if (recent.length >= perValidatorMax) return TopicValidatorResult.Ignore
    if (!isSigned()) return this.#reject(from, 'invalid signature')
    const times = this.#newest.get(peer)?.times.filter((each) => Math.abs(nowMs() - each) <= ageMaxMs) ?? []
    this.#newest.set(peer, { times: [...times, time].slice(-timesMax), arrivedAt: nowMs() })
    this.#acceptedAt.set(validator, [...recent, nowMs()])
    counters.add('heartbeats_in')
    confirmation?.noteHeight(peer, finalHeight, time)
    // In a separate microtask, because gossipsub swallows exceptions.
    queueMicrotask(() => handler.onHeartbeat?.({ peer, validator, time, finalHeight }))
    return TopicValidatorResult.Accept
  }

  /** Timestamps must rise, but clocks may step back. So after two intervals of silence, or a step of the local clock, any
   *  timestamp that is not a replay starts a new series. */
  #isNew(peer: PeerId, time: TimeMs, intervalMs: number): boolean {
    const known = this.#newest.get(peer)
    if (known === undefined) return true
    if (known.times.includes(time)) return false
    const hasLapsed = Math.abs(this.#options.nowMs() - known.arrivedAt) >= 2 * intervalMs
    return hasLapsed || time >= (known.times.at(-1) ?? 0) + intervalMs / 2
  }

  #inputOf(body: HeartbeatBody): Uint8Array {
    const genesisHash = this.#options.genesis.hash
    return signingInput({ kind: 'heartbeat', genesisHash, bytes: encodeHeartbeatBody(body) })
  }

  #reject(from: PeerId, reason: string): TopicValidatorResult {
    this.#options.peerScores.penalize(from, `a heartbeat: ${reason}`)
    return TopicValidatorResult.Reject
  }
}
