// Prints the first random schedule in which the consensus core breaks a rule of spec/, if any does.
// node test/support/voting/broken-rule.ts voting|synchronous RULE
import { testSeed } from '../seed.ts'
import { runSchedule } from './schedules.ts'
import { runSynchronousHeight } from './synchronous-search.ts'

const seedsMax = 20_000
const [file, rule = ''] = process.argv.slice(2)

function failureIn(seed: number): string | undefined {
  if (file === 'synchronous') return runSynchronousHeight(seed, { promise: rule }).broken
  try {
    runSchedule(seed)
    return undefined
  } catch (error) {
    return String(error)
  }
}

for (let count = 1; count <= seedsMax; count++) {
  const failure = failureIn(testSeed + count - 1)
  if (!failure?.includes(`breaks rule ${rule};`)) continue
  console.log(`after ${count} schedules: ${failure.split(';')[0]}`)
  break
}
