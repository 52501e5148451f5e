// Tracks which other validators are online, and how long the rest have been offline. A validator is online if it
// responds on a connection to this node, or if peers relay its heartbeats. Votes in new
// blocks also count. One that responds, but is behind and gets no blocks, is stuck.
import { heartbeatIntervalMs } from '../../network/index.ts'
import { behindMax } from '../../replica/index.ts'
import type { Height, ValidatorIndex } from '../../../core/types/index.ts'

interface PresenceOptions {
  /** Validators that are connected to this node and responsive. */
  readonly connected: () => ReadonlySet<ValidatorIndex>
  /** Whether this node votes. A follower need not be connected to every validator. */
  readonly isValidator: () => boolean
  readonly finalHeight: () => Height
  /** The final height that each validator last claimed. */
  readonly claimedHeights: () => ReadonlyMap<ValidatorIndex, Height>
  /** Total number of validator nodes. */
  readonly memberCount: () => number
  /** Monotonic time. */
  readonly elapsedMs: () => number
}

/** How this node is linked to a validator that is not offline. */
export type Contact =
  /** @param since the final height at which the connection began. */
  | { readonly kind: 'connected'; readonly since: Height }
  | { readonly kind: 'through-others'; readonly since?: Height }
  /** Neither connected nor relayed. Only a follower reports this: a validator counts such a peer as offline. */
  | { readonly kind: 'unseen' }

const pollMs = 1_000
/** Cache lifetime of a poll, since many validators are looked up at once. */
const freshMs = 100
/** A vote that arrives this long after its validator disconnected must have been relayed by a peer, so it shows that
 *  the validator is still online. */
const lateVotesMs = 10_000
/** Like `lateVotesMs`, for heartbeats. It is shorter because a heartbeat does not wait for a block. */
const lateHeartbeatMs = 2_000
/** How long a block counts as evidence that its voters are online. */
const votesValidMs = 30_000

export class Presence {
  readonly #options: PresenceOptions
  readonly #startedAt: number
  readonly #lastSeen = new Map<ValidatorIndex, number>()
  /** Validators seen only through their votes, with the time of the latest one. */
  readonly #reachedByOthers = new Map<ValidatorIndex, number>()
  /** Each validator's latest relayed heartbeat, and the final height at which its unbroken series began. */
  readonly #beats = new Map<ValidatorIndex, { readonly atMs: number; readonly since: Height }>()
  /** Connected validators, with the final height at which each connection began. */
  #connected: ReadonlyMap<ValidatorIndex, Height> = new Map()
  /** Validators that are heard from and behind this node, and since when each has been at its height. */
  #behind = new Map<ValidatorIndex, { readonly height: Height; readonly sinceMs: number }>()
  /** For each validator in `#behind`: a height that this node had at `sinceMs`, and that the validator has not come near
   *  since. */
  #lagging = new Map<ValidatorIndex, { readonly target: Height; readonly sinceMs: number }>()
  #polledAt = Number.NEGATIVE_INFINITY
  #timer: NodeJS.Timeout | undefined

  constructor(options: PresenceOptions) {
    this.#options = options
    this.#startedAt = options.elapsedMs()
  }

