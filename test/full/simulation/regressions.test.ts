// Bugs of the node that the simulator once found. Each test plants a bug again, finds it at its seed, and sees the same
// seed pass without it. Longer runs that once failed follow.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isLong } from '../../support/extent.ts'
import { run, scenarioOf } from '../../../src/simulation/index.ts'
import { withBug } from '../../simulation/plant.ts'
import { everything, searchedIn } from '../../simulation/planted-changes.ts'

/** Shorter than in other runs: these bugs stop a chain at once. */
const settleMs = 60_000

/** Changes of the code or of the generator move the seeds, so the test tries others too. */
const seedsMax = 60

const once: readonly { readonly bug: string; readonly seed: number; readonly breaks: string }[] = [
  { bug: 'once: listed batch dropped', seed: 40, breaks: 'liveness' },
  { bug: 'once: commitment made ahead forgotten', seed: 9, breaks: 'liveness' },
  { bug: 'once: sync believed claims', seed: 3, breaks: 'liveness' },
  { bug: 'once: sync took batches in any order', seed: 102, breaks: 'agreement' },
  { bug: 'once: signing number shared the next write', seed: 1, breaks: 'durability' },
]

for (const { bug, seed, breaks } of once) {
  test(`seed ${seed} shows the bug "${bug}", or another that passes without it`, async (t) => {
    const planted = await withBug(bug)
    for (const tried of [seed, ...Array.from({ length: seedsMax }, (_, at) => at + 1)]) {
      const options = { seed: tried, ...searchedIn(bug) }
      const before = await planted.run({ ...planted.scenarioOf(options), settleMs })
      if (before.violation?.check !== breaks) continue
      t.diagnostic(`found at seed ${tried}`)
      const after = await run(scenarioOf(options))
      assert.equal(after.violation, undefined, after.violation?.text)
      return
    }
    assert.fail(`seeds up to ${seedsMax} break no ${breaks} with the bug`)
  })
}

/** Longer runs that once failed, by a fault of the node, of the checks or of the simulated world. */
const longRuns: readonly { readonly why: string; readonly seed: number; readonly longer: number }[] = [
  {
    why: 'a node notarized three blocks behind, and the votes it rested on were forgotten',
    seed: 1000179,
    longer: 2,
  },
  {
    why: 'the copy of a record that was to be brought back was damaged with the record',
    seed: 2000477,
    longer: 2,
  },
  {
    why: 'a batch came when the height that it was asked for was over, and was thrown away, each height anew',
    seed: 5000453,
    longer: 3,
  },
  {
    why: 'heights were shorter than the patience with a listed batch, which was forgotten with each and never asked for',
    seed: 60000383,
    longer: 3,
  },
  {
    why: 'a liar handed a batch over after half a minute, and the block was a tenth of a second old when it was looked for',
    seed: 7084,
    longer: 1,
  },
  {
    why: 'a node far away was five blocks behind a chain that a liar kept moving, and three were allowed',
    seed: 20000598,
    longer: 3,
  },
  {
    why: 'the power took the last note of the signing number, then an old copy of the record was put back: a liar by D3',
    seed: 40003979,
    longer: 3,
  },
  {
    why: 'a validator that is a quorum alone lost its record, and with it the signature of a block that it had notarized',
    seed: 26122774,
    longer: 1,
  },
]

for (const { why, ...options } of longRuns.filter(({ longer }) => isLong || longer < 3)) {
  test(`seed ${options.seed} passes: ${why}`, async () => {
    const { violation } = await run(scenarioOf({ ...options, ...everything }))
    assert.equal(violation, undefined, violation?.text)
  })
}

// Seed 4000134 with `longer: 3` failed because the time to settle did not grow with the number of messages. The run itself
// takes too long for this file.
test('a longer run has longer to settle', () => {
  const { settleMs: longer } = scenarioOf({ seed: 4000134, longer: 3 })
  assert.equal(longer, 3 * scenarioOf({ seed: 4000134 }).settleMs)
})
