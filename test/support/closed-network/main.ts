// Simulates closed networks: `node test/support/closed-network/main.ts FIRST_SEED COUNT`. Without a count, it traces one.
import { errorMessage } from '../../../src/util/errors.ts'
import { runSeed } from './seeded.ts'

const [first = 1, count] = process.argv.slice(2).map(Number)
const totals = { passed: 0, failed: 0, attempts: 0, stateSyncs: 0 }
for (let seed = first; seed < first + (count ?? 1); seed++) {
  try {
    const { attempts, stateSyncs } = await runSeed(seed, count === undefined ? console.log : undefined)
    totals.passed += 1
    totals.attempts += attempts
    totals.stateSyncs += stateSyncs
  } catch (error) {
    console.log(`seed ${seed}: ${errorMessage(error)}`)
    totals.failed += 1
    process.exitCode = 1
  }
}
console.log(JSON.stringify(totals))
