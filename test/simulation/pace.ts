// Measures the pace of simulated validators that have a node's default settings, apart from their block intervals.
import type { FinalBlock } from '../../src/core/codec/index.ts'
import { defaultConfig } from '../../src/state/home/config.ts'
import type { Submission } from '../../src/simulation/index.ts'
import { Random } from '../support/random.ts'
import { testSeed } from '../support/seed.ts'
import { passes, type Script, sent } from './scripted.ts'

/** `null` is the default pace. */
export const all = (intervalMs: number | null): (number | null)[] => Array(4).fill(intervalMs)
export const startMs = 2_000

/** Random arrivals at the first three nodes. */
export function load(perSecond: number, seconds: number): Submission[] {
  const random = new Random(testSeed)
  const submissions: Submission[] = []
  for (let atMs = startMs; atMs < startMs + 1_000 * seconds; atMs += 1 + random.below(2_000 / perSecond))
    submissions.push(sent(atMs, random.below(3)))
  return submissions
}

export async function measure(
  blockIntervalsMs: (number | null)[],
  submissions: Submission[],
  script: Script = {},
) {
  const submitted = new Map<string, { node: number; atMs: number }>()
  const latenciesMs: number[] = []
  const blocks: (FinalBlock & { atMs: number })[] = []
  const requests: { from: number; kind: string }[] = []
  await passes(
    {
      powers: blockIntervalsMs.map(() => 1),
      blockIntervalsMs,
      submissions,
      healMs: submissions.at(-1)?.atMs ?? 0,
      distance: { kind: 'uniform', minMs: 0.5, maxMs: 2 },
      hardware: { syncMs: 2 },
      hasImmediateTries: true,
      holdsCommitments: true,
      omitsCertificates: true,
      ...script,
      settings: { ...defaultConfig(), ...script.settings },
    },
    {
      onAccepted(node, _, ids, atMs) {
        for (const id of ids) submitted.set(id, { node, atMs })
      },
      onFinal(node, atMs, { final, messageIds }) {
        if (node === 0) blocks.push({ ...final, atMs })
        for (const message of messageIds.map((id) => submitted.get(id)))
          if (message?.node === node) latenciesMs.push(atMs - message.atMs)
      },
      onCarried(from, _to, _sizeBytes, kind) {
        if (blocks.length > 0 && /^(?!status).*request/.test(kind)) requests.push({ from, kind })
      },
    },
  )
  const later = blocks.slice(blocks.length >> 1)
  const missedBy = (node: number) =>
    later.filter(({ block }) => block.commitments.every(({ validator }) => validator !== node)).length
  latenciesMs.sort((a, b) => a - b)
  return {
    requests,
    p50Ms: latenciesMs[latenciesMs.length >> 1] ?? Number.NaN,
    maxMs: Math.max(...latenciesMs),
    batchesPerBlock: later.reduce((sum, { batches }) => sum + batches.length, 0) / later.length,
    failedViews: blocks.filter(({ finalization }) => finalization.view > 0).length,
    /** In the second half of the run, as are the shares of blocks that each validator missed. */
    everyMs: ((later.at(-1)?.atMs ?? Number.NaN) - (later[0]?.atMs ?? Number.NaN)) / (later.length - 1),
    missed: blockIntervalsMs.map((_, node) => missedBy(node) / later.length),
  }
}
