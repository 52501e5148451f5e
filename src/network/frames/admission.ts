// The one path by which frames of peers reach the node (protocol §4), whether they arrive by gossip, on a direct stream, pushed
// with a request or in a reply. `#check` is that path, with the cheapest checks first.
import {
  authorOf,
  bytesToHex,
  decodeFrame,
  type Frame,
  frameKindOf,
  heightOf,
  heightsAhead,
  maxGossipFrameBytes,
  messageCountOf,
  peerIdOf,
  protocolNumber,
  signatureBytes,
} from '../../codec/index.ts'
import { isSmallOrder } from '../../crypto/portable/index.ts'
import type { Batch, Genesis, PeerId, Vote } from '../../types/index.ts'
import type { Counters } from '../counters.ts'
import type { BudgetClock } from '../peers/fair-budget.ts'
import type { PeerScores, RateClass } from '../peers/peer-scores.ts'
import type { HeightWindow, NetworkHandler, NetworkSets } from '../ports.ts'
import { BatchBudget, type HashedBatch } from './batch-budget.ts'
import { decodeBundle } from './bundles.ts'
import { type EarlyFrame, EarlyFrames } from './early-frames.ts'
import { Statements, type Uselessness } from './forwarding-limits.ts'
import { BoundedSet } from '../../util/bounded-set.ts'
import { type SparedVote, SparedVotes } from './spared-votes.ts'
import { type FrameKind, type GossipChannel, perTopic, rulesOfTopic } from './topics.ts'
import type { FrameVerifier, InvalidReason, VerifiedFrame, VerifierCrypto } from './verify.ts'

export type Channel = GossipChannel | 'direct'

/** accept: use and forward the frame. ignore: drop it without blame. reject: drop it and blame the sender. */
export type Verdict = 'accept' | 'ignore' | 'reject'

interface AdmissionOptions extends BudgetClock {
  readonly genesis: Genesis
  readonly sets: Pick<NetworkSets, 'members' | 'newest'>
  readonly verifier: FrameVerifier
  readonly peerScores: PeerScores
  readonly counters: Counters
  readonly crypto: Pick<VerifierCrypto, 'sha256Hex'>
  readonly handler: Pick<NetworkHandler, 'onFrame' | 'onAhead' | 'heightWindow' | 'log'>
  /** Whether the operator has listed a peer, whose batches then never wait for the budget. */
  readonly isListed?: (peer: PeerId) => boolean
  /** Budget for batches that no validator made (batch-budget.ts). */
  readonly untrustedMessagesPerSecond: number
  /** Whether the data that a peer has just sent has held the main thread for too long (time-budget.ts). */
  readonly isOverrunning?: (peer: PeerId) => boolean
}

interface Arrival {
  readonly bytes: Uint8Array
  readonly from: PeerId
  readonly channel: Channel | 'push' | 'reply'
  /** Kinds of frames that the request or reply may carry. */
  readonly kinds?: readonly FrameKind[]
  /** Verify it even if it is useless here. */
  readonly mustVerify?: boolean
  /** It was held back, and its turn in the budget has come. */
  readonly isPaid?: boolean
}

/** Why a frame does not reach the node. known: it has done so before. unchecked: dropped without blame before its
 *  signatures were verified, so a bundle with it is not forwarded. */
type Stop = 'known' | 'ignore' | 'unchecked' | 'reject'

/** Most frames remembered as valid, at 100 bytes each. A second copy then costs only a hash. */
const seenFrames = 20_000
/** A node far behind gets all live traffic. It need not be told more often than this. */
const aheadIntervalMs = 1_000
/** Tag, length and signature of a batch's frame. */
const frameOverheadBytes = 1 + 4 + signatureBytes

export class Admission {
  readonly #options: AdmissionOptions
  readonly #maxBytes: Record<Arrival['channel'], number>
  readonly #budget: BatchBudget
  readonly #seen = new BoundedSet(seenFrames)
  readonly #statements = new Statements()
  readonly #spared = new SparedVotes()
  readonly #early = new EarlyFrames<EarlyFrame & Arrival>()
  #aheadReported = { height: 0, at: Number.NEGATIVE_INFINITY }

  constructor(options: AdmissionOptions) {
    this.#options = options
    this.#maxBytes = frameBytesMax(options.genesis)
    this.#budget = new BatchBudget(options.untrustedMessagesPerSecond, options)
  }

