// Scripted scenarios. The test states the network, its faults and its messages; the seed only varies latencies within
// their bounds, disk timing and the leader order. A scripted test must pass with every TEST_SEED.
import assert from 'node:assert/strict'
import { defaultLimits } from '../../src/core/codec/index.ts'
import {
  type Fault,
  type RunOptions,
  type RunReport,
  run,
  type Scenario,
  type Submission,
} from '../../src/simulation/index.ts'
import { testSeed } from '../support/seed.ts'

export type Script = Partial<Omit<Scenario, 'settings' | 'limits'>> & {
  readonly settings?: Partial<Scenario['settings']>
  readonly limits?: Partial<Scenario['limits']>
}

/** By default four honest validators of equal power on a fast network, without faults or messages. */
export function scripted({ settings, limits, ...script }: Script = {}): Scenario {
  return {
    seed: testSeed,
    powers: [1, 1, 1, 1],
    faultModel: 'byzantine',
    hasRealCrypto: false,
    distance: { kind: 'uniform', minMs: 5, maxMs: 6 },
    clockOffsetsMs: [],
    observers: 0,
    incoming: 0,
    plannedChanges: [],
    byzantine: [],
    faults: [],
    submissions: [],
    healMs: 9_000,
    settleMs: 240_000,
    ...script,
    limits: { ...defaultLimits, ...limits },
    settings: {
      viewTimeoutMs: 400,
      viewTimeoutMinMs: 30_000,
      viewTimeoutCapMs: 8_000,
      finalizeTimeoutMs: 300,
      proposalGraceMs: 20,
      emptyBlockIntervalMs: 0,
      statusIntervalMs: 2_000,
      poolMaxBytes: 64 * 1024 * 1024,
      poolMaxBatches: 2_000,
      batchMaxDelayMs: 0,
      batchMaxBytes: 4_096,
      backlogMaxMs: 4_000,
      ...settings,
    },
  }
}

/** Runs a script, and asserts that its faults were injected and that no invariant broke. */
export async function passes(
  script: Script,
  options: RunOptions = {},
): Promise<RunReport & { readonly trace: readonly string[] }> {
  const trace: string[] = []
  const report = await run(scripted(script), { ...options, trace: (line) => trace.push(line) })
  assert.equal(report.violation, undefined, `seed ${report.seed}: ${report.violation?.text}`)
  for (const { kind } of script.faults ?? []) assert.ok(report.faults[kind], `no ${kind} was injected`)
  return { ...report, trace }
}

/** One message, submitted to a node. */
export function sent(atMs: number, node: number): Submission {
  return { atMs, node, messages: [{ timestamp: atMs, data: Buffer.from(`${node} at ${atMs}`) }] }
}

/** `count` messages, one every `everyMs` from 200 ms on, submitted to the nodes in turn. */
export function traffic(count: number, everyMs: number, nodes: readonly number[]): Submission[] {
  return Array.from({ length: count }, (_, at) => sent(200 + everyMs * at, nodes[at % nodes.length] ?? 0))
}

/** Kills a node's process; by default at once, and without a power loss. */
export function crash(
  node: number,
  atMs: number,
  forMs: number,
  how: Partial<Extract<Fault, { kind: 'crash' }>> = {},
): Fault {
  return { kind: 'crash', node, atMs, forMs, moment: 'now', skip: 0, losesPower: false, ...how }
}

/** A short run, and then a long-range attack on eight nodes. The seed also chooses the network. */
export function longRangeAttack(seed: number): Scenario {
  return scripted({
    seed,
    powers: Array(1 + (seed % 3)).fill(1),
    faultModel: seed % 5 === 0 ? 'crash' : 'byzantine',
    genesisRules: seed % 4 === 0 ? undefined : { protocol: 2, eraBlocks: 3 + (seed % 4) },
    submissions: [sent(200, 0)],
    healMs: 500,
    longRangeVictims: 8,
  })
}
