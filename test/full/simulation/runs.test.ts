// Runs of the simulator: a network without faults makes progress, and the seed determines everything.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { run, generateScenario, Tally } from '../../../src/simulation/index.ts'
import { passes, scripted, traffic } from '../../simulation/scripted.ts'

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

test('a generated run that leaves nothing to check is counted as vacuous, and only a script fails for it', async () => {
  const tally = new Tally()
  tally.add(await run({ ...generateScenario({ seed: 1, validators: 1, faults: [] }), submissions: [] }))
  assert.match(tally.line, /^1 seeds \(1 vacuous\), .* violations 0$/)
  assert.equal((await run(scripted())).violation?.check, 'vacuous')
})
