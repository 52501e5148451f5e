// Decides whether the validators that a closed node knows are still validators (protocol C7). A node that is new,
// restored or partitioned may know only an outdated validator set, and its own blocks cannot show that. So it shares
// messages with a validator only on recent evidence: a new block, or reports from a quorum that they know nothing
// later.
import type { SetRules } from '../../../core/codec/index.ts'
import { isQuorum, powerOf } from '../../../core/quorum/index.ts'
import type { Height, PeerId, TimeMs, ValidatorIndex } from '../../../core/types/index.ts'
import type { NetworkHandler, NetworkSets } from '../ports.ts'

/** How long a validator keeps its access after it was last known to be one. An outgoing validator needs peers to hand
 *  over its messages, and to learn that it may stop. */
export const outgoingGraceMs = 10 * 60_000

/** How long a node normally needs after its start to connect to a quorum. */
const meetingMs = 10_000

interface ConfirmationOptions {
  readonly self: PeerId
  readonly sets: Pick<NetworkSets, 'at' | 'members' | 'newest' | 'validatorPeers'>
  readonly handler: Pick<NetworkHandler, 'heightWindow' | 'lastBlockTime' | 'status'>
  readonly wallClock: () => TimeMs
}

/** The time of each validator's latest report. There is at most one entry per validator of the registry. */
type Reports = Map<ValidatorIndex, TimeMs>

export class Confirmation {
  /** The validator whose delegation this node presents, if it is a standby. */
  actsFor: ValidatorIndex | undefined
  readonly #options: ConfirmationOptions
  readonly #startedAt: TimeMs
  #wasConfirmed = false
  /** Reports that a validator has no final block above this node's. */
  readonly #noLaterBlock: Reports = new Map()
  /** Reports that a validator knows no later validator set than this node does. */
  readonly #noLaterSet: Reports = new Map()

  constructor(options: ConfirmationOptions) {
    this.#options = options
    this.#startedAt = options.wallClock()
  }

  /** Whether the validators may have been replaced without this node's knowledge: it has had time to connect, and
   *  nothing has confirmed its set. Blocks from before its start do not count as confirmation. */
  get isInDoubt(): boolean {
    return !this.#isRecent(this.#startedAt, meetingMs) && !this.confirmsSet
  }

  /** Whether the newest known validator set is shown to be in force, by a block or by reports from a quorum. That
   *  evidence must date from after this node's start, and be younger than `outgoingGraceMs`. */
  get confirmsSet(): boolean {
    const time = this.#options.handler.lastBlockTime?.() ?? Number.NEGATIVE_INFINITY
    const confirms = (time >= this.#startedAt && this.#isRecent(time)) || this.#hasQuorum(this.#noLaterSet)
    this.#wasConfirmed ||= confirms
    return confirms
  }

  /** Whether `confirmsSet` has been true at any time since this node's start. */
  get hasEverConfirmed(): boolean {
    return this.confirmsSet || this.#wasConfirmed
  }

  /** Whether the peer is a node of a validator that had voting power within the grace period. */
  confirms(peer: PeerId): boolean {
    const { sets, handler } = this.#options
    const { lastBlockTimes, provenFrom } = sets.validatorPeers
    if (this.#isRecent(lastBlockTimes.get(peer))) return true
    const validator = sets.members.get(peer)
    if (validator === undefined) return false
    if (this.#isRecent(handler.lastBlockTime?.()) || this.#isChangePending) return true
    if ((sets.newest.powers[validator] ?? 0) > 0) return this.#hasQuorum(this.#noLaterSet)
    // The validator has no power in the newest set. It counts only if its last block is still to come: no later set has
    // been proven, and a quorum reports no block above this node's.
    return provenFrom === undefined && this.#hasQuorum(this.#noLaterBlock)
  }

  /** Whether this node should ask the peer for a report: the peer is a validator's node, and both its last report and
   *  the last block are missing or more than halfway to expiry. */
  awaits(peer: PeerId): boolean {
    const { sets, handler } = this.#options
    const validator = sets.members.get(peer)
    if (validator === undefined) return false
    const times = [handler.lastBlockTime?.(), this.#noLaterSet.get(validator)]
    return !times.some((time) => this.#isRecent(time, outgoingGraceMs / 2))
  }

  /** Call with the final height in a peer's status or verified heartbeat. A height that is not above this node's
   *  counts as a report that the peer has no later block, and so no later set. */
  noteHeight(peer: PeerId, finalHeight: Height, time = this.#options.wallClock()): void {
    if (finalHeight > this.#options.handler.heightWindow().final) return
    this.#note(this.#noLaterBlock, peer, time)
    this.#note(this.#noLaterSet, peer, time)
  }

  /** Call when a peer has replied that it knows no validator set after the newest one that this node knows. */
  noteNoLaterSet(peer: PeerId): void {
    this.#note(this.#noLaterSet, peer, this.#options.wallClock())
  }

  #note(reports: Reports, peer: PeerId, time: TimeMs): void {
    const validator = this.#options.sets.members.get(peer)
    if (validator !== undefined && this.#isRecent(time)) reports.set(validator, time)
  }

  /** Whether the chain has halted in the middle of a set change: the request is final, but the outgoing set's last
   *  block is not. The outgoing validators' reports must then suffice, because an incoming validator that has not
   *  received the request does not know of its role, and sends no heartbeats. */
  get #isChangePending(): boolean {
    const { sets, handler } = this.#options
    const outgoing = sets.at(handler.heightWindow().final + 1)
    if (outgoing === undefined || outgoing === sets.newest || sets.validatorPeers.provenFrom !== undefined)
      return false
    // The outgoing validators may just have missed that their last block became final. So their reports count only if
    // the new set has no quorum without the reporters, and therefore cannot have continued the chain.
    const { powers, thresholds } = sets.newest
    const others = [...powers.keys()].filter(
      (each) => each !== this.#own && !this.#isRecent(this.#noLaterBlock.get(each)),
    )
    return !isQuorum(thresholds, powerOf(powers, others)) && this.#hasQuorum(this.#noLaterBlock, outgoing)
  }

  get #own(): ValidatorIndex | undefined {
    return this.#options.sets.members.get(this.#options.self) ?? this.actsFor
  }

  /** Whether a quorum has reported recently. That rules out a later set: a quorum signs a set's last block, so any
   *  quorum includes an honest validator that would know of the change. */
  #hasQuorum(reports: Reports, { powers, thresholds }: SetRules = this.#options.sets.newest): boolean {
    const { handler } = this.#options
    const reporters = new Set([...reports.keys()].filter((each) => this.#isRecent(reports.get(each))))
    if (isQuorum(thresholds, powerOf(powers, reporters))) return true
    const own = this.#own
    if (own === undefined) return false
    const power = powerOf(powers, reporters.add(own))
    // This node counts itself as a reporter only if it remembers what it has signed. Otherwise its status has height 0
    // (protocol D6), and it counts itself only once every other validator has reported.
    return (
      power === thresholds.powerTotal || (isQuorum(thresholds, power) && handler.status().holding.height > 0)
    )
  }

  /** Whether a time is within `withinMs` of now. A time in the future counts too, because the clock may have stepped
   *  back. */
  #isRecent(time: TimeMs | undefined, withinMs = outgoingGraceMs): boolean {
    return time !== undefined && Math.abs(this.#options.wallClock() - time) < withinMs
  }
}
