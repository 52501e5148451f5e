// Reduction of a failing run to the smallest one that still fails the same check.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withBug } from '../../simulation/plant.ts'

test('cuts a failing run down to what it needs to fail', async () => {
  const { run, scenarioOf, shrink } = await withBug('pool-commitment-not-persisted')
  const scenario = scenarioOf({ seed: 4 })
  const report = await run(scenario)
  assert.equal(report.violation?.check, 'durability')
  const shrunk = await shrink(scenario, report, { runsMax: 60 })
  assert.equal(shrunk.report.violation?.check, 'durability')
  assert.ok(scenario.faults.length > 0)
  assert.deepEqual(shrunk.scenario.faults, [], 'the first commitment shows it')
  assert.ok(shrunk.scenario.submissions.length < scenario.submissions.length / 4)
})
