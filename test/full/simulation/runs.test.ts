// Runs of the simulator: a network without faults makes progress, and the seed determines everything.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { run, generateScenario } from '../../../src/simulation/index.ts'
import { passes, traffic } from '../../simulation/scripted.ts'

test('a network without faults makes all accepted messages final', async () => {
  const { messages, heightsWithMessages } = await passes({ submissions: traffic(20, 200, [0, 1, 2, 3]) })
  assert.equal(messages, 20)
  assert.ok(heightsWithMessages > 10)
})

test('a seed gives one run, bit for bit', async () => {
  const scenario = generateScenario({ seed: 4, validators: 4 })
  const [first, second] = [await run(scenario), await run(scenario)]
  assert.deepEqual(first, second)
})
