// Measures the delays on which the synchronous model's safety depends: round-trip times of small frames to each
// validator, which bound the one-way delay, and pauses of this process. Frequent tiny probes check reachability;
// larger probes are rare. Warnings name the validators whose delay approaches or exceeds D (docs/run/fault-models.md).
import type { WarningView } from '../../api/index.ts'
import { type SetRules, smallFrameMaxBytes } from '../../../core/codec/index.ts'
import { isQuorum, powerOf } from '../../../core/quorum/index.ts'
import type { Clock } from '../../replica/ports.ts'
import type { PeerId, ValidatorIndex } from '../../../core/types/index.ts'

interface DelaysOptions {
  /** The network delay bound D. */
  readonly deltaMs: number
  readonly clock: Pick<Clock, 'elapsedMs' | 'schedule'>
  /** The validators of the next height, by index. */
  readonly rules: () => Pick<SetRules, 'set' | 'powers' | 'thresholds'>
  /** This node's index in that set; undefined if it has no voting power. */
  readonly self: () => ValidatorIndex | undefined
  /** Connected validators. */
  readonly connected: () => readonly { readonly peerId: PeerId; readonly validator: ValidatorIndex }[]
  /** Resolves when the peer has acknowledged a probe of `sizeBytes`. */
  readonly echo: (peer: PeerId, sizeBytes: number) => Promise<void>
}

/** Large probes go to one validator at a time, in turn: one per `largeEveryMs`, or more often if that is needed to
 *  reach every validator within `eachWithinMs`. */
const largeEveryMs = 10_000
const eachWithinMs = 60_000
/** Each connected validator adds this much to the minimum interval between probe rounds, since a frame costs about 0.5
 *  ms. */
const frameCostMs = 25

/** A freshly started process is slow and not yet voting, so its first replies say nothing about the network. */
const settledAfterMs = 15_000

interface Reach {
  readonly worst: RecentWorst
  /** When it connected; undefined if disconnected. */
  connectedAtMs: number | undefined
  /** When the outstanding probe was sent. */
  askedAtMs: number | undefined
  lastMs: number | undefined
}

export class Delays {
  readonly #options: DelaysOptions
  readonly #reaches = new Map<ValidatorIndex, Reach>()
  readonly #pauses: RecentWorst
  #largeAtMs = Number.NEGATIVE_INFINITY
  #turn = 0
  #cancel: () => void = () => undefined

  constructor(options: DelaysOptions) {
    this.#options = options
    this.#pauses = new RecentWorst(options.clock)
  }

  start(): void {
    const { clock, deltaMs } = this.#options
    const askedCount = this.#ask()
    const periodMs = Math.max(deltaMs / 2, frameCostMs * askedCount)
    this.#cancel = clock.schedule(periodMs, () => this.start())
  }

  stop(): void {
    this.#cancel()
  }

  /** Call with each pause of this node's process. */
  onPause(ms: number): void {
    this.#pauses.note(ms)
  }

  /** Longest round trip to a validator in the last ten minutes; undefined if there was none. */
  worstMs(validator: ValidatorIndex): number | undefined {
    const reach = this.#reaches.get(validator)
    if (reach?.askedAtMs !== undefined) this.#note(reach, reach.askedAtMs)
    return reach?.worst.value
  }

  /** Longest pause of this node in the last ten minutes. */
  get worstPauseMs(): number {
    return this.#pauses.value ?? 0
  }

