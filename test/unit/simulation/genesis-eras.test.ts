// Generated scenarios must be feasible: the run of an impossible change request reports a false liveness violation.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { enableEras } from '../../../src/simulation/combined-scenarios/combined-scenario.ts'
import { type GenerateOptions, generateScenario } from '../../../src/simulation/generate.ts'

test('no scenario requests another era length than that of its genesis', () => {
  for (let seed = 1; seed <= 700; seed += 1) {
    const { genesisRules, plannedChanges } = generateScenario({ seed })
    const length = genesisRules?.eraBlocks
    if (length === undefined) continue
    for (const { eraBlocks = length } of plannedChanges) assert.equal(eraBlocks, length, `seed ${seed}`)
  }
})

test('many runs switch to protocol 4, and nearly all in the group "upgrade"', () => {
  const switching = (options: Partial<GenerateOptions> = {}) =>
    Array.from({ length: 100 }, (_, at) => generateScenario({ seed: 1 + at, ...options })).filter(
      ({ genesisRules, plannedChanges }) =>
        genesisRules?.protocol !== 4 && plannedChanges?.some(({ protocol }) => protocol === 4),
    ).length
  assert.ok(switching() >= 15)
  assert.ok(switching({ faults: ['upgrade'] }) >= 90)
})

test('a request that enables eras does not lower the protocol of genesis', () => {
  const scenario = { ...generateScenario({ seed: 1 }), genesisRules: { protocol: 4 } }
  assert.equal(enableEras(scenario, 7).plannedChanges?.[0]?.protocol, 4)
})