  /** Admits a gossip message, which is a frame or a bundle of frames. The message is forwarded as a whole, and a peer that
   *  finds a bad frame in it blames the forwarder. So every frame is verified, and the worst decides the verdict. */
  admitMessage({
    channel,
    bytes,
    from,
  }: {
    channel: GossipChannel
    bytes: Uint8Array
    from: PeerId
  }): Verdict {
    this.#admitEarly()
    const frames = decodeBundle(bytes)
    if (frames === undefined) return verdictOf([this.#reject(from, 'malformed', 'a broken bundle')])
    const mustVerify = frames.length > 1
    return verdictOf(frames.map((frame) => this.#deliver({ channel, bytes: frame, from, mustVerify })))
  }

  /** Admits a single frame. A new valid one goes to `handler.onFrame`. */
  admit(frame: { channel: Channel; bytes: Uint8Array; from: PeerId }): Verdict {
    this.#admitEarly()
    return verdictOf([this.#deliver(frame)])
  }

  /** Admits the frames of a request or reply, and returns those that pass. A pushed batch that has to wait for its turn goes
   *  to `handler.onFrame` later. */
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

  /** Remembers this node's own frame, so that copies from others are skipped. */
  remember(frame: Frame, bytes: Uint8Array): void {
    const { crypto, verifier } = this.#options
    const hash = crypto.sha256Hex(bytes)
    this.#seen.add(hash)
    if (frame.kind === 'batch') {
      this.#budget.waive({ bytes, hash })
      this.#noteLoad(frame.batch, peerIdOf(frame.batch.author))
    }
    if (frame.kind === 'pool-commitment') verifier.trust(frame.commitment)
  }

  /** Call when a peer has disconnected. */
  forget(peer: PeerId): void {
    this.#budget.forget(peer)
  }

  #check(arrival: Arrival): VerifiedFrame | Stop {
    const { peerScores, counters, crypto, verifier, handler, isOverrunning } = this.#options
    const { bytes, from, channel } = arrival
    const kind = frameKindOf(bytes)

    // 1. Size, sender and channel. The channel comes before the look-up of known frames: on a wrong topic, a frame that is
    // known here could reach nodes that do not know it.
    if (arrival.isPaid !== true) counters.add('bytes_in', bytes.length)
    if (bytes.length > this.#maxBytes[channel])
      return this.#reject(from, 'too-large', `${bytes.length} bytes`)
    if (peerScores.isBanned(from)) return this.#drop('banned')
    if (isOverrunning?.(from) === true) return this.#drop('rate')
    if (isMetered(arrival) && !peerScores.allowFrame(from, bytes.length, rateClassOf(kind)))
      return this.#drop('rate')
    if (kind !== undefined && !mayCarry(arrival, kind)) return this.#reject(from, 'wrong-channel', kind)

    // 2. A known frame costs only its hash.
    const hash = crypto.sha256Hex(bytes)
    const isRepair = this.#isRepair(arrival, kind)
    if (!isRepair && this.#seen.has(hash)) {
      counters.add('frames_in_again')
      return 'known'
    }

    // 3. Checks that protect the decoder: the cost of a batch, and the first signature of a large statement.
    const stop = kind === 'batch' ? this.#checkBatch(arrival, { bytes, hash }) : undefined
    if (stop !== undefined) return stop
    const unsigned = verifier.faultOfClaim(bytes)
    if (unsigned !== undefined) return this.#refuse(from, unsigned)

    // 4. Form.
    const own = ownBytes(bytes)
    const decoded = decodeFrame(own, verifier.context)
    if (!decoded.ok) return this.#reject(from, 'malformed', decoded.reason)
    const frame = decoded.value

    // 5. Use: its height, and how many versions of the statement came before.
    const window = handler.heightWindow()
    const uselessness =
      outsideOf(window, frame) ??
      (isRepair ? undefined : this.#uselessnessOf(frame, { ...arrival, bytes: own }, window))
    if (uselessness === 'ahead' && !isRepair) this.#keepEarly(frame, { ...arrival, bytes: own }, window)
    const isNews = uselessness === 'ahead' && !isRepair && this.#isNewsOfHeight(frame)
    if (uselessness !== undefined && !isNews && arrival.mustVerify !== true) return this.#ignore(uselessness)

    // 6. Signatures.
    const verified = verifier.verifyFrame(frame)
    if (!verified.ok) return this.#refuse(from, verified)
    if (isNews) this.#reportAhead(frame, from)
    if (uselessness !== undefined) return this.#ignore(uselessness)

    // 7. Accepted. The asker may discard a repair, which therefore must not keep out a later copy.
    counters.add(`frames_in_${frame.kind}`)
    if (!isRepair) {
      this.#statements.note(frame, window)
      this.#seen.add(hash)
      if (frame.kind === 'batch') this.#noteLoad(frame.batch, from)
      counters.add(`first_by_${channel}`)
    }
    if (frame.kind === 'vote') this.#admitContradicted(frame.vote)
    return verified.value
  }

  /** Passes a frame to the node if `#check` accepts it. */
  #deliver(arrival: Arrival): Stop | 'accept' {
    const outcome = this.#check(arrival)
    if (typeof outcome === 'string') return outcome
    // In a task of its own, because the calling library swallows exceptions and a bug of the node must be seen.
    queueMicrotask(() => this.#options.handler.onFrame(outcome, arrival.from))
    return 'accept'
  }

  /** A repair replaces a frame that the node may have seen and dropped, so it passes even if it is known. Untrusted peers
   *  have only batches to push. */
  #isRepair({ channel, from }: Arrival, kind: FrameKind | undefined): boolean {
    if (channel !== 'push') return channel === 'reply'
    return kind === 'batch' || this.#options.sets.members.has(from)
  }

  /** Only batches cost far more than their bytes, and only they need no validator's signature. */
  #checkBatch(arrival: Arrival, batch: HashedBatch): Stop | undefined {
    const { peerScores, sets, isListed } = this.#options
    const { bytes, from, channel } = arrival
    const count = messageCountOf(bytes)
    if (isMetered(arrival) && (!peerScores.allowMessages(from, count) || hasOddNonce(bytes)))
      return this.#drop('rate')
    // Only a later set can allow it, and decoding it could cost ten times as much as a batch within the limits.
    const { maxBatchBytes, maxBatchMessages } = sets.newest.set.limits
    if (count > maxBatchMessages || bytes.length > maxBatchBytes + frameOverheadBytes)
      return this.#drop('unknown-set')

    if (arrival.isPaid === true || (this.#isByValidator(bytes) && this.#budget.waive(batch))) return undefined
    if (channel === 'reply' || sets.members.has(from) || isListed?.(from) === true) {
      this.#budget.chargeAll(batch)
      return undefined
    }
    if (this.#budget.take(from, batch)) return undefined
    const held = { ...arrival, bytes: ownBytes(bytes), isPaid: true }
    const isHeld = this.#budget.hold(from, { ...batch, bytes: held.bytes }, () => this.#deliver(held))
    return this.#drop(isHeld ? 'deferred' : 'rate')
  }

  /** Only a batch that comes from its author shows a validator's load, because anybody can replay old ones. */
  #noteLoad({ author, messages }: Batch, from: PeerId): void {
    if (this.#options.sets.members.has(from) && peerIdOf(author) === from)
      this.#budget.noteValidatorsBatch(messages.length)
  }

  #isByValidator(batchFrame: Uint8Array): boolean {
    const { newest, members } = this.#options.sets
    const author = authorOf(batchFrame)
    if (author === undefined) return false
    return newest.set.validators.some(({ nodeKey }) => nodeKey === author) || members.has(peerIdOf(author))
  }

  /** Reason why a frame of the window is useless here. */
  #uselessnessOf(frame: Frame, arrival: Arrival, window: HeightWindow): Uselessness | 'surplus' | undefined {
    const { channel, bytes, from, mustVerify } = arrival
    const maySpare = channel === 'direct' && frame.kind === 'vote' && mustVerify !== true
    if (maySpare && this.#spare({ vote: frame.vote, bytes, from }, window)) return 'surplus'
    const uselessness = this.#statements.uselessnessOf(frame, window)
    if (uselessness !== 'repeated' || channel !== 'direct' || frame.kind !== 'proposal') return uselessness
    // Proposals on their leader's own stream are not forwarded, so they may repeat.
    const leader = this.#options.sets.newest.set.validators[frame.proposal.leader]
    return leader?.peerId === from ? undefined : uselessness
  }

  /** Keeps a surplus vote instead of verifying it, and returns whether it did. Only a validator's first vote of a kind and
   *  view is spared, and only if it comes from one of its nodes: a second may be evidence, and nobody else has a reason to
   *  send it. The core may not have counted the first one yet. */
  #spare(spared: SparedVote, window: HeightWindow): boolean {
    const { vote, from } = spared
    if (this.#options.sets.members.get(from) !== vote.validator) return false
    if (window.isSurplus?.(vote) !== true || this.#statements.has({ kind: 'vote', vote }, window))
      return false
    return this.#spared.keep(spared)
  }

  /** Verifies a spared vote after all, if it makes evidence with this accepted one. */
  #admitContradicted(vote: Vote): void {
    const spared = this.#spared.takeContradictedBy(vote)
    if (spared !== undefined) this.#deliver({ ...spared, channel: 'direct', mustVerify: true })
  }

  /** In the synchronous model the window itself is wide enough (protocol V8t). */
  #keepEarly(frame: Frame, arrival: Arrival, { final, synchronous }: HeightWindow): void {
    const { sets, now } = this.#options
    if (synchronous !== undefined || !sets.members.has(arrival.from)) return
    const early = { ...arrival, mustVerify: false, height: heightOf(frame) ?? 0, cameMs: now() }
    this.#early.keep(early, final + heightsAhead)
  }

  /** Admits the frames that came before the node's chain was there. */
  #admitEarly(): void {
    if (this.#early.isEmpty) return
    const { handler, now } = this.#options
    const { final } = handler.heightWindow()
    for (const frame of this.#early.take({ final, windowEnd: final + heightsAhead, nowMs: now() }))
      this.#deliver(frame)
  }

  /** Whether the node should hear of this height beyond its window. Only a validator's signature proves that it exists. */
  #isNewsOfHeight(frame: Frame): boolean {
    const { height, at } = this.#aheadReported
    return (heightOf(frame) ?? 0) > height || this.#options.now() - at >= aheadIntervalMs
  }

  #reportAhead(frame: Frame, from: PeerId): void {
    const height = heightOf(frame) ?? 0
    this.#aheadReported = { height, at: this.#options.now() }
    queueMicrotask(() => this.#options.handler.onAhead(height, from))
  }

  #ignore(reason: string): 'ignore' {
    this.#options.counters.add(`ignored_${reason}`)
    return 'ignore'
  }

  #drop(reason: string): 'unchecked' {
    this.#ignore(reason)
    return 'unchecked'
  }

  /** A frame that only others can judge is not forwarded, and nobody is blamed for it. */
  #refuse(
    from: PeerId,
    { rejected, detail }: { rejected: InvalidReason; detail: string },
  ): 'reject' | 'unchecked' {
    return rejected === 'unknown-set' ? this.#drop(rejected) : this.#reject(from, rejected, detail)
  }

  #reject(from: PeerId, reason: string, detail: string): 'reject' | 'unchecked' {
    const { peerScores, counters, handler, sets } = this.#options
    // Frames of newer rules may look wrong to this release (protocol U4).
    if (sets.newest.set.protocol > protocolNumber) return this.#drop('newer-protocol')
    counters.add(`rejected_${reason}`)
    handler.log.debug({ peer: from, reason, detail }, 'frame rejected')
    peerScores.punish(from, `${reason}: ${detail}`)
    return 'reject'
  }
}

/** The verdict on a message with frames of these outcomes. */
function verdictOf(outcomes: readonly (Stop | 'accept')[]): Verdict {
  if (outcomes.includes('reject')) return 'reject'
  const isUseful = outcomes.includes('accept') || outcomes.includes('known')
  return isUseful && !outcomes.includes('unchecked') ? 'accept' : 'ignore'
}

/** Whether a frame counts against its sender's rate. This node asked for a reply, and a held batch counted when it came. */
function isMetered({ channel, isPaid }: Arrival): boolean {
  return channel !== 'reply' && isPaid !== true
}

/** Where a frame's height lies outside the window; undefined if it is inside. */
function outsideOf({ final, synchronous }: HeightWindow, frame: Frame): 'old' | 'ahead' | undefined {
  const height = heightOf(frame)
  if (height === undefined) return undefined
  // A certificate proves how far others are, which a validator of the synchronous model has to know (protocol V8t).
  const isProof = synchronous !== undefined && frame.kind === 'certificate'
  if (!isProof && height > final + (synchronous?.heightsAhead ?? heightsAhead)) return 'ahead'
  // Evidence is useful as long as the chain does not have it.
  return height <= final && frame.kind !== 'evidence' ? 'old' : undefined
}

/** Copies the bytes. A decoded frame consists of views of its bytes, which often are a view of received data or a whole
 *  reply. Keeping a small frame would keep all of that. */
function ownBytes(bytes: Uint8Array): Uint8Array {
  return bytes.buffer.byteLength > 2 * bytes.length ? new Uint8Array(bytes) : bytes
}

/** No program makes a signature whose first half is a point of small order. It may still hold, and with an odd key
 *  verifying it takes up to 100 ms. A batch with one comes in only where a validator listed it. */
function hasOddNonce(batchFrame: Uint8Array): boolean {
  const signature = batchFrame.subarray(-signatureBytes)
  return isSmallOrder(bytesToHex(signature.subarray(0, 32)))
}

function rateClassOf(kind: FrameKind | undefined): RateClass {
  return kind === 'batch' ? 'batches' : 'votes'
}

function mayCarry({ channel, kinds = [] }: Arrival, kind: FrameKind): boolean {
  if (channel === 'push' || channel === 'reply') return kinds.includes(kind)
  return kind !== 'block' && (channel === 'direct' || rulesOfTopic(channel).carries.includes(kind))
}

/** Size of the largest valid frame on each channel. */
function frameBytesMax(genesis: Genesis): Record<Arrival['channel'], number> {
  const onTopics = perTopic((channel) => rulesOfTopic(channel).frameMaxBytes(genesis))
  return { ...onTopics, direct: maxGossipFrameBytes, push: maxGossipFrameBytes, reply: maxGossipFrameBytes }
}
