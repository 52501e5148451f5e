// Registers tests that run the simulator on a range of seeds, ten seeds per test.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { run, generateScenario, Tally } from '../../src/simulation/index.ts'
import type { FaultModel } from '../../src/types/index.ts'

const seedsPerTest = 10

/** Registers tests for the seeds `first` to `last`. A failure says how to repeat its run. @returns what was tried. */
export function testSeeds(first: number, last: number, faultModel?: FaultModel): Tally {
  const tally = new Tally()
  const chosen = faultModel === undefined ? {} : { faultModel }
  const flags = faultModel === undefined ? '' : ` --fault-model ${faultModel}`
  for (let from = first; from <= last; from += seedsPerTest) {
    const to = Math.min(last, from + seedsPerTest - 1)
    test(`keeps every invariant in seeds ${from} to ${to}${flags}`, async () => {
      for (let seed = from; seed <= to; seed++) {
        const report = await run(generateScenario({ seed, ...chosen }))
        tally.add(report)
        const { violation } = report
        assert.equal(
          violation,
          undefined,
          `seed ${seed} breaks ${violation?.check}: ${violation?.text}\nsee it again: npx diseq simulate${flags} --seed ${seed} --trace`,
        )
      }
    })
  }
  return tally
}

/** As `testSeeds`, for so many seeds that nearly everything comes up. */
export function testManySeeds(first: number, last: number): void {
  const tally = testSeeds(first, last)
  test('has tried faults and Byzantine validators of every kind it knows in these seeds, or nearly', () => {
    const { faults, heightsUnderFaults } = tally.summary()
    assert.ok(Object.keys(faults).length >= 21, Object.keys(faults).join(', '))
    assert.ok(heightsUnderFaults > 100)
  })
}
