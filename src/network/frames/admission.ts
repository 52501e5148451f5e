// Admits frames from all channels (protocol §4). Checks size, rate, kind, height and signatures, the cheapest first,
// before the node gets a frame or gossip forwards it.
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
  protocolNumber,
  signatureBytes,
} from '../../codec/index.ts'
import { isSmallOrder } from '../../crypto/portable/index.ts'
import type { Genesis, PeerId, Vote } from '../../types/index.ts'
import type { Counters } from '../counters.ts'
import type { PeerConduct, RateClass } from '../peers/peer-conduct.ts'
import type { HeightWindow, NetworkHandler, NetworkSets } from '../ports.ts'
import { decodeBundle } from './bundles.ts'
import { type EarlyFrame, EarlyFrames } from './early-frames.ts'
import { Statements, type Uselessness } from './forwarding-limits.ts'
import { RecentSet } from './recent-set.ts'
import { type SparedVote, SparedVotes } from './spared-votes.ts'
import { type FrameKind, type GossipChannel, perTopic, rulesOfTopic } from './topics.ts'
import type { FrameVerifier, InvalidReason, VerifiedFrame, VerifierCrypto } from './verify.ts'

export type Channel = GossipChannel | 'direct'

/** accept: use and forward the frame. ignore: drop it without blame. reject: drop it and blame the sender. */
export type Verdict = 'accept' | 'ignore' | 'reject'

export interface AdmissionOptions {
  readonly genesis: Genesis
  readonly sets: Pick<NetworkSets, 'members' | 'newest'>
  readonly verifier: FrameVerifier
  readonly conduct: PeerConduct
  readonly counters: Counters
  readonly crypto: Pick<VerifierCrypto, 'sha256Hex'>
  readonly handler: Pick<NetworkHandler, 'onFrame' | 'onAhead' | 'heightWindow' | 'log'>
  /** Milliseconds of a monotonic clock. */
  readonly now: () => number
}

/** Most frames remembered as valid, at 100 bytes each. A second copy then costs only a hash. */
const seenFrames = 20_000
/** A node far behind gets all live traffic. It need not be told more often than this. */
const aheadIntervalMs = 1_000
/** Tag, length and signature of a batch's frame. */
const frameOverheadBytes = 1 + 4 + signatureBytes

export class Admission {
  readonly #options: AdmissionOptions
  readonly #maxBytes: Record<Channel, number>
  readonly #seen = new RecentSet(seenFrames)
  readonly #statements = new Statements()
  readonly #spared = new SparedVotes()
  readonly #early = new EarlyFrames<EarlyFrame & { readonly channel: Channel }>()
  #aheadReported = { height: 0, at: Number.NEGATIVE_INFINITY }

  constructor(options: AdmissionOptions) {
    this.#options = options
    this.#maxBytes = frameBytesMax(options.genesis)
  }