  start(): void {
    this.#timer = setInterval(() => this.poll(), pollMs)
    this.#timer.unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** Call about once per second. */
  poll(): void {
    this.#polledAt = this.#options.elapsedMs()
    const since = (validator: ValidatorIndex) => this.#connected.get(validator) ?? this.#options.finalHeight()
    this.#connected = new Map([...this.#options.connected()].map((each) => [each, since(each)]))
    for (const validator of this.#connected.keys()) {
      this.#lastSeen.set(validator, this.#polledAt)
      this.#reachedByOthers.delete(validator)
      this.#beats.delete(validator)
    }
    this.#pollHeights()
  }

  #pollHeights(): void {
    const { claimedHeights, finalHeight } = this.#options
    const isHeard = (each: ValidatorIndex) =>
      this.#connected.has(each) || this.#freshBeatOf(each) !== undefined
    const behind = [...claimedHeights()].filter(
      ([each, height]) => isHeard(each) && finalHeight() - height > behindMax,
    )
    this.#behind = new Map(
      behind.map(([validator, height]) => {
        const known = this.#behind.get(validator)
        return [validator, known?.height === height ? known : { height, sinceMs: this.#polledAt }]
      }),
    )
    this.#lagging = new Map(
      behind.map(([validator, height]) => {
        const known = this.#lagging.get(validator)
        const isStillBelow = known !== undefined && known.target - height > behindMax
        return [validator, isStillBelow ? known : { target: finalHeight(), sinceMs: this.#polledAt }]
      }),
    )
  }

  /** The height of a validator that still lacks blocks which this node had five heartbeats ago. It may be catching up,
   *  or building another chain on a block that this node has pruned. */
  laggingAt(validator: ValidatorIndex): Height | undefined {
    const sinceMs = this.#lagging.get(validator)?.sinceMs ?? this.#polledAt
    const patienceMs = 5 * heartbeatIntervalMs(this.#options.memberCount())
    return this.#polledAt - sinceMs >= patienceMs ? this.#behind.get(validator)?.height : undefined
  }

  /** The height of a validator that is behind and has not advanced for five heartbeats. It cannot vote. */
  stuckAt(validator: ValidatorIndex): Height | undefined {
    const behind = this.#behind.get(validator)
    const patienceMs = 5 * heartbeatIntervalMs(this.#options.memberCount())
    return behind !== undefined && this.#polledAt - behind.sinceMs >= patienceMs ? behind.height : undefined
  }

  noteHeartbeat(validator: ValidatorIndex): void {
    const atMs = this.#options.elapsedMs()
    if (atMs - (this.#lastSeen.get(validator) ?? Number.NEGATIVE_INFINITY) <= lateHeartbeatMs) return
    const since = this.#freshBeatOf(validator)?.since ?? this.#options.finalHeight()
    this.#beats.set(validator, { atMs, since })
    this.#reachedByOthers.delete(validator)
  }

  /** Validators whose heartbeat or vote was recently relayed by peers. */
  relayed(): ValidatorIndex[] {
    const nowMs = this.#options.elapsedMs()
    const voters = [...this.#reachedByOthers].filter(([, atMs]) => nowMs - atMs <= votesValidMs)
    const beating = [...this.#beats.keys()].filter((each) => this.#freshBeatOf(each) !== undefined)
    return [...beating, ...voters.map(([validator]) => validator)]
  }

  /** Call with the voters of each new block, unless it predates this process or came from block sync. */
  noteVoters(voters: Iterable<ValidatorIndex>): void {
    for (const validator of voters) {
      // A vote proves that the validator is not behind, whatever height it last reported. After a failover that height is
      // stale, because the validator's standby node votes but sends no heartbeats.
      this.#behind.delete(validator)
      this.#lagging.delete(validator)
      if (this.#connected.has(validator) || this.#freshBeatOf(validator) !== undefined) continue
      const offlineMs = this.offlineMs(validator)
      if (offlineMs === undefined ? !this.#connected.has(validator) : offlineMs > lateVotesMs)
        this.#reachedByOthers.set(validator, this.#options.elapsedMs())
    }
  }

  /** Call after `offlineMs`, for a validator that is not offline. */
  contactOf(validator: ValidatorIndex): Contact {
    const since = this.#connected.get(validator)
    if (since !== undefined) return { kind: 'connected', since }
    const beat = this.#freshBeatOf(validator)
    if (beat !== undefined) return { kind: 'through-others', since: beat.since }
    return { kind: this.#reachedByOthers.has(validator) ? 'through-others' : 'unseen' }
  }

  /** The final height at which the validator came online, or 0 if that is not known. Undefined if it is offline. */
  onlineSince(validator: ValidatorIndex): Height | undefined {
    if (this.offlineMs(validator) !== undefined) return undefined
    const contact = this.contactOf(validator)
    return contact.kind === 'unseen' ? 0 : (contact.since ?? 0)
  }

  /** How long the validator has been offline, counted from this node's start if it was never seen. Undefined if it is
   *  online or this node cannot know. */
  offlineMs(validator: ValidatorIndex): number | undefined {
    const { isValidator, elapsedMs } = this.#options
    if (elapsedMs() - this.#polledAt > freshMs) this.poll()
    if (this.#connected.has(validator) || this.#reachedByOthers.has(validator)) return undefined
    if (this.#freshBeatOf(validator) !== undefined) return undefined
    const heardAt = this.#beats.get(validator)?.atMs ?? this.#lastSeen.get(validator)
    const seenAt = heardAt ?? (isValidator() ? this.#startedAt : undefined)
    return seenAt === undefined ? undefined : elapsedMs() - seenAt
  }

  /** The latest heartbeat, unless four in a row have been missed. */
  #freshBeatOf(validator: ValidatorIndex): { readonly since: Height } | undefined {
    const { elapsedMs, memberCount } = this.#options
    const beat = this.#beats.get(validator)
    return beat !== undefined && elapsedMs() - beat.atMs < 5 * heartbeatIntervalMs(memberCount())
      ? beat
      : undefined
  }
}
