// Registers tests that run the simulator on a range of seeds, ten seeds per test.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { generateScenario, type RunReport, run, Tally } from '../../src/simulation/index.ts'
import type { FaultModel } from '../../src/core/types/index.ts'

const seedsPerTest = 10

const flagsOf = (faultModel?: FaultModel) => (faultModel === undefined ? '' : ` --fault-model ${faultModel}`)

/** Asserts that a seed keeps every invariant. A failure says how to repeat its run. */
export async function checkSeed(seed: number, faultModel?: FaultModel): Promise<RunReport> {
  const report = await run(generateScenario(faultModel === undefined ? { seed } : { seed, faultModel }))
  const { violation } = report
  const again = `npx diseq simulate${flagsOf(faultModel)} --seed ${seed} --trace`
  assert.equal(
    violation,
    undefined,
    `seed ${seed} breaks ${violation?.check}: ${violation?.text}\nsee it again: ${again}`,
  )
  return report
}

/** Registers tests for the seeds `first` to `last`. @returns what was tried. */
export function testSeeds(first: number, last: number, faultModel?: FaultModel): Tally {
  const tally = new Tally()
  for (let from = first; from <= last; from += seedsPerTest) {
    const to = Math.min(last, from + seedsPerTest - 1)
    test(`keeps every invariant in seeds ${from} to ${to}${flagsOf(faultModel)}`, async () => {
      for (let seed = from; seed <= to; seed++) tally.add(await checkSeed(seed, faultModel))
    })
  }
  return tally
}