  /** Checks a gossip message, which is a frame or a bundle of frames. The message is forwarded as a whole, and a peer
   *  that finds a bad frame in it blames the forwarder. So the verdict is that of the worst frame, and every frame is
   *  checked. */
  admitMessage(message: { channel: GossipChannel; bytes: Uint8Array; from: PeerId }): Verdict {
    this.#admitEarly()
    const { channel, from } = message
    const frames = decodeBundle(message.bytes)
    if (frames === undefined)
      return this.#reject(from, 'malformed', 'a broken bundle') === 'reject' ? 'reject' : 'ignore'
    // A bundle is forwarded as a whole.
    const mustVerify = frames.length > 1
    const verdicts = frames.map((bytes) => this.#admit({ channel, bytes, from, mustVerify }))
    if (verdicts.includes('reject')) return 'reject'
    return verdicts.includes('accept') && !verdicts.includes('unchecked') ? 'accept' : 'ignore'
  }

  /** Checks one frame of a peer. A new valid one goes to `handler.onFrame`. */
  admit(frame: { channel: Channel; bytes: Uint8Array; from: PeerId }): Verdict {
    this.#admitEarly()
    const verdict = this.#admit({ ...frame, mustVerify: false })
    return verdict === 'unchecked' ? 'ignore' : verdict
  }

  /** Admits the frames that came before the node's chain was there. */
  #admitEarly(): void {
    if (this.#early.isEmpty) return
    const { handler, now } = this.#options
    const { final } = handler.heightWindow()
    for (const frame of this.#early.take({ final, windowEnd: final + heightsAhead, nowMs: now() }))
      this.#admit({ ...frame, mustVerify: false })
  }

  /** @param frame.mustVerify its signatures are checked even if it is useless here. */
  #admit({
    channel,
    bytes,
    from,
    mustVerify,
  }: {
    readonly channel: Channel
    readonly bytes: Uint8Array
    readonly from: PeerId
    readonly mustVerify: boolean
  }): Verdict | 'unchecked' {
    const { conduct, counters, crypto, verifier } = this.#options
    counters.add('bytes_in', bytes.length)
    if (bytes.length > this.#maxBytes[channel])
      return this.#reject(from, 'too-large', `${bytes.length} bytes`)
    const isHeard = !conduct.isBanned(from)
    if (!isHeard || !conduct.allowFrame(from, bytes.length, rateClassOf(bytes))) {
      this.#ignore(isHeard ? 'rate' : 'banned')
      return 'unchecked'
    }
    // Comes before the look-up of known frames: on a wrong topic a frame known here could reach nodes that do not know
    // it.
    const kind = frameKindOf(bytes)
    if (kind !== undefined && !travelsOn(channel, kind)) return this.#reject(from, 'wrong-channel', kind)

    const hash = crypto.sha256Hex(bytes)
    if (this.#seen.has(hash)) {
      counters.add('frames_in_again')
      return 'accept'
    }
    // A known frame costs no more than its hash.
    if (!this.#hasRoomFor(bytes, from)) {
      this.#ignore('rate')
      return 'unchecked'
    }
    if (this.#isOverLimits(bytes)) {
      this.#ignore('unknown-set')
      return 'unchecked'
    }
    const unsigned = verifier.faultOfClaim(bytes)
    if (unsigned !== undefined) return this.#refuse(from, unsigned)
    const own = ownBytes(bytes)
    const decoded = decodeFrame(own, verifier.context)
    if (!decoded.ok) return this.#reject(from, 'malformed', decoded.reason)
    const frame = decoded.value

    const place = this.#placeOf(frame)
    if (place === 'ahead')
      this.#keepEarly({
        height: heightOf(frame) ?? 0,
        bytes: own,
        channel,
        from,
        cameMs: this.#options.now(),
      })
    if (place === 'old' && !mustVerify) return this.#ignore('old')
    if (place === 'ahead' && !mustVerify) return this.#onAhead(frame, from)
    const window = this.#options.handler.heightWindow()
    const maySpare = channel === 'direct' && frame.kind === 'vote' && !mustVerify
    if (maySpare && this.#spare({ vote: frame.vote, bytes: own, from }, window))
      return this.#ignore('surplus')
    const uselessness = place === 'here' ? this.#uselessnessOf(frame, { window, channel, from }) : undefined
    if (uselessness !== undefined && !mustVerify) return this.#ignore(uselessness)

    const verified = verifier.verifyFrame(frame)
    if (!verified.ok) return this.#refuse(from, verified)
    if (place === 'old') return this.#ignore('old')
    if (place === 'ahead') return this.#onAhead(frame, from)
    if (uselessness !== undefined) return this.#ignore(uselessness)
    this.#statements.note(frame, window)
    this.#seen.add(hash)
    counters.add(`frames_in_${frame.kind}`)
    counters.add(`first_by_${channel}`)
    // In a task of its own, because the calling library swallows exceptions and a bug of the node must be seen.
    queueMicrotask(() => {
      this.#options.handler.onFrame(verified.value, from)
    })
    if (frame.kind === 'vote') this.#admitContradicted(frame.vote)
    return 'accept'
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
    if (spared !== undefined) this.#admit({ ...spared, channel: 'direct', mustVerify: true })
  }

