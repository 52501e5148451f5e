// Several processes share the seeds. The sums equal those of one process, because a seed gives the same run everywhere.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { run, generateScenario, Tally } from '../../../src/simulation/index.ts'

const main = fileURLToPath(new URL('../../../src/cli/main.ts', import.meta.url))

test('two processes that share seeds find what one finds', async () => {
  const tally = new Tally()
  for (let seed = 3; seed < 5; seed++) tally.add(await run(generateScenario({ seed, longer: 2 })))
  const words = ['simulate', '--seed', '3', '--count', '2', '--longer', '2', '--jobs', '2', '--json']
  const { stdout } = await promisify(execFile)(process.execPath, [main, ...words])
  assert.deepEqual(JSON.parse(stdout), JSON.parse(JSON.stringify(tally.summary())))
})

test('longer runs have as many more faults and messages', () => {
  const [plain = [], longer = []] = [1, 3].map((longer) =>
    Array.from({ length: 20 }, (_, seed) => generateScenario({ seed, longer, faults: ['crash', 'clock'] })),
  )
  assert.deepEqual(
    longer.map(({ healMs }) => healMs),
    plain.map(({ healMs }) => 3 * healMs),
  )
  for (const list of ['faults', 'submissions'] as const)
    assert.ok(
      longer.flatMap((each) => each[list]).length > 2 * plain.flatMap((each) => each[list]).length,
      list,
    )
})

test('the command runs the topology that it is given, but not in the synchronous model', async () => {
  const words = [main, 'simulate', '--seed', '5', '--topology', 'chains', '--liveness', '--json']
  const { stdout } = await promisify(execFile)(process.execPath, words)
  const report = await run(generateScenario({ seed: 5, topology: 'chains', isLivenessMode: true }))
  assert.deepEqual(JSON.parse(stdout), JSON.parse(JSON.stringify(report)))
  const refused = promisify(execFile)(process.execPath, [...words, '--fault-model', 'synchronous'])
  await assert.rejects(refused, { code: 2, stderr: /do not apply to the synchronous model/ })
})
