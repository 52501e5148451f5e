// Measures how long each validator takes to propose and to vote, as this validator sees it, and compares it with the
// others. It only observes: nothing here affects consensus. Only the first view of each height is measured, because later
// ones start at different times on different nodes.
import type { DelaysView } from '../../api/index.ts'
import type { Frame } from '../../../core/codec/index.ts'
import { type CoreState, hasQuorumCommitted, type Input, leaderOf } from '../../../core/consensus/index.ts'
import type { Height, ValidatorIndex, Vote } from '../../../core/types/index.ts'
import { BoundedMap } from '../../../util/bounded-map.ts'

interface DelaysOptions {
  /** Monotonic time. */
  readonly elapsedMs: () => number
  /** The final height at which a validator came online; undefined if it is offline. */
  readonly onlineSince: (validator: ValidatorIndex) => Height | undefined
}

interface Sample {
  readonly height: Height
  readonly takenAtMs: number
  /** Undefined for a turn whose proposal has not arrived. */
  ms: number | undefined
  /** Whether the view had ended before the proposal arrived. */
  readonly isMissed: boolean
}

/** The first view of a height. */
interface Round {
  readonly leader: ValidatorIndex
  /** When a quorum had committed, so that the leader could propose. */
  startedAtMs?: number
  proposedAtMs?: number
  turn?: Sample
  readonly voters: Set<ValidatorIndex>
}

type Kind = 'proposal' | 'vote'

/** A validator is slow if its median exceeds twice the others' by this much, which a LAN's jitter never reaches. */
const marginMs = 250
const samplesMin = 3
const samplesMax = 9
const sampleAgeMaxMs = 300_000
/** Votes are sampled at most this often, so that the median covers seconds however fast the chain is. */
const voteIntervalMs = 250
const roundsMax = 1_024

export class ValidatorDelays {
  readonly #options: DelaysOptions
  readonly #rounds = new BoundedMap<Height, Round>(roundsMax)
  readonly #samples: Record<Kind, Map<ValidatorIndex, Sample[]>> = { proposal: new Map(), vote: new Map() }

  constructor(options: DelaysOptions) {
    this.#options = options
  }

  /** Call after each step of the core. A follower measures nothing, because it may get no votes. */
  onStep(input: Input, core: Pick<CoreState, 'context' | 'view' | 'views' | 'commitments'>): void {
    const { height, leaders, voters } = core.context
    if (voters.self === undefined || leaders.length === 0) return
    let round = this.#rounds.get(height)
    if (round === undefined) {
      round = { leader: leaderOf(leaders, 0), voters: new Set() }
      this.#rounds.set(height, round)
    }
    const first = core.views.get(0)
    if (round.turn === undefined) {
      const nowMs = this.#options.elapsedMs()
      if (core.view === 0 && hasQuorumCommitted(core)) round.startedAtMs ??= nowMs
      if (first?.proposal !== undefined) {
        round.proposedAtMs = nowMs
        round.turn = { height, takenAtMs: nowMs, ms: nowMs - (round.startedAtMs ?? nowMs), isMissed: false }
      } else if (first?.nullification !== undefined && round.startedAtMs !== undefined)
        round.turn = { height, takenAtMs: nowMs, ms: undefined, isMissed: true }
      if (round.turn !== undefined) this.#add('proposal', round.leader, round.turn)
      // Votes may overtake the proposal, or the start of the height.
      for (const vote of first?.notarizes.values() ?? []) this.#onVote(vote)
    }
    if (input.kind === 'vote') this.#onVote(input.vote)
    if (input.kind === 'proposal') this.onLateFrame(input, input.proposal.leader)
  }

  /** Call with a frame that came too late to matter. It need not be verified, because it counts only if its author sent
   *  it: a validator can make itself look fast, but nobody else look slow. */
  onLateFrame(frame: Frame, sender: ValidatorIndex): void {
    if (frame.kind === 'vote' && frame.vote.validator === sender) this.#onVote(frame.vote)
    if (frame.kind !== 'proposal' || frame.proposal.view !== 0) return
    const { leader, turn, startedAtMs = 0 } = this.#rounds.get(frame.proposal.height) ?? {}
    if (leader === sender && turn !== undefined) turn.ms ??= this.#options.elapsedMs() - startedAtMs
  }

