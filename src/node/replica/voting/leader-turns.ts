// Compares each leader's turns with the usual turn, and decides which leaders get less than the full timeout (protocol
// V10). A fixed timeout alone would let a leader that stays just inside it slow the chain for good.
//
// A turn is judged by its outcome, which all honest validators see at about the same time. A late proposal, a proposal
// to only some validators and a split vote therefore need no cases of their own. The verdicts only set timers, so a
// wrong one costs time, never safety.
//
// Skipping and probation are both needed. With a debt alone, a late proposer still gets the allowed time at every turn,
// which raises p50 by a quarter and p99 by half (simulated). With skipping alone, one timely turn buys a full timeout.
import { commitmentDelayMs } from '../../../core/codec/index.ts'
import { type HeightContext, leaderOf } from '../../../core/consensus/index.ts'
import { powerOf } from '../../../core/quorum/index.ts'
import type { Height, ValidatorIndex, View } from '../../../core/types/index.ts'

/** A leader's timeout: the full one, the time that a turn is allowed to take, or none at all. */
type Standing = 'trusted' | 'on-probation' | 'skipped'

export interface DistrustedLeader {
  readonly validator: ValidatorIndex
  readonly standing: Exclude<Standing, 'trusted'>
}

interface LeaderTurnsOptions {
  readonly core: { readonly context: Pick<HeightContext, 'height' | 'leaders' | 'voters' | 'demoted'> }
  readonly clock: { elapsedMs(): number }
  /** The most debt that one turn can cause. A longer turn is an outage, not its leader's doing. */
  readonly debtMaxMs: number
}

interface Turn {
  readonly view: View
  readonly leader: ValidatorIndex
  readonly standing: Standing
  readonly sinceMs: number
}

interface LeaderRecord {
  /** Durations of the last turns, oldest first; 0 for a timely one. A failed turn includes the one that replaces it. */
  readonly slowMs: readonly number[]
  /** Time by which its turns overran. */
  debtMs: number
}

/** Heights that define the usual turn. Faulty validators lead less than a third, so they rarely set the median. */
const heights = { min: 4, latest: 8, max: 32 }
/** A leader is skipped if, `among` its last turns, `more` were slow than the median leader's, since busy machines make
 *  everybody slow at times. Framing the others does not help beyond `always`. */
const slowTurns = { among: 8, more: 3, always: 6 }
/** One turn that takes this many allowed turns is enough. An offline validator thus uses up the power that may be
 *  skipped at once, which matters: when every vote is needed, one mistaken skip splits a view. */
const outageTurns = 6
/** A validator that is demoted for this many heights counts as faulty. A merely distant one returns sooner (K3). */
const demotedHeights = 4
/** A skipped leader is tried in the first view of heights divisible by this. Validators must try it together, or the
 *  turn fails. */
const trialEvery = 4
/** Half-life of a debt, per validator. Larger networks forgive more slowly, because more validators can take turns. */
const halfLifeMs = 15_000
/** The most time that one height counts for. A quiet chain would otherwise forgive after a few blocks. */
const forgivingMaxMs = 200

export class LeaderTurns {
  readonly #options: LeaderTurnsOptions
  /** Duration of the longest trusted turn of each recent height, oldest first. */
  readonly #tookMs: number[] = []
  /** At most one entry for each validator of the registry. */
  readonly #records = new Map<ValidatorIndex, LeaderRecord>()
  /** Each leader's first turn at the current height, and the turn after them. */
  #current: { readonly height: Height; readonly turns: Turn[] } = { height: 0, turns: [] }
  /** The demoted validators of the last heights. */
  #demoted: ReadonlySet<ValidatorIndex>[] = []
  #lastFinalMs = 0
  /** This validator's latest pool commitment. */
  #committed = { height: 0, atMs: 0 }

  constructor(options: LeaderTurnsOptions) {
    this.#options = options
  }

