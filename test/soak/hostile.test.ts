// Real faults, from a plan that TEST_SEED determines, for long enough to judge the growth of memory.
import { test } from 'node:test'
import { memoryUptimeMinMs } from '../hostile/flatness.ts'
import { whatIsMissing } from '../hostile/namespaces.ts'
import { assertSurvivesFaults } from '../hostile/testing.ts'
import { testSeed } from '../support/seed.ts'

const skip = whatIsMissing() ?? false
// The witness may restart in the first third of a plan, which also allows more time for recovery than most rounds take.
const minutes = (2.5 * memoryUptimeMinMs) / 60_000

test(`a network survives ${minutes} minutes of faults, and leaks neither memory nor files`, { skip }, (t) =>
  assertSurvivesFaults(t, { ground: 'namespaces', minutes, seed: testSeed }),
)
