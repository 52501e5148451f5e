// Fuzzes every decoder of untrusted bytes with a small budget. test/soak has a larger one.
import { test } from 'node:test'
import { fuzz } from '../../support/bad-input/fuzz.ts'
import { fuzzTargets } from '../../support/bad-input/fuzz-targets.ts'
import { testSeed } from '../../support/seed.ts'

const runs = 1_000

for (const target of await fuzzTargets()) {
  test(`bytes that are no ${target.name} are refused without harm, whatever they are`, async () => {
    await fuzz(target, { runs, seed: testSeed })
  })
}
