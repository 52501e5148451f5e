// The unrestricted search finds the halts behind sentries when they are put back. These are seeds at which it did; the soak
// run searches from fresh ones. If a change to the generator moves them:
// TEST_SEED=1000 node --test --test-name-pattern=NAME test/soak/simulation/mutants.test.ts
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { generateScenario, run } from '../../../src/simulation/index.ts'
import mutants from '../../mutants/areas/relays.ts'
import { patchedEnvironment } from '../../mutants/patch.ts'

const main = join(import.meta.dirname, '../../../src/cli/main.ts')
const seeds = { 'sentry-asks-only-its-validator': 1_109, 'relays-carry-only-the-oldest-batches': 1_205 }

for (const [name, seed] of Object.entries(seeds))
  test(`seed ${seed} halts with the mutant ${name}, and only with it`, async () => {
    assert.equal((await run(generateScenario({ seed }))).violation, undefined)
    const { patch } = mutants.find((each) => each.name === name) ?? assert.fail(`no mutant is called ${name}`)
    const env = { ...process.env, ...patchedEnvironment(patch) }
    const words = [main, 'simulate', '--seed', String(seed), '--no-shrink']
    const { stderr } = spawnSync(process.execPath, words, { encoding: 'utf8', env })
    assert.match(stderr, /violates liveness .* is not final/)
  })
