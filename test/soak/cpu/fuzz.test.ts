// Fuzzes every decoder and route with a larger budget than `npm test`. TEST_SEED and FUZZ_RUNS set seed and budget.
import { test } from 'node:test'
import { fuzz } from '../../support/bad-input/fuzz.ts'
import { routesTarget } from '../../support/bad-input/fuzz-routes.ts'
import { fuzzTargets } from '../../support/bad-input/fuzz-targets.ts'
import { testSeed } from '../../support/seed.ts'

const seed = testSeed
const runs = Number(process.env.FUZZ_RUNS ?? 100_000)

for (const target of await fuzzTargets()) {
  test(`${runs} inputs that are mostly no ${target.name} do no harm (seed ${seed})`, async (t) => {
    const { kept, blocks } = await fuzz(target, { runs, seed })
    t.diagnostic(`${blocks} blocks of source reached, ${kept} inputs kept`)
  })
}

test(`${runs / 10} requests are answered as the document says (seed ${seed})`, async (t) => {
  await fuzz(routesTarget(t), { runs: runs / 10, seed })
})
