// The simulator can still find each mutant by itself, from fresh seeds. This tests its faults and checks, not the node.
// A soak run takes a sample without the slow searches. For all: node --test test/soak/simulation/mutants.test.ts
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { mutants } from '../../mutants/index.ts'
import { patchedEnvironment } from '../../mutants/patch.ts'
import { isLong } from '../../support/extent.ts'
import { soakSample } from '../../support/sample.ts'
import { testSeed } from '../../support/seed.ts'
import { searches } from './searches.ts'

/** These need so many seeds that each can take minutes. */
const slow = [
  'view-timer-on-any-vote',
  'nobody-need-be-alive',
  'sync-not-verifying',
  'pool-lost-in-repair',
  'listed-batch-dropped',
  'incoming-alone-are-alive',
  'set-of-a-notarized-block',
  'strong-finalize-without-end',
]

const eligible = Object.entries(searches).filter(([name]) => !(isLong && slow.includes(name)))

for (const [name, search] of soakSample(eligible, 1 / 8))
  test(`a random search finds ${name}`, async (t) => {
    const { patch } = mutants.find((each) => each.name === name) ?? assert.fail(`no mutant is called ${name}`)
    const found = execFileSync(process.execPath, [join(import.meta.dirname, 'searches.ts'), name], {
      encoding: 'utf8',
      env: { ...process.env, ...patchedEnvironment(patch) },
    })
    assert.notEqual(found, '', `${search.seedsMax} seeds from ${testSeed} on pass with the mutant`)
    const { seed, broken } = JSON.parse(found)
    t.diagnostic(`after ${seed - testSeed + 1} seeds: ${broken.slice(0, 120)}`)
    assert.equal(await search.run(seed), undefined, `seed ${seed} fails without the mutant too`)
  })
