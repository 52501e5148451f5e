// Admission control: the one path by which peers' frames reach the node (protocol
// §4). Frames arrive by gossip, on a direct stream, with a request or in a reply. `#check` is that path, with the
// cheapest checks first.
import { decodeFrame, type Frame, frameKindOf, hashFrame, protocolNumber } from '../../../core/codec/index.ts'
import type { Genesis, PeerId } from '../../../core/types/index.ts'
import { BoundedSet } from '../../../util/bounded-set.ts'
import type { Counters } from '../counters.ts'
import type { NetworkHandler } from '../ports.ts'
import { type Arrival, type Channel, detached, frameBytesMax, isMetered, mayCarry } from './arrival.ts'
import { BatchLimits, type BatchLimitsOptions } from './batch-limits.ts'
import { decodeBundle } from './bundles.ts'
import { outsideOf, Relevance } from './relevance.ts'
import type { FrameKind, GossipChannel } from './topics.ts'
import type { FrameVerifier, InvalidReason, VerifiedFrame, VerifierCrypto } from './verify.ts'

export type { Channel }

/** As in gossipsub. accept: use and forward the frame. ignore: drop it. reject: drop it and penalize the sender. */
export type Verdict = 'accept' | 'ignore' | 'reject'

/** Why a frame does not reach the node.
 *  - duplicate: it was accepted before.
 *  - ignore: this node does not need it. If it is part of a bundle (several frames in one gossip message), it has been
 *  verified.
 *  - unverified: dropped without a penalty before its signatures were verified, so its bundle must not be forwarded.
 *  - reject: it is invalid, and the sender was penalized. */
type Dropped = 'duplicate' | 'ignore' | 'unverified' | 'reject'

interface AdmissionOptions extends BatchLimitsOptions {
  readonly genesis: Genesis
  readonly verifier: FrameVerifier
  readonly counters: Counters
  readonly crypto: Pick<VerifierCrypto, 'sha256Hex'>
  readonly handler: Pick<NetworkHandler, 'onFrame' | 'onLateFrame' | 'onAhead' | 'heightWindow' | 'log'>
  /** Whether the data that a peer has just sent has blocked the main thread for too long (time-budget.ts). */
  readonly isOverrunning?: (peer: PeerId) => boolean
  /** Called with each new verified frame, except for retransmissions. */
  readonly onAccepted?: (frame: Frame, from: PeerId) => void
}

/** Size of the cache of accepted frames, at 100 bytes each. */
const seenFrames = 20_000

export class Admission {
  readonly #options: AdmissionOptions
  readonly #maxBytes: Record<Arrival['channel'], number>
  readonly #seen = new BoundedSet(seenFrames)
  readonly #batchLimits: BatchLimits
  readonly #relevance: Relevance
  #observer: ((frame: Frame) => void) | undefined

  constructor(options: AdmissionOptions) {
    this.#options = options
    this.#maxBytes = frameBytesMax(options.genesis)
    this.#batchLimits = new BatchLimits(options, (deferred) => this.#deliver(deferred))
    this.#relevance = new Relevance(options)
  }

  /** Sets the function that is called with each accepted frame, retransmissions included, and with this node's own. */
  observe(observer: (frame: Frame) => void): void {
    this.#observer = observer
  }