  /** Checks each frame of a request or reply like a single one. Invalid frames are dropped, and their sender is blamed.
   *  Frames of heights outside the window are dropped without blame. */
  verifyEach({
    frames,
    kinds,
    from,
    isAskedFor,
  }: {
    readonly frames: readonly Uint8Array[]
    readonly kinds: readonly FrameKind[]
    readonly from: PeerId
    /** Frames of a reply: this node asked for them, so they do not count against the peer's rate. */
    readonly isAskedFor: boolean
  }): VerifiedFrame[] {
    const { conduct, counters } = this.#options
    const valid: VerifiedFrame[] = []
    for (const bytes of frames) {
      counters.add('bytes_in', bytes.length)
      // Ignores the rest after the peer was disconnected or exceeded its rate.
      const isWithinRate =
        isAskedFor ||
        (conduct.allowFrame(from, bytes.length, rateClassOf(bytes)) &&
          conduct.allowMessages(from, messageCountOf(bytes)))
      const isAllowed = isWithinRate && !conduct.isBanned(from)
      if (!isAllowed) {
        this.#ignore('rate')
        return valid
      }
      const frame = this.#verifyAsked({ bytes, kinds, from })
      if (frame === undefined) continue
      counters.add(`frames_in_${frame.kind}`)
      valid.push(frame)
      if (frame.kind === 'vote') this.#admitContradicted(frame.vote)
    }
    return valid
  }

