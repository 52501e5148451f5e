// Tracks which other validators are online, and since when the rest have been offline. A validator is online if it responds on a
// connection to this node, or if others relay its heartbeats. Earlier releases send none, so votes in new blocks count too.
import { heartbeatIntervalMs } from '../../network/index.ts'
import type { Height, ValidatorIndex } from '../../types/index.ts'

interface PresenceOptions {
  /** Validators that are connected to this node and not silent. */
  readonly connected: () => ReadonlySet<ValidatorIndex>
  /** Whether this node votes. A node that only follows need not be connected to every validator. */
  readonly isValidator: () => boolean
  readonly finalHeight: () => Height
  /** Number of all validators' nodes. */
  readonly memberCount: () => number
  /** Monotonic time. */
  readonly elapsedMs: () => number
}

/** This node's link to a validator that is not away. */
export type Contact =
  /** @param since the final height at which the connection began. */
  | { readonly kind: 'connected'; readonly since: Height }
  | { readonly kind: 'through-others'; readonly since?: Height }
  /** Only at a node that follows. */
  | { readonly kind: 'unseen' }

const lookMs = 1_000
/** Many validators are looked up at once. */
const freshMs = 100
/** Votes that arrive so long after the connection was lost came through others. */
const lateVotesMs = 10_000
/** The same for heartbeats, which do not wait for a block. */
const lateHeartbeatMs = 2_000
/** Time for which a block shows that its voters are running. */
const votesValidMs = 30_000

export class Presence {
  readonly #options: PresenceOptions
  readonly #startedAt: number
  readonly #lastSeen = new Map<ValidatorIndex, number>()
  /** Validators that are known only by their votes, with the time of the last one. */
  readonly #reachedByOthers = new Map<ValidatorIndex, number>()
  /** The last relayed heartbeats, and the final height at which each unbroken series began. */
  readonly #beats = new Map<ValidatorIndex, { readonly atMs: number; readonly since: Height }>()
  /** With the final height at which each connection began. */
  #connected: ReadonlyMap<ValidatorIndex, Height> = new Map()
  #lookedAt = Number.NEGATIVE_INFINITY
  #timer: NodeJS.Timeout | undefined

  constructor(options: PresenceOptions) {
    this.#options = options
    this.#startedAt = options.elapsedMs()
  }

  start(): void {
    this.#timer = setInterval(() => this.look(), lookMs)
    this.#timer.unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** Call about once a second. */
  look(): void {
    this.#lookedAt = this.#options.elapsedMs()
    const since = (validator: ValidatorIndex) => this.#connected.get(validator) ?? this.#options.finalHeight()
    this.#connected = new Map([...this.#options.connected()].map((each) => [each, since(each)]))
    for (const validator of this.#connected.keys()) {
      this.#lastSeen.set(validator, this.#lookedAt)
      this.#reachedByOthers.delete(validator)
      this.#beats.delete(validator)
    }
  }

  noteHeartbeat(validator: ValidatorIndex): void {
    const atMs = this.#options.elapsedMs()
    if (atMs - (this.#lastSeen.get(validator) ?? Number.NEGATIVE_INFINITY) <= lateHeartbeatMs) return
    const since = this.#freshBeatOf(validator)?.since ?? this.#options.finalHeight()
    this.#beats.set(validator, { atMs, since })
    this.#reachedByOthers.delete(validator)
  }

  /** Validators of which other nodes have recently relayed a heartbeat or a vote. */
  relayed(): ValidatorIndex[] {
    const nowMs = this.#options.elapsedMs()
    const voters = [...this.#reachedByOthers].filter(([, atMs]) => nowMs - atMs <= votesValidMs)
    const beating = [...this.#beats.keys()].filter((each) => this.#freshBeatOf(each) !== undefined)
    return [...beating, ...voters.map(([validator]) => validator)]
  }

  /** Call with the voters of each new block, unless it is older than this run or block sync brought it. */
  noteVoters(voters: Iterable<ValidatorIndex>): void {
    for (const validator of voters) {
      if (this.#connected.has(validator) || this.#freshBeatOf(validator) !== undefined) continue
      const awayMs = this.awayMs(validator)
      if (awayMs === undefined ? !this.#connected.has(validator) : awayMs > lateVotesMs)
        this.#reachedByOthers.set(validator, this.#options.elapsedMs())
    }
  }

  /** Call after `awayMs`, for a validator that is not away. */
  contactOf(validator: ValidatorIndex): Contact {
    const since = this.#connected.get(validator)
    if (since !== undefined) return { kind: 'connected', since }
    const beat = this.#freshBeatOf(validator)
    if (beat !== undefined) return { kind: 'through-others', since: beat.since }
    return { kind: this.#reachedByOthers.has(validator) ? 'through-others' : 'unseen' }
  }

  /** Undefined if the validator is here, or if this node cannot know. Counts from this node's start if it never saw the
   *  validator. */
  awayMs(validator: ValidatorIndex): number | undefined {
    const { isValidator, elapsedMs } = this.#options
    if (elapsedMs() - this.#lookedAt > freshMs) this.look()
    if (this.#connected.has(validator) || this.#reachedByOthers.has(validator)) return undefined
    if (this.#freshBeatOf(validator) !== undefined) return undefined
    const heardAt = this.#beats.get(validator)?.atMs ?? this.#lastSeen.get(validator)
    const seenAt = heardAt ?? (isValidator() ? this.#startedAt : undefined)
    return seenAt === undefined ? undefined : elapsedMs() - seenAt
  }

  /** The last heartbeat, unless four in a row are missing. */
  #freshBeatOf(validator: ValidatorIndex): { readonly since: Height } | undefined {
    const { elapsedMs, memberCount } = this.#options
    const beat = this.#beats.get(validator)
    return beat !== undefined && elapsedMs() - beat.atMs < 5 * heartbeatIntervalMs(memberCount())
      ? beat
      : undefined
  }
}
