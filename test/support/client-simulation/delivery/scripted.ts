// Scripted delivery runs: a test states the traffic, the faults and the calls, and the seed only varies latencies.
import assert from 'node:assert/strict'
import { testSeed } from '../../seed.ts'
import type { ChainPlan } from '../scenario.ts'
import { type DeliveryReport, runDelivery } from './run.ts'
import { type ApplicationPlan, type DeliveryScenario, plainWorld } from './scenario.ts'

interface Script extends Partial<Omit<DeliveryScenario, 'chain' | 'applications'>> {
  readonly chain?: Partial<ChainPlan>
  readonly application: Pick<ApplicationPlan, 'addresses' | 'steps'> & Partial<ApplicationPlan>
}

/** Runs a script, and asserts that no rule was broken. By default an era has 16 blocks, `node0` is the only validator,
 *  `node1` an archive and `node2` a pruning node. With the variable `TRACE`, it prints every event. */
export async function delivers({
  chain,
  application,
  seed = testSeed,
  ...script
}: Script): Promise<DeliveryReport['counts']> {
  const { violation, counts } = await runDelivery(
    {
      ...plainWorld,
      seed,
      balancer: { nodes: [1, 2], balancing: 'round-robin' },
      traffic: [],
      faults: [],
      losses: [],
      clocks: [],
      temper: 'literal',
      ...script,
      chain: {
        ...{ seed, validators: 1, followers: 2, pruningNodes: [2], rules: { protocol: 4, eraBlocks: 16 } },
        ...{ batchMaxDelayMs: 5, latencyMs: 10 },
        ...chain,
      },
      applications: [
        { name: 'k', transport: 'http1', timeoutMs: 5_000, fanout: 1, isSpread: false, ...application },
      ],
    },
    { onTrace: process.env.TRACE === undefined ? undefined : console.log },
  )
  assert.equal(violation, undefined, `${violation?.check}: ${violation?.text}`)
  return counts
}
