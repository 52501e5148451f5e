// Statistics over recent blocks.
import type { HeightSummary, Phase } from '../data/replies.ts'

/** The phases of consensus in order, with their labels. */
export const phaseNames: readonly (readonly [Phase, string])[] = [
  ['collect', 'Collect'],
  ['propose', 'Propose'],
  ['notarize', 'Notarize'],
  ['finalize', 'Finalize'],
  ['store', 'Store'],
]

/** Milliseconds from the first pool commitment until the block is stored; undefined if the node missed a phase. */
export function timeToFinality(phases: HeightSummary['phases']): number | undefined {
  if (phases === null) return undefined
  let total = 0
  for (const [phase] of phaseNames) {
    const ms = phases[phase]
    // The store phase is only measured when the next height starts.
    if (ms === undefined && phase !== 'store') return undefined
    total += ms ?? 0
  }
  return total
}

/** Nearest-rank percentile; undefined for an empty list. */
export function percentile(values: readonly number[], share: number): number | undefined {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.max(0, Math.ceil(sorted.length * share) - 1)]
}

export interface PhasePercentiles {
  readonly name: string
  readonly p50: number | undefined
  readonly p99: number | undefined
}

/** One row per phase, then the total. */
export function phasePercentiles(blocks: readonly HeightSummary[]): readonly PhasePercentiles[] {
  const row = (name: string, values: readonly number[]): PhasePercentiles => ({
    name,
    p50: percentile(values, 0.5),
    p99: percentile(values, 0.99),
  })
  const phases = phaseNames.map(([phase, name]) =>
    row(
      name,
      blocks.flatMap((block) => block.phases?.[phase] ?? []),
    ),
  )
  return [
    ...phases,
    row(
      'Total',
      blocks.flatMap((block) => timeToFinality(block.phases) ?? []),
    ),
  ]
}

const rateWindowMs = 60_000

/** Messages and blocks per second over the last minute, or over as much of it as `blocks` covers.
 *  @param blocks consecutive and ascending, ending at the latest block. */
export function throughput(
  blocks: readonly HeightSummary[],
  now: number,
): { messages: number; blocks: number } {
  const [oldest] = blocks
  const since = Math.max(now - rateWindowMs, oldest === undefined || oldest.height === 1 ? 0 : oldest.time)
  const recent = blocks.filter(({ time }) => time > since)
  const seconds = Math.max(1, (now - since) / 1_000)
  return {
    messages: recent.reduce((sum, { messageCount }) => sum + messageCount, 0) / seconds,
    blocks: recent.length / seconds,
  }
}