  /** Median duration of a turn, from its start until its block is appended; undefined at first. */
  get usualMs(): number | undefined {
    if (this.#tookMs.length < heights.min) return undefined
    // If nearly all of the latest turns were slower, the load or the network has changed.
    return Math.max(quantile(this.#tookMs, 1 / 2), quantile(this.#tookMs.slice(-heights.latest), 1 / 4))
  }

  /** Like `usualMs`, but follows a change within a few heights; 0 at first. */
  get latestMs(): number {
    return this.#tookMs.length < heights.latest ? 0 : quantile(this.#tookMs.slice(-heights.latest), 1 / 2)
  }

  /** Duration above which a turn is slow. Any less, and a validator that withholds its batches could make the honest
   *  leaders that must fetch them look slow. */
  get allowedMs(): number {
    return 2 * (this.usualMs ?? Number.POSITIVE_INFINITY)
  }

  /** The other validators that do not get the full timeout, worst first. */
  get distrusted(): DistrustedLeader[] {
    const skipped = this.#skipped()
    return [...new Set([...skipped, ...this.#onProbation()])]
      .filter((validator) => validator !== this.#options.core.context.voters.self)
      .map((validator) => ({ validator, standing: skipped.includes(validator) ? 'skipped' : 'on-probation' }))
  }

  /** Call when this validator makes a pool commitment. */
  onCommitment(height: Height): void {
    this.#committed = { height, atMs: this.#options.clock.elapsedMs() }
  }

  /** Call when a view's timer is armed. Returns the standing of its leader in this view. */
  onViewTimer({ height, view }: { readonly height: Height; readonly view: View }): Standing {
    const { core } = this.#options
    const { leaders } = core.context
    if (height !== core.context.height) return 'trusted'
    if (height !== this.#current.height) this.#current = { height, turns: [] }
    // Drops the turns from before a restart of the height.
    const turns = this.#current.turns.filter((turn) => turn.view < view)
    const leader = leaderOf(leaders, view)
    // Once every leader has had a view, the fault is not a leader's, and liveness needs the growing timeouts.
    const standing =
      view < leaders.length ? this.#standingOf(leader, view === 0 && height % trialEvery === 0) : 'trusted'
    if (turns.length <= leaders.length)
      turns.push({ view, leader, standing, sinceMs: this.#startOf({ height, view }) })
    this.#current = { height, turns }
    return standing
  }

  /** Call when a block is appended, with the view of its finalization. Judges the height's turns. */
  onFinal({ height, view }: { readonly height: Height; readonly view: View }): void {
    const nowMs = this.#options.clock.elapsedMs()
    this.#forgive(nowMs - this.#lastFinalMs)
    this.#lastFinalMs = nowMs
    this.#demoted = [...this.#demoted, this.#options.core.context.demoted].slice(-demotedHeights)
    if (height !== this.#current.height) return
    const turns = this.#current.turns.filter((turn) => turn.view <= view)
    const trustedMs: number[] = []
    for (const [at, turn] of turns.entries()) {
      const tookMs = (turns[at + 1]?.sinceMs ?? nowMs) - turn.sinceMs
      const hasFailed = turn.view < view
      // Failed turns count too. If timeouts are too short for the network, no other turn shows it.
      if (turn.standing === 'trusted' || !hasFailed) trustedMs.push(tookMs)
      // A skip is no evidence. Otherwise it would renew itself.
      if (turn.standing !== 'skipped' || !hasFailed) this.#judge(turn.leader, { tookMs, hasFailed })
    }
    if (trustedMs.length > 0) this.#tookMs.push(Math.max(1, ...trustedMs))
    if (this.#tookMs.length > heights.max) this.#tookMs.shift()
  }

  /** The others' commitments, which start the first view's timer, may be held back until the leader has proposed. So
   *  that turn counts from this validator's own commitment, unless it came too early to be the leader's concern. */
  #startOf({ height, view }: { readonly height: Height; readonly view: View }): number {
    const nowMs = this.#options.clock.elapsedMs()
    if (view > 0 || this.#committed.height < height) return nowMs
    return Math.max(this.#committed.atMs, this.#lastFinalMs, nowMs - commitmentDelayMs)
  }

  #judge(leader: ValidatorIndex, { tookMs, hasFailed }: { tookMs: number; hasFailed: boolean }): void {
    const { usualMs, allowedMs } = this
    if (usualMs === undefined) return
    const { debtMaxMs } = this.#options
    const record = this.#records.get(leader)
    const costMs = hasFailed ? tookMs + usualMs : tookMs
    // A turn on probation ends sooner than this, so probation runs out, and the leader gets a full turn again.
    const overrunMs = Math.min(debtMaxMs, Math.max(0, tookMs - 2 * allowedMs))
    this.#records.set(leader, {
      slowMs: [...(record?.slowMs ?? []), costMs > allowedMs ? costMs : 0].slice(-slowTurns.among),
      debtMs: overrunMs + (record?.debtMs ?? 0),
    })
  }

  #standingOf(leader: ValidatorIndex, isTrial: boolean): Standing {
    if (leader === this.#options.core.context.voters.self) return 'trusted'
    if (!isTrial && this.#skipped().includes(leader)) return 'skipped'
    return this.#onProbation().includes(leader) ? 'on-probation' : 'trusted'
  }

  /** Leaders that are often slow, or seem to be offline. One timely turn ends this. */
  #skipped(): ValidatorIndex[] {
    const { allowedMs } = this
    // A turn stops counting as slow once the usual turn has caught up with it.
    const slowOf = ({ slowMs }: LeaderRecord) => slowMs.filter((ms) => ms > allowedMs)
    const counts = [...this.#records.values()].map((record) => slowOf(record).length)
    const countMin = Math.min(quantile(counts, 1 / 2) + slowTurns.more, slowTurns.always)
    return this.#worst((record) => {
      const [slow, lastMs = 0] = [slowOf(record), record.slowMs.at(-1)]
      const isSkipped = lastMs > outageTurns * allowedMs || (lastMs > allowedMs && slow.length >= countMin)
      return isSkipped ? slow.reduce((sum, ms) => sum + ms) : 0
    })
  }

  /** Leaders that were very slow. Only time ends this, so timely turns cannot buy another full timeout. */
  #onProbation(): ValidatorIndex[] {
    const { allowedMs } = this
    return this.#worst(({ debtMs }) => debtMs - allowedMs)
  }

  #forgive(heightMs: number): void {
    const sinceMs = Math.min(forgivingMaxMs, heightMs)
    const factor = 2 ** (-sinceMs / (halfLifeMs * this.#options.core.context.leaders.length))
    for (const record of this.#records.values()) record.debtMs *= factor
  }

  /** The validators with the highest positive scores, up to the power that may still be faulty. If more are slow, the cause
   *  is the network or the load. The limit also bounds the turns that a coalition gains by framing honest leaders. */
  #worst(scoreOf: (record: LeaderRecord) => number): ValidatorIndex[] {
    const { voters, demoted } = this.#options.core.context
    const { powers, thresholds } = voters
    // A validator that has just returned can lead this height, so it is ranked like any other.
    const faulty = [...demoted].filter((validator) => this.#demoted.every((set) => set.has(validator)))
    const ranked = [...this.#records]
      .map(([validator, record]) => ({ validator, power: powers[validator] ?? 0, score: scoreOf(record) }))
      .filter(({ validator, power, score }) => power > 0 && score > 0 && !faulty.includes(validator))
      .sort((a, b) => b.score - a.score)
    const worst: ValidatorIndex[] = []
    let spare = thresholds.faultyMax - powerOf(powers, faulty)
    for (const { validator, power } of ranked) {
      if (power > spare) continue
      spare -= power
      worst.push(validator)
    }
    return worst
  }
}

function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(share * (values.length - 1))] ?? 0
}