  /** A validator that cannot keep up skips most votes. Its heartbeat still shows how long it has owed the next one. */
  onHeartbeat({ validator, finalHeight }: { validator: ValidatorIndex; finalHeight: Height }): void {
    const height = finalHeight + 1
    const { proposedAtMs, voters } = this.#rounds.get(height) ?? {}
    // If the chain has not moved on either, the delay may be another validator's fault.
    if (proposedAtMs === undefined || voters?.has(validator) || !this.#rounds.has(height + 1)) return
    const takenAtMs = this.#options.elapsedMs()
    const ms = takenAtMs - proposedAtMs
    if (ms > marginMs) this.#add('vote', validator, { height, takenAtMs, ms, isMissed: false })
  }

  /** The figures of those validators that are online and have been measured. */
  figures(): ReadonlyMap<ValidatorIndex, DelaysView> {
    const [turns, votes] = [this.#recent('proposal'), this.#recent('vote')]
    const slow = new Set([...slowAmong(turns), ...slowAmong(votes)])
    const figures = new Map<ValidatorIndex, DelaysView>()
    for (const validator of new Set([...turns.keys(), ...votes.keys()])) {
      const own = turns.get(validator) ?? []
      const missed = own.filter(({ isMissed }) => isMissed)
      figures.set(validator, {
        isSlow: slow.has(validator),
        // A few timely proposals say nothing about a leader that misses most of its turns.
        proposalMs: delayOf(2 * missed.length > own.length ? missed : own),
        voteMs: delayOf(votes.get(validator) ?? []),
        turns: own.length,
        missedTurns: missed.length,
      })
    }
    return figures
  }

  #onVote({ kind, height, view, validator }: Vote): void {
    const round = this.#rounds.get(height)
    if (kind === 'nullify' || view !== 0 || round === undefined || round.voters.has(validator)) return
    // After a missed turn, there is no time to measure from.
    if (round.turn?.isMissed === true) return
    round.voters.add(validator)
    const takenAtMs = this.#options.elapsedMs()
    const last = this.#samples.vote.get(validator)?.at(-1)
    if (last !== undefined && takenAtMs - last.takenAtMs < voteIntervalMs) return
    const ms = takenAtMs - (round.proposedAtMs ?? takenAtMs)
    this.#add('vote', validator, { height, takenAtMs, ms, isMissed: false })
  }

  #add(kind: Kind, validator: ValidatorIndex, sample: Sample): void {
    const samples = this.#samples[kind]
    samples.set(validator, [...(samples.get(validator) ?? []), sample].slice(-samplesMax))
  }

  /** Leaves out the heights that began before a validator came online: being offline or catching up is not being slow. */
  #recent(kind: Kind): Map<ValidatorIndex, readonly Sample[]> {
    const oldestMs = this.#options.elapsedMs() - sampleAgeMaxMs
    const recent = new Map<ValidatorIndex, readonly Sample[]>()
    for (const [validator, samples] of this.#samples[kind]) {
      const since = this.#options.onlineSince(validator) ?? Number.POSITIVE_INFINITY
      const kept = samples.filter(({ height, takenAtMs }) => height > since && takenAtMs >= oldestMs)
      if (kept.length > 0) recent.set(validator, kept)
    }
    return recent
  }
}

/** The validators whose median delay is far above the others'. A missed turn counts as an infinite delay. The comparison is
 *  relative, so nobody is reported in a network that is slow as a whole. */
function slowAmong(samples: ReadonlyMap<ValidatorIndex, readonly Sample[]>): ValidatorIndex[] {
  const costOf = ({ ms = 0, isMissed }: Sample) => (isMissed ? Number.POSITIVE_INFINITY : ms)
  const medians = [...samples].map(([validator, own]) => ({
    validator,
    own,
    ms: medianOf(own.map(costOf)) ?? 0,
  }))
  medians.sort((a, b) => a.ms - b.ms)
  // Only validators above the middle can be slow, and for each of them this is the median of the others.
  const typical = medians[(medians.length - 2) >> 1]
  if (typical === undefined) return []
  return medians
    .filter(({ own, ms }) => own.length >= samplesMin && ms > 2 * typical.ms + marginMs)
    .map(({ validator }) => validator)
}

function delayOf(samples: readonly Sample[]): number | null {
  const median = medianOf(samples.flatMap(({ ms }) => ms ?? []))
  return median === undefined ? null : Math.round(median)
}

/** The lower median. */
function medianOf(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1]
}
