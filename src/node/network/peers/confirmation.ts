// Decides which of the validators that a closed node knows are still validators (protocol C7). A node that is new,
// restored or cut off may know only a set that has ended, and cannot tell that from its own blocks.
import type { SetRules } from '../../../core/codec/index.ts'
import { isQuorum, powerOf } from '../../../core/quorum/index.ts'
import type { Height, PeerId, TimeMs, ValidatorIndex } from '../../../core/types/index.ts'
import type { NetworkHandler, NetworkSets } from '../ports.ts'

/** How long a validator keeps its access after it was last known to be one. An outgoing validator needs peers to hand
 *  over its messages, and to learn that it may stop. */
export const outgoingGraceMs = 10 * 60_000

/** Time after a start in which a node normally meets a quorum. */
const meetingMs = 10_000

interface ConfirmationOptions {
  readonly self: PeerId
  readonly sets: Pick<NetworkSets, 'at' | 'members' | 'newest' | 'validatorPeers'>
  readonly handler: Pick<NetworkHandler, 'heightWindow' | 'lastBlockTime' | 'status'>
  readonly wallClock: () => TimeMs
}

/** When each validator last made a report. The registry bounds its size. */
type Reports = Map<ValidatorIndex, TimeMs>

export class Confirmation {
  /** The validator whose delegation this node presents, if it is a standby. */
  actsFor: ValidatorIndex | undefined
  readonly #options: ConfirmationOptions
  readonly #startedAt: TimeMs
  #wasConfirmed = false
  readonly #noLaterBlock: Reports = new Map()
  readonly #noLaterSet: Reports = new Map()

  constructor(options: ConfirmationOptions) {
    this.#options = options
    this.#startedAt = options.wallClock()
  }

  /** Whether the validators may have been replaced without this node's knowledge. A block from before its start does not
   *  rule that out. */
  get isInDoubt(): boolean {
    return !this.#isRecent(this.#startedAt, meetingMs) && !this.confirmsSet
  }

  /** Whether a block or a quorum has shown, since this node's start and within the grace period, that the newest known
   *  set is in force. */
  get confirmsSet(): boolean {
    const time = this.#options.handler.lastBlockTime?.() ?? Number.NEGATIVE_INFINITY
    const confirms = (time >= this.#startedAt && this.#isRecent(time)) || this.#hasQuorum(this.#noLaterSet)
    this.#wasConfirmed ||= confirms
    return confirms
  }

  /** Whether that has been so at any time since this node's start. */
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
    // An outgoing validator counts only while its last block is still to come.
    return provenFrom === undefined && this.#hasQuorum(this.#noLaterBlock)
  }

  /** Whether the peer is a validator's node whose report this node needs, or soon will. */
  awaits(peer: PeerId): boolean {
    const { sets, handler } = this.#options
    const validator = sets.members.get(peer)
    if (validator === undefined) return false
    const times = [handler.lastBlockTime?.(), this.#noLaterSet.get(validator)]
    return !times.some((time) => this.#isRecent(time, outgoingGraceMs / 2))
  }

  /** Call with the height in a status or a verified heartbeat. */
  noteHeight(peer: PeerId, finalHeight: Height, time = this.#options.wallClock()): void {
    if (finalHeight > this.#options.handler.heightWindow().final) return
    this.#note(this.#noLaterBlock, peer, time)
    this.#note(this.#noLaterSet, peer, time)
  }

  /** Call when a peer has no link beyond the newest set that this node knows. */
  noteNoLaterSet(peer: PeerId): void {
    this.#note(this.#noLaterSet, peer, this.#options.wallClock())
  }

  #note(reports: Reports, peer: PeerId, time: TimeMs): void {
    const validator = this.#options.sets.members.get(peer)
    if (validator !== undefined && this.#isRecent(time)) reports.set(validator, time)
  }

  /** Whether the chain has halted between a change request and the outgoing set's last block. An incoming validator that
   *  lacks the request sends no heartbeats, so the outgoing set must be able to confirm itself. */
  get #isChangePending(): boolean {
    const { sets, handler } = this.#options
    const outgoing = sets.at(handler.heightWindow().final + 1)
    if (outgoing === undefined || outgoing === sets.newest || sets.validatorPeers.provenFrom !== undefined)
      return false
    // Its members may have missed the block that they voted for, so the new set must be unable to go on without them.
    const { powers, thresholds } = sets.newest
    const others = [...powers.keys()].filter(
      (each) => each !== this.#own && !this.#isRecent(this.#noLaterBlock.get(each)),
    )
    return !isQuorum(thresholds, powerOf(powers, others)) && this.#hasQuorum(this.#noLaterBlock, outgoing)
  }

  get #own(): ValidatorIndex | undefined {
    return this.#options.sets.members.get(this.#options.self) ?? this.actsFor
  }

  /** A quorum signs a set's last block, so every quorum has an honest member that knows of the change. */
  #hasQuorum(reports: Reports, { powers, thresholds }: SetRules = this.#options.sets.newest): boolean {
    const { handler } = this.#options
    const reporters = new Set([...reports.keys()].filter((each) => this.#isRecent(reports.get(each))))
    if (isQuorum(thresholds, powerOf(powers, reporters))) return true
    const own = this.#own
    if (own === undefined) return false
    const power = powerOf(powers, reporters.add(own))
    // A validator that may have lost what it signed reports height 0 (D6). It counts only if nobody is left to ask.
    return (
      power === thresholds.powerTotal || (isQuorum(thresholds, power) && handler.status().holding.height > 0)
    )
  }

  /** In both directions, because clocks may step back. */
  #isRecent(time: TimeMs | undefined, withinMs = outgoingGraceMs): boolean {
    return time !== undefined && Math.abs(this.#options.wallClock() - time) < withinMs
  }
}
