// Notes since when each other validator has been away. A validator is here if this node is connected to it, or if new
// blocks still carry its votes, because others reach it.
import type { Height, ValidatorIndex } from '../../types/index.ts'

interface PresenceOptions {
  /** Validators to which this node is connected now. */
  readonly connected: () => ReadonlySet<ValidatorIndex>
  /** Whether this node votes. A node that only follows need not be connected to every validator. */
  readonly isValidator: () => boolean
  readonly finalHeight: () => Height
  /** Monotonic time. */
  readonly elapsedMs: () => number
}

/** This node's link to a validator that is not away. */
export type Contact =
  /** @param since the final height at which the connection began. */
  | { readonly kind: 'connected'; readonly since: Height }
  | { readonly kind: 'through-others' }
  /** Only at a node that follows. */
  | { readonly kind: 'unseen' }

const lookMs = 1_000
/** Many validators are looked up at once. */
const freshMs = 100
/** Votes that arrive so long after the connection was lost came through others. */
const lateVotesMs = 10_000

export class Presence {
  readonly #options: PresenceOptions
  readonly #startedAt: number
  readonly #lastSeen = new Map<ValidatorIndex, number>()
  readonly #reachedByOthers = new Set<ValidatorIndex>()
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
    }
  }

  /** Call with the voters of each new block, unless it is older than this run or block sync brought it. */
  noteVoters(voters: Iterable<ValidatorIndex>): void {
    for (const validator of voters) {
      if (this.#connected.has(validator)) continue
      const awayMs = this.awayMs(validator)
      if (awayMs === undefined ? !this.#connected.has(validator) : awayMs > lateVotesMs)
        this.#reachedByOthers.add(validator)
    }
  }

  /** Call after `awayMs`, for a validator that is not away. */
  contactOf(validator: ValidatorIndex): Contact {
    const since = this.#connected.get(validator)
    if (since !== undefined) return { kind: 'connected', since }
    return { kind: this.#reachedByOthers.has(validator) ? 'through-others' : 'unseen' }
  }

  /** Undefined if the validator is here, or if this node cannot know. Counts from this node's start if it never saw the
   *  validator. */
  awayMs(validator: ValidatorIndex): number | undefined {
    const { isValidator, elapsedMs } = this.#options
    if (elapsedMs() - this.#lookedAt > freshMs) this.look()
    if (this.#connected.has(validator) || this.#reachedByOthers.has(validator)) return undefined
    const seenAt = this.#lastSeen.get(validator) ?? (isValidator() ? this.#startedAt : undefined)
    return seenAt === undefined ? undefined : elapsedMs() - seenAt
  }
}
