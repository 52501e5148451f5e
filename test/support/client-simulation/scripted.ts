// Scripted runs: a test states the addresses, the faults and the calls, and the seed only varies latencies.
import assert from 'node:assert/strict'
import { testSeed } from '../seed.ts'
import { type Report, run } from './run.ts'
import type { Scenario, Step } from './scenario.ts'

type Parts = 'chain' | 'writer' | 'reader'
type Script = Partial<Omit<Scenario, Parts>> & { readonly [Part in Parts]?: Partial<Scenario[Part]> }

const program = { addresses: ['node0'], transport: 'http1', timeoutMs: 5_000 } as const

/** Runs a script, and asserts that no rule was broken. By default both programs use only `node0`. */
export async function passes({ chain, writer, reader, ...script }: Script): Promise<Report> {
  const { faults = [], seed = testSeed } = script
  const steps = writer?.steps ?? []
  const endsMs = [...faults.map(({ atMs, forMs }) => atMs + forMs), ...steps.map(({ atMs }) => atMs)]
  const report = await run({
    seed,
    balancer: { nodes: [1, 2], balancing: 'round-robin' },
    ticketlessNodes: [],
    hasTokens: false,
    endsIdle: false,
    faults,
    healMs: Math.max(2_000, ...endsMs) + 1_000,
    ...script,
    chain: {
      ...{ seed, validators: 3, followers: 0, rules: undefined, pruningNodes: [] },
      ...{ batchMaxDelayMs: 5, latencyMs: 20 },
      ...chain,
    },
    writer: { ...program, name: 'writer', isChainGiven: true, fanout: 1, isSpread: false, steps, ...writer },
    reader: { ...program, name: 'reader', kind: 'consume', namespace: 'a', restartsMs: [], ...reader },
  })
  assert.equal(report.violation, undefined, `${report.violation?.check}: ${report.violation?.text}`)
  return report
}

/** A `send` of one message. */
export function send(atMs: number, how: Partial<Extract<Step, { readonly namespace: string }>> = {}): Step {
  return { atMs, kind: 'send', namespace: 'a', count: 1, ...how }
}
