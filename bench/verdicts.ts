// The checks behind the benchmarks' exit codes. test/unit/bench/verdicts.test.ts plants an error for each.
import type { StageFigures } from '../src/cli/load/index.ts'
import { describeVerdict, exitCodeOf, type Verdict } from '../test/hostile/verdict.ts'
import type { Figures, Overload } from './overload/run.ts'

const messageCounts = ['accepted', 'failedRequests', 'missing', 'doubled'] as const
type MessageCounts = Pick<StageFigures, (typeof messageCounts)[number]>

const overloadGoals = { peakMiB: 800, gapMs: 5_000 }
const connectedShareMin = 0.9

/** Prints every verdict but the passes, and sets the exit code. */
export function conclude(verdicts: readonly Verdict[]): void {
  for (const verdict of verdicts) if (verdict.result !== 'pass') console.error(describeVerdict(verdict))
  process.exitCode = exitCodeOf(verdicts)
}

/** A failure counts even if too little was measured for a pass. */
function verdictOf(text: string, { hasFailed = false, isMeasured = true }): Verdict {
  return { result: hasFailed ? 'fail' : isMeasured ? 'pass' : 'none', text }
}

export function judgeMessages(stages: readonly MessageCounts[]): Verdict {
  const [accepted = 0, failed, missing, doubled] = messageCounts.map((count) =>
    stages.reduce((sum, stage) => sum + stage[count], 0),
  )
  const text = `${accepted} messages accepted, ${missing} missing, ${doubled} doubled; ${failed} requests failed`
  const hasFailed = [failed, missing, doubled].some((count) => count !== 0)
  return verdictOf(text, { hasFailed, isMeasured: accepted > 0 })
}

/** @throws unless the network took the load, and finalized each message once. Only the rate `max` may be refused. */
export function requireKeptUp(stage: MessageCounts & Pick<StageFigures, 'offered' | 'refused'>): void {
  if (stage.refused > 0 && stage.offered !== 'max')
    throw new Error(`the network did not keep up with ${stage.offered}/s`)
  const verdict = judgeMessages([stage])
  if (verdict.result !== 'pass') throw new Error(describeVerdict(verdict))
}

/** A side without CPU time makes the ratio zero or infinite. */
export function judgeCost(ratio: number, ratioMax: number): Verdict {
  return verdictOf(`the ratio of CPU times is ${ratio.toFixed(3)}, and may be at most ${ratioMax}`, {
    hasFailed: !(ratio <= ratioMax),
    isMeasured: ratio > 0 && Number.isFinite(ratio),
  })
}

export function judgeOverload(
  { loads, isHalted, durationMs }: Pick<Overload, 'loads' | 'isHalted' | 'durationMs'>,
  { isAlive, peakMiB, probeCount, lateProbeCount, responses, chain }: Figures,
): Verdict[] {
  const accepted = responses[202] ?? 0
  const gapMs = chain?.longestGapMs ?? Number.NaN
  const progress = verdictOf(`the longest gap between blocks was ${gapMs} of ${durationMs} ms`, {
    hasFailed: !(gapMs < overloadGoals.gapMs),
    isMeasured: gapMs >= 0 && durationMs > overloadGoals.gapMs,
  })
  return [
    verdictOf(`the node ${isAlive ? 'survived' : 'died'}`, { hasFailed: !isAlive }),
    verdictOf(`its memory peaked at ${peakMiB} MiB`, {
      hasFailed: !(peakMiB > 0 && peakMiB < overloadGoals.peakMiB),
    }),
    verdictOf(`${lateProbeCount} of ${probeCount} probes were late`, {
      hasFailed: !(probeCount > 0 && lateProbeCount === 0),
    }),
    // Requests that the node rejects as invalid are no load.
    verdictOf(`it accepted ${accepted} arrays`, {
      isMeasured: accepted > 0 || loads.every((load) => load === 'readers'),
    }),
    ...(isHalted ? [] : [progress]),
  ]
}

export function judgeFlood(seen: {
  readonly peers: number
  /** The fewest at any validator, before or after the flood. */
  readonly connected: number
  /** Links that have finished a round of the flood. */
  readonly served: number
  /** Times to finality by phase; infinite for a message that did not become final. */
  readonly timesMs: Readonly<Record<string, readonly number[]>>
}): Verdict[] {
  const connectedMin = Math.ceil(connectedShareMin * seen.peers)
  return [
    verdictOf(`the figures need ${connectedMin} connected peers. Use a quiet machine, or a lower --nice.`, {
      hasFailed: !(seen.connected >= connectedMin),
    }),
    verdictOf(`${seen.served} links delivered their input`, { isMeasured: seen.served > 0 }),
    ...Object.entries(seen.timesMs).map(([phase, times]) => {
      const [final, isMeasured] = [times.filter(Number.isFinite).length, times.length > 0]
      const text = `${phase}: ${final} of ${times.length} messages became final`
      return verdictOf(text, { hasFailed: isMeasured && final === 0, isMeasured })
    }),
  ]
}

/** @param severities of all trials; above 1 for one that misses the target. */
export function judgeSlowness(validators: number, severities: readonly number[]): Verdict {
  const slow = Math.floor((validators - 1) / 3)
  const missed = severities.filter((severity) => !(severity <= 1)).length
  const text = `with ${slow} of ${validators} validators slow, ${missed} of ${severities.length} trials missed the target`
  return verdictOf(text, { hasFailed: missed > 0, isMeasured: slow > 0 && severities.length > 0 })
}
