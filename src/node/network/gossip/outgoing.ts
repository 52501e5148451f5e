// Routes outgoing frames: decides which go directly to validators and which by
// gossip, and how long gossip may buffer them. Best effort: frames that do not fit in the queues are dropped and
// counted.
import { commitmentDelayMs, encodeFrame, type Frame } from '../../../core/codec/index.ts'
import type { PeerId, PoolCommitment, Proposal, ValidatorIndex } from '../../../core/types/index.ts'
import type { Counters } from '../counters.ts'
import type { Admission } from '../frames/admission.ts'
import { channelOf } from '../frames/topics.ts'
import type { HeightWindow } from '../ports.ts'
import type { References } from '../references/references.ts'
import type { DirectStreams } from './direct.ts'
import type { Gossip } from './gossip.ts'

export interface OutgoingOptions {
  readonly gossip: Gossip
  readonly direct: DirectStreams
  readonly directBatches: DirectStreams
  readonly directReferences: DirectStreams
  /** Undefined in the synchronous model. */
  readonly references: References | undefined
  /** Whether direct streams reach a quorum. */
  readonly reachesQuorum: () => boolean
  readonly admission: Admission
  readonly counters: Counters
  /** Number of other validators that need this node's frames: all but those known to be offline. */
  readonly otherValidators: () => number
  /** Connected peers that are not validators. */
  readonly followers: () => readonly PeerId[]
  readonly validatorOf: (peer: PeerId) => ValidatorIndex | undefined
  readonly heightWindow: () => HeightWindow
  /** Batches above this size use `directBatches` instead of `direct`. */
  readonly directBatchBytesMax: number
  /** Whether the fault model is synchronous. In that model, every certificate must reach all validators within the
   *  delay bound. */
  readonly isSynchronous: boolean
}

/** Blocks cannot be sent as frames. */
export type SentFrame = Exclude<Frame, { readonly kind: 'block' }>

/** How long gossip buffers frames.
 *  - `uncovered`: direct streams do not reach every online validator, so some depend on forwarding.
 *  - `covered`: direct streams reach every online validator, so only followers depend on gossip.
 *  - `followers`: for the followers' topic. A follower needs a batch only once the batch's block is final, a few
 *  packets later. */
const gossipDelayMs = { uncovered: 4, covered: 40, followers: 10 } as const

/** With more non-validator peers than this, the node does not fall back to gossiping every frame. Without this limit,
 *  one untrusted peer that does not subscribe as a follower could make a validator gossip every vote to all its
 *  peers. */
const fullGossipPeersMax = 4

export class Outgoing {
  readonly #options: OutgoingOptions

  constructor(options: OutgoingOptions) {
    this.#options = options
  }

  /** Never throws. */
  send(frame: SentFrame, withinMs = 0): void {
    const { gossip, admission, counters, directBatches, directBatchBytesMax, isSynchronous } = this.#options
    const bytes = encodeFrame(frame)
    admission.remember(frame, bytes)
    counters.add(`frames_out_${frame.kind}`)
    const followers = this.#options.followers()
    const isLarge = frame.kind === 'batch' && bytes.length > directBatchBytesMax
    // A large batch goes either directly or by gossip, never both: the second copy would cost more than it saves.
    const isCovered = this.#isCovered && (!isLarge || this.#canSendLarge(bytes, followers))
    if (isLarge && isCovered) directBatches.send(bytes)
    const isReferred = frame.kind === 'proposal' && this.#sendByReference(frame.proposal, bytes)
    if (!isLarge && !isReferred && (isSynchronous || isUrgent(frame)))
      this.#sendDirectly(frame, bytes, withinMs)
    // Every validator has a direct copy or builds the certificate itself. Requesting a lost frame is faster than
    // waiting for gossip (protocol §4). Followers get batches, and each block once it is final.
    if (isCovered && !isSynchronous && !this.#needFullGossip(followers)) {
      if (frame.kind === 'batch' && followers.length > 0)
        gossip.publish('followers', bytes, gossipDelayMs.followers)
      return
    }
    const [channel, delayMs] = [channelOf[frame.kind], gossipDelayMs[isCovered ? 'covered' : 'uncovered']]
    // One validator behind relays must not make the leader send the full proposal to all the others.
    if (isReferred && this.#options.reachesQuorum()) gossip.publishSparingly(channel, bytes, delayMs)
    else gossip.publish(channel, bytes, delayMs)
  }

  /** Sends frames to followers in one message, unless they already get all frames by gossip. Never throws. */
  notifyFollowers(frames: readonly SentFrame[]): void {
    const { gossip, isSynchronous } = this.#options
    const followers = this.#options.followers()
    if (followers.length === 0 || isSynchronous || !this.#isCovered || this.#needFullGossip(followers)) return
    for (const [at, frame] of frames.entries()) {
      gossip.publish('followers', encodeFrame(frame), at === frames.length - 1 ? 0 : gossipDelayMs.followers)
    }
  }

  /** Whether to gossip every frame for a peer that does not subscribe as a follower. Without that gossip, such a peer
   *  must request blocks. */
  #needFullGossip(followers: readonly PeerId[]): boolean {
    return followers.length <= fullGossipPeersMax && !this.#options.gossip.areFollowing(followers)
  }

  /** Whether direct streams alone can deliver a large batch. */
  #canSendLarge({ length }: Uint8Array, followers: readonly PeerId[]): boolean {
    const { directBatches, otherValidators, isSynchronous } = this.#options
    if (isSynchronous || this.#needFullGossip(followers)) return false
    return directBatches.countWithRoom(length) >= otherValidators()
  }

  /** Sends a proposal by reference to the validators that take one, and in full to the others.
   *  @returns false, having sent nothing, if none takes one. */
  #sendByReference(proposal: Proposal, bytes: Uint8Array): boolean {
    const { references, direct, directReferences } = this.#options
    const records = references?.recordsOf(proposal)
    if (records === undefined || records.size === 0) return false
    for (const [peer, record] of records) directReferences.sendTo(peer, record)
    for (const peer of direct.peers) if (!records.has(peer)) direct.sendTo(peer, bytes)
    return true
  }

  #sendDirectly(frame: SentFrame, bytes: Uint8Array, withinMs: number): void {
    const { direct, validatorOf, references, isSynchronous } = this.#options
    const mayWait =
      frame.kind === 'pool-commitment' && !isSynchronous && !references?.isLarge(frame.commitment)
    const leader = mayWait ? this.#firstLeaderOf(frame.commitment) : undefined
    if (leader === undefined) direct.send(bytes, withinMs)
    else direct.send(bytes, commitmentDelayMs, (peer) => validatorOf(peer) === leader)
  }

  /** The leader of view 0 at the commitment's height. Known only for the height after the last final one. A
   *  distrusted leader does not count, because all validators need the commitments to start its short timer. */
  #firstLeaderOf({ height }: PoolCommitment): ValidatorIndex | undefined {
    const { final, leaderOf, isFirstLeaderDistrusted } = this.#options.heightWindow()
    return height === final + 1 && !isFirstLeaderDistrusted?.() ? leaderOf?.(0) : undefined
  }

  /** Whether direct streams reach all online validators. */
  get #isCovered(): boolean {
    return this.#options.direct.openCount >= this.#options.otherValidators()
  }
}

/** Whether validators are waiting for the frame. They do not wait for view 0's notarization or finalization: every
 *  validator receives the votes, builds both certificates itself, and gossips them to other nodes. */
export function isUrgent(frame: Frame): boolean {
  return (
    frame.kind !== 'certificate' || frame.certificate.view > 0 || frame.certificate.kind === 'nullification'
  )
}