  /** Only batches cost more than their bytes, and only they need no signature of a validator. */
  #hasRoomFor(bytes: Uint8Array, from: PeerId): boolean {
    const { conduct, sets } = this.#options
    if (frameKindOf(bytes) !== 'batch') return true
    const count = messageCountOf(bytes)
    if (!conduct.allowMessages(from, count) || hasOddNonce(bytes)) return false
    const author = authorOf(bytes)
    const isByValidator = sets.newest.set.validators.some(({ nodeKey }) => nodeKey === author)
    return isByValidator || conduct.allowStrangersBatch(from, bytes.length, count)
  }

  /** A batch that only a later set can allow. Decoding it would cost ten times as much as one within the limits. */
  #isOverLimits(bytes: Uint8Array): boolean {
    if (frameKindOf(bytes) !== 'batch') return false
    const { maxBatchBytes, maxBatchMessages } = this.#options.sets.newest.set.limits
    return messageCountOf(bytes) > maxBatchMessages || bytes.length > maxBatchBytes + frameOverheadBytes
  }

  /** Reason why a frame is useless here. A validator's statements on its own stream are not forwarded, so they may
   *  repeat. */
  #uselessnessOf(
    frame: Frame,
    { window, channel, from }: { window: HeightWindow; channel: Channel; from: PeerId },
  ): Uselessness | undefined {
    const uselessness = this.#statements.uselessnessOf(frame, window)
    if (uselessness !== 'repeated' || channel !== 'direct') return uselessness
    const signer = frame.kind === 'proposal' ? frame.proposal.leader : undefined
    const { newest } = this.#options.sets
    const isBySigner = signer !== undefined && newest.set.validators[signer]?.peerId === from
    return isBySigner ? undefined : uselessness
  }

  #verifyAsked({
    bytes,
    kinds,
    from,
  }: {
    readonly bytes: Uint8Array
    readonly kinds: readonly FrameKind[]
    readonly from: PeerId
  }): VerifiedFrame | undefined {
    const verified = this.#options.verifier.verify(ownBytes(bytes))
    const place = verified.ok ? this.#placeOf(verified.value) : 'here'
    if (!verified.ok) this.#refuse(from, verified)
    else if (!kinds.includes(verified.value.kind)) this.#reject(from, 'wrong-channel', verified.value.kind)
    // The height advanced during the reply, or a liar signed a distant one.
    else if (place !== 'here') this.#ignore(place)
    else return verified.value
    return undefined
  }

  /** Remembers this node's own frame, so that copies from others are skipped. */
  remember(frame: Frame, bytes: Uint8Array): void {
    const { crypto, verifier } = this.#options
    this.#seen.add(crypto.sha256Hex(bytes))
    if (frame.kind === 'pool-commitment') verifier.trust(frame.commitment)
  }

  #placeOf(frame: Frame): 'here' | 'old' | 'ahead' {
    const height = heightOf(frame)
    if (height === undefined) return 'here'
    const { final, timed } = this.#options.handler.heightWindow()
    // A certificate proves how far others are, which a validator of the synchronous model has to know (protocol V8t).
    const isProof = timed !== undefined && frame.kind === 'certificate'
    if (!isProof && height > final + (timed?.heightsAhead ?? heightsAhead)) return 'ahead'
    // Evidence is useful as long as the chain does not have it.
    if (height <= final && frame.kind !== 'evidence') return 'old'
    return 'here'
  }

  /** In the synchronous model the window itself is wide enough (protocol V8t). */
  #keepEarly(frame: EarlyFrame & { readonly channel: Channel }): void {
    const { handler, sets } = this.#options
    const { final, timed } = handler.heightWindow()
    if (timed === undefined && sets.members.has(frame.from)) this.#early.keep(frame, final + heightsAhead)
  }

  /** Only a validator's signature proves that a height exists. Anybody can write down a large number. */
  #onAhead(frame: Frame, from: PeerId): Verdict | 'unchecked' {
    const height = heightOf(frame) ?? 0
    const now = this.#options.now()
    const { height: reported, at } = this.#aheadReported
    if (height <= reported && now - at < aheadIntervalMs) return this.#ignore('ahead')

    const verified = this.#options.verifier.verifyFrame(frame)
    if (!verified.ok) return this.#refuse(from, verified)
    this.#aheadReported = { height, at: now }
    queueMicrotask(() => this.#options.handler.onAhead(height, from))
    return this.#ignore('ahead')
  }

  #ignore(reason: string): Verdict {
    this.#options.counters.add(`ignored_${reason}`)
    return 'ignore'
  }

  /** A frame that only others can judge is not forwarded, and nobody is blamed for it. */
  #refuse(
    from: PeerId,
    { rejected, detail }: { rejected: InvalidReason; detail: string },
  ): 'reject' | 'unchecked' {
    if (rejected !== 'unknown-set') return this.#reject(from, rejected, detail)
    this.#ignore(rejected)
    return 'unchecked'
  }

  #reject(from: PeerId, reason: string, detail: string): 'reject' | 'unchecked' {
    const { conduct, counters, handler, sets } = this.#options
    // Frames of newer rules may look wrong to this release (protocol U4).
    if (sets.newest.set.protocol > protocolNumber) {
      this.#ignore('newer-protocol')
      return 'unchecked'
    }
    counters.add(`rejected_${reason}`)
    handler.log.debug({ peer: from, reason, detail }, 'frame rejected')
    conduct.punish(from, `${reason}: ${detail}`)
    return 'reject'
  }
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

function rateClassOf(bytes: Uint8Array): RateClass {
  return frameKindOf(bytes) === 'batch' ? 'batches' : 'votes'
}

function travelsOn(channel: Channel, kind: FrameKind): boolean {
  if (kind === 'block') return false
  return channel === 'direct' || rulesOfTopic(channel).carries.includes(kind)
}

/** Size of the largest valid frame on each channel. */
function frameBytesMax(genesis: Genesis): Record<Channel, number> {
  const onTopics = perTopic((channel) => rulesOfTopic(channel).frameMaxBytes(genesis))
  return { ...onTopics, direct: maxGossipFrameBytes }
}
