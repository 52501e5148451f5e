// Step 5 of admission.ts: decides whether a peer's decoded frame is worth
// verifying. This is the only step that depends on the state of consensus, which it reads from the `HeightWindow`: the
// heights and views that the node accepts.
import { type Frame, heightOf, heightsAhead } from '../../../core/codec/index.ts'
import type { PeerId, Vote } from '../../../core/types/index.ts'
import type { HeightWindow, NetworkHandler, NetworkSets } from '../ports.ts'
import type { Arrival } from './arrival.ts'
import { type EarlyFrame, EarlyFrames } from './early-frames.ts'
import { Statements, type Uselessness } from './forwarding-limits.ts'
import { type SparedVote, SparedVotes } from './spared-votes.ts'

export interface RelevanceOptions {
  readonly sets: Pick<NetworkSets, 'members' | 'newest'>
  readonly handler: Pick<NetworkHandler, 'onAhead' | 'heightWindow'>
  readonly now: () => number
}

/** old, ahead: outside the height window. surplus: a vote that consensus no longer needs, because its certificate is
 *  complete. */
type Irrelevance = 'old' | 'ahead' | 'surplus' | Uselessness

/** Minimum interval between `onAhead` calls for the same height. A node that is far behind would otherwise make one for
 *  every frame of live traffic. */
const aheadIntervalMs = 1_000

export class Relevance {
  readonly #options: RelevanceOptions
  readonly #statements = new Statements()
  readonly #spared = new SparedVotes()
  readonly #early = new EarlyFrames<EarlyFrame & Arrival>()
  #aheadReported = { height: 0, at: Number.NEGATIVE_INFINITY }

  constructor(options: RelevanceOptions) {
    this.#options = options
  }

  /** Returns why the node does not need a frame; undefined if it does. A frame that the node may need later is
   *  buffered, for `takeDue` or `takeConflicting`. */
  check(frame: Frame, arrival: Arrival, window: HeightWindow): Irrelevance | undefined {
    const outside = outsideOf(window, frame)
    if (outside === 'ahead') this.#bufferEarly(frame, arrival, window)
    if (outside !== undefined) return outside

    const { channel, bytes, from, mustVerify } = arrival
    const maySpare = channel === 'direct' && frame.kind === 'vote' && mustVerify !== true
    if (maySpare && this.#spare({ vote: frame.vote, bytes, from }, window)) return 'surplus'

    const uselessness = this.#statements.uselessnessOf(frame, window)
    if (uselessness !== 'repeated' || channel !== 'direct' || frame.kind !== 'proposal') return uselessness
    // A proposal that arrives on its leader's own direct stream is not forwarded, so the limit on versions does not
    // apply to it.
    const leader = this.#options.sets.newest.set.validators[frame.proposal.leader]
    return leader?.peerId === from ? undefined : uselessness
  }

  /** Call with each new verified frame. */
  noteAccepted(frame: Frame, window: HeightWindow): void {
    this.#statements.note(frame, window)
  }

  /** Whether a frame beyond the window is worth verifying, as proof that this node is behind. */
  isAheadReportDue(frame: Frame): boolean {
    const { height, at } = this.#aheadReported
    return (heightOf(frame) ?? 0) > height || this.#options.now() - at >= aheadIntervalMs
  }

  /** Call only with a verified frame: a validator's signature proves that the frame's height exists. */
  reportAhead(frame: Frame, from: PeerId): void {
    const height = heightOf(frame) ?? 0
    this.#aheadReported = { height, at: this.#options.now() }
    queueMicrotask(() => this.#options.handler.onAhead(height, from))
  }

  /** Removes and returns the buffered frames that the window has reached. */
  takeDue(): readonly Arrival[] {
    if (this.#early.isEmpty) return []
    const { handler, now } = this.#options
    const { final } = handler.heightWindow()
    return this.#early.take({ final, windowEnd: final + heightsAhead, nowMs: now() })
  }

  /** Removes and returns the surplus vote that conflicts with this verified one. Together they prove equivocation. */
  takeConflicting(vote: Vote): Arrival | undefined {
    const spared = this.#spared.takeContradictedBy(vote)
    return spared && { ...spared, channel: 'direct', mustVerify: true }
  }

  /** Buffers a validator's frame for a height beyond the window. The synchronous fault model needs no buffer, because
   *  its window is wide enough (protocol V8t). */
  #bufferEarly(frame: Frame, arrival: Arrival, { final, synchronous }: HeightWindow): void {
    const { sets, now } = this.#options
    if (synchronous !== undefined || !sets.members.has(arrival.from)) return
    const early = { ...arrival, mustVerify: false, height: heightOf(frame) ?? 0, cameMs: now() }
    this.#early.keep(early, final + heightsAhead)
  }

  /** Buffers a surplus vote instead of verifying it, and returns true if the vote was buffered. This applies only to a
   *  validator's first vote of a kind and view, because a second vote may be evidence even if consensus has not counted
   *  the first yet. The vote must also come from one of that validator's own nodes, because no other node has a reason
   *  to send it. */
  #spare(spared: SparedVote, window: HeightWindow): boolean {
    const { vote, from } = spared
    if (this.#options.sets.members.get(from) !== vote.validator) return false
    if (window.isSurplus?.(vote) !== true || this.#statements.has({ kind: 'vote', vote }, window))
      return false
    return this.#spared.keep(spared)
  }
}

/** On which side of the window a frame's height lies; undefined if it is inside. */
export function outsideOf({ final, synchronous }: HeightWindow, frame: Frame): 'old' | 'ahead' | undefined {
  const height = heightOf(frame)
  if (height === undefined) return undefined
  // A certificate proves how far ahead the other validators are, which a validator in the synchronous model has to know
  // (protocol V8t).
  const isProof = synchronous !== undefined && frame.kind === 'certificate'
  if (!isProof && height > final + (synchronous?.heightsAhead ?? heightsAhead)) return 'ahead'
  // Evidence is useful as long as the chain does not have it.
  return height <= final && frame.kind !== 'evidence' ? 'old' : undefined
}
