// Generated scenarios must be feasible: the run of an impossible change request reports a false liveness violation.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { generateScenario } from '../../../src/simulation/generate.ts'

test('no scenario requests another era length than that of its genesis', () => {
  for (let seed = 1; seed <= 700; seed += 1) {
    const { genesisRules, plannedChanges } = generateScenario({ seed })
    const length = genesisRules?.eraBlocks
    if (length === undefined) continue
    for (const { eraBlocks = length } of plannedChanges) assert.equal(eraBlocks, length, `seed ${seed}`)
  }
})