  /** Voting power of this validator plus those that respond within D. */
  get reachedPower(): number {
    const { connected, self, rules } = this.#options
    const reached = connected().flatMap(({ validator }) => (this.#isReached(validator) ? [validator] : []))
    return powerOf(rules().powers, reached.concat(self() ?? []))
  }

  get reachesQuorum(): boolean {
    return isQuorum(this.#options.rules().thresholds, this.reachedPower)
  }

  warnings(): readonly WarningView[] {
    const { deltaMs, rules } = this.#options
    const measured = rules().set.validators.map(({ name }, index) => ({
      name: name === '' ? `validator ${index}` : name,
      ms: Math.round(this.worstMs(index) ?? 0),
    }))
    const those = (above: number) => measured.filter(({ ms }) => ms > above).sort((a, b) => b.ms - a.ms)
    const late = those(deltaMs)
    const near = those(deltaMs / 2)
    if (near.length === 0) return []
    const named = (late.length > 0 ? late : near).map(({ name, ms }) => `${name} (${ms} ms)`).join(', ')
    const bound = `the ${deltaMs} ms delay bound`
    if (late.length > 0) {
      const reason = `round trips to ${named} exceeded ${bound}, so two blocks could become final at one height; reduce the load on these machines and their network, or create a chain with a larger --delta-ms`
      return [{ code: 'delays-above-bound', reason }]
    }
    const reason = `round trips to ${named} exceeded half of ${bound}; check that these machines and their network are not overloaded`
    return [{ code: 'delays-near-bound', reason }]
  }

  #isReached(validator: ValidatorIndex): boolean {
    const { clock, deltaMs } = this.#options
    const { askedAtMs, lastMs } = this.#reaches.get(validator) ?? {}
    const waitedMs = askedAtMs === undefined ? 0 : clock.elapsedMs() - askedAtMs
    return waitedMs <= deltaMs && (lastMs === undefined || lastMs <= deltaMs)
  }

  /** Sends a round of probes. Returns the number of connected validators. */
  #ask(): number {
    const { clock } = this.#options
    const connected = this.#options.connected()
    const nowMs = clock.elapsedMs()
    const here = new Set(connected.map(({ validator }) => validator))
    for (const [validator, reach] of this.#reaches) if (!here.has(validator)) reach.connectedAtMs = undefined
    const isLargeDue = nowMs - this.#largeAtMs >= Math.min(largeEveryMs, eachWithinMs / connected.length)
    if (isLargeDue) this.#turn += 1
    for (const [at, { peerId, validator }] of connected.entries()) {
      const reach = this.#reaches.get(validator) ?? newReach(clock)
      this.#reaches.set(validator, reach)
      reach.connectedAtMs ??= nowMs
      if (reach.askedAtMs !== undefined) continue
      const isLarge = isLargeDue && at === this.#turn % connected.length
      if (isLarge) this.#largeAtMs = nowMs
      void this.#measure(reach, peerId, isLarge ? smallFrameMaxBytes : 0)
    }
    return connected.length
  }

  /** Times one probe. A failed request counts as a reply, unless the peer has disconnected. */
  async #measure(reach: Reach, peer: PeerId, sizeBytes: number): Promise<void> {
    const { clock, echo, connected } = this.#options
    const askedAtMs = clock.elapsedMs()
    reach.askedAtMs = askedAtMs
    await echo(peer, sizeBytes).catch(() => undefined)
    reach.askedAtMs = undefined
    if (!connected().some(({ peerId }) => peerId === peer)) return
    reach.lastMs = clock.elapsedMs() - askedAtMs
    this.#note(reach, askedAtMs)
  }

  #note({ worst, connectedAtMs }: Reach, askedAtMs: number): void {
    const isSettled = connectedAtMs !== undefined && askedAtMs - connectedAtMs >= settledAfterMs
    if (isSettled) worst.note(this.#options.clock.elapsedMs() - askedAtMs)
  }
}

function newReach(clock: Pick<Clock, 'elapsedMs'>): Reach {
  return { worst: new RecentWorst(clock), connectedAtMs: undefined, askedAtMs: undefined, lastMs: undefined }
}

const bucketMs = 60_000
const bucketsMax = 10

/** Sliding-window maximum over the last ten minutes. */
class RecentWorst {
  readonly #clock: Pick<Clock, 'elapsedMs'>
  readonly #byMinute = new Map<number, number>()

  constructor(clock: Pick<Clock, 'elapsedMs'>) {
    this.#clock = clock
  }

  note(value: number): void {
    const minute = this.#minute
    this.#byMinute.set(minute, Math.max(value, this.#byMinute.get(minute) ?? 0))
    for (const old of this.#byMinute.keys()) if (old <= minute - bucketsMax) this.#byMinute.delete(old)
  }

  get value(): number | undefined {
    const recent = [...this.#byMinute].filter(([minute]) => minute > this.#minute - bucketsMax)
    return recent.length === 0 ? undefined : Math.max(...recent.map(([, value]) => value))
  }

  get #minute(): number {
    return Math.floor(this.#clock.elapsedMs() / bucketMs)
  }
}