  /** Admits a gossip message, which is a frame or a bundle of frames. The message is forwarded as a whole, and the next
   *  peer would penalize this node for any invalid frame in it. So every frame is verified, and the worst outcome
   *  decides the verdict. */
  admitMessage({
    channel,
    bytes,
    from,
  }: {
    channel: GossipChannel
    bytes: Uint8Array
    from: PeerId
  }): Verdict {
    for (const due of this.#relevance.takeDue()) this.#deliver(due)
    const frames = decodeBundle(bytes)
    if (frames === undefined) return verdictOf([this.#reject(from, 'malformed', 'a broken bundle')])
    const mustVerify = frames.length > 1
    return verdictOf(frames.map((frame) => this.#deliver({ channel, bytes: frame, from, mustVerify })))
  }

  rejectEnvelope(from: PeerId): void {
    this.#reject(from, 'malformed', 'a broken gossip envelope')
  }

  /** Admits a single frame. A new valid one goes to `handler.onFrame`. */
  admit(frame: { channel: Channel; bytes: Uint8Array; from: PeerId; isPaid?: boolean }): Verdict {
    for (const due of this.#relevance.takeDue()) this.#deliver(due)
    return verdictOf([this.#deliver(frame)])
  }

  /** Admits the frames of a request or reply, and returns those that pass. A pushed batch that exceeds the rate budget
   *  (batch-budget.ts) may be queued instead, and then goes to `handler.onFrame` later. */
  verifyEach({
    frames,
    kinds,
    from,
    isAskedFor,
  }: {
    readonly frames: readonly Uint8Array[]
    readonly kinds: readonly FrameKind[]
    readonly from: PeerId
    /** True for a reply to this node. */
    readonly isAskedFor: boolean
  }): VerifiedFrame[] {
    const channel = isAskedFor ? 'reply' : 'push'
    return frames
      .map((bytes) => this.#check({ channel, bytes, from, kinds }))
      .filter((outcome) => typeof outcome !== 'string')
  }

  /** Records this node's own frame, so that copies from others are skipped. */
  remember(frame: Frame, bytes: Uint8Array): void {
    const { crypto, verifier } = this.#options
    const { hash } = hashFrame(bytes, crypto.sha256Hex, frame.kind === 'batch' ? frame.batch.id : undefined)
    this.#seen.add(hash)
    if (frame.kind === 'batch') this.#batchLimits.noteOwn(frame.batch, { bytes, hash })
    if (frame.kind === 'pool-commitment') verifier.trust(frame.commitment)
    this.#observer?.(frame)
  }

  /** Call when a peer has disconnected. */
  forget(peer: PeerId): void {
    this.#batchLimits.forget(peer)
  }

  /** Passes a frame to the node if `#check` accepts it. */
  #deliver(arrival: Arrival): Dropped | 'accept' {
    const outcome = this.#check(arrival)
    if (typeof outcome === 'string') return outcome
    // In a microtask, because the calling library swallows exceptions and would hide a bug in the node.
    queueMicrotask(() => this.#options.handler.onFrame(outcome, arrival.from))
    return 'accept'
  }

  #check(arrival: Arrival): VerifiedFrame | Dropped {
    const { peerScores, counters, crypto, verifier, handler, isOverrunning, sets } = this.#options
    const { bytes, from, channel } = arrival
    const kind = frameKindOf(bytes)

    // 1. Size, ban, rate limits and channel. The channel is checked before deduplication because duplicates are still
    // forwarded: a duplicate sent on the wrong topic would otherwise spread to nodes that have not seen it.
    if (arrival.isPaid !== true) counters.add('bytes_in', bytes.length)
    if (bytes.length > this.#maxBytes[channel])
      return this.#reject(from, 'too-large', `${bytes.length} bytes`)
    if (peerScores.isBanned(from)) return this.#drop('banned')
    if (isOverrunning?.(from) === true) return this.#drop('rate')
    const rateClass = kind === 'batch' ? 'batches' : 'votes'
    if (isMetered(arrival) && !peerScores.allowFrame(from, bytes.length, rateClass)) return this.#drop('rate')
    if (kind !== undefined && !mayCarry(arrival, kind)) return this.#reject(from, 'wrong-channel', kind)

    // 2. Deduplication, at the cost of one hash. A retransmission is exempt, because the node may have seen the frame
    // and discarded it. Every frame in a reply counts as a retransmission. So does a frame pushed with a request, if
    // the frame is a batch or comes from a validator.
    const { hash, batchId } = hashFrame(bytes, crypto.sha256Hex)
    const isRetransmission =
      channel === 'reply' || (channel === 'push' && (kind === 'batch' || sets.members.has(from)))
    if (!isRetransmission && this.#seen.has(hash)) {
      counters.add('frames_in_again')
      return 'duplicate'
    }

    // 3. Denial-of-service protection before decoding: charge a batch against the rate limits, and verify the first
    // signature of a large frame from a validator.
    const exceeded = kind === 'batch' ? this.#batchLimits.check(arrival, hash) : undefined
    if (exceeded !== undefined) return this.#drop(exceeded)
    const unsigned = verifier.faultOfClaim(bytes)
    if (unsigned !== undefined) return this.#rejectUnlessUnknownSet(from, unsigned)

    // 4. Decoding.
    const own = detached(bytes)
    const decoded = decodeFrame(own, verifier.context, batchId)
    if (!decoded.ok) return this.#reject(from, 'malformed', decoded.reason)
    const frame = decoded.value

    // 5. Relevance: the frame's height and view, and how many versions of the same frame were accepted before. An
    // irrelevant frame is verified only if it is part of a bundle or would prove that this node is behind.
    const window = handler.heightWindow()
    const irrelevance = isRetransmission
      ? outsideOf(window, frame)
      : this.#relevance.check(frame, { ...arrival, bytes: own }, window)
    this.#reportIfLate(frame, from, irrelevance)
    const provesLag = irrelevance === 'ahead' && !isRetransmission && this.#relevance.isAheadReportDue(frame)
    if (irrelevance !== undefined && !provesLag && arrival.mustVerify !== true)
      return this.#ignore(irrelevance)

    // 6. Signatures.
    const verified = verifier.verifyFrame(frame)
    if (!verified.ok) return this.#rejectUnlessUnknownSet(from, verified)
    if (provesLag) this.#relevance.reportAhead(frame, from)
    if (irrelevance !== undefined) return this.#ignore(irrelevance)
    if (frame.kind === 'batch' && !this.#batchLimits.charge(arrival, frame.batch, hash))
      return this.#drop('namespace')

    // 7. Accepted. A retransmission is not marked as seen: the requester may discard it, and a later copy must still pass.
    counters.add(`frames_in_${frame.kind}`)
    if (!isRetransmission) {
      this.#relevance.noteAccepted(frame, window)
      this.#options.onAccepted?.(frame, from)
      this.#seen.add(hash)
      if (frame.kind === 'batch') this.#batchLimits.noteAccepted(frame.batch, from)
      counters.add(`first_by_${channel}`)
    }
    this.#observer?.(frame)
    const conflicting = frame.kind === 'vote' ? this.#relevance.takeConflicting(frame.vote) : undefined
    if (conflicting !== undefined) this.#deliver(conflicting)
    return verified.value
  }

  #reportIfLate(frame: Frame, from: PeerId, irrelevance: string | undefined): void {
    if (irrelevance !== 'old' && irrelevance !== 'surplus') return
    const { sets, handler } = this.#options
    const sender = sets.members.get(from)
    if (sender !== undefined) handler.onLateFrame?.(frame, sender)
  }

  #ignore(reason: string): 'ignore' {
    this.#options.counters.add(`ignored_${reason}`)
    return 'ignore'
  }

  #drop(reason: string): 'unverified' {
    this.#ignore(reason)
    return 'unverified'
  }

  /** A frame may be valid under a validator set that this node does not know yet. Such a frame is dropped without a
   *  penalty. */
  #rejectUnlessUnknownSet(
    from: PeerId,
    { rejected, detail }: { rejected: InvalidReason; detail: string },
  ): 'reject' | 'unverified' {
    return rejected === 'unknown-set' ? this.#drop(rejected) : this.#reject(from, rejected, detail)
  }

  #reject(from: PeerId, reason: string, detail: string): 'reject' | 'unverified' {
    const { peerScores, counters, handler, sets } = this.#options
    // Frames of a newer protocol version may look invalid to this release (protocol U4).
    if (sets.newest.set.protocol > protocolNumber) return this.#drop('newer-protocol')
    counters.add(`rejected_${reason}`)
    handler.log.debug({ peer: from, reason, detail }, 'frame rejected')
    peerScores.penalize(from, `${reason}: ${detail}`)
    return 'reject'
  }
}

/** The verdict on a message whose frames had these outcomes. */
function verdictOf(outcomes: readonly (Dropped | 'accept')[]): Verdict {
  if (outcomes.includes('reject')) return 'reject'
  const isUseful = outcomes.includes('accept') || outcomes.includes('duplicate')
  return isUseful && !outcomes.includes('unverified') ? 'accept' : 'ignore'
}
