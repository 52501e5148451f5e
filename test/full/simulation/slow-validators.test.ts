// Slow validators cost little more than offline ones, and the rule that ensures it costs honest networks nothing
// (protocol V10). The soak run searches further, on more networks; so does bench/slow-validators.ts.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultConfig } from '../../../src/state/home/config.ts'
import {
  measureLatency,
  type Setup,
  searchSlowness,
  severityOf,
  startingCases,
} from '../../../src/simulation/index.ts'
import { isLong } from '../../support/extent.ts'
import { soakSample } from '../../support/sample.ts'
import { testSeed } from '../../support/seed.ts'

const settings = defaultConfig()
const [network] = soakSample(['lan', 'regions'], 1 / 2)
const blocks = isLong ? 300 : 50

for (const validators of isLong ? [4, 10] : [4]) {
  // Long enough for each member of a coalition to spend its one full timeout. With some seeds, even a sole member
  // does so only after block 50.
  const warmUpBlocks = isLong ? 400 : 50
  const setup = { seed: testSeed, settings, validators, network, load: 'busy', warmUpBlocks, blocks } as Setup

  test(`slow validators meet the target: ${validators} validators, ${network}`, async () => {
    // Each trial among ten takes a minute.
    const starts = soakSample(Object.values(startingCases(testSeed)), validators === 4 ? 1 : 1 / 8)
    for await (const trial of searchSlowness(setup, isLong && validators === 4 ? 10 : 0, starts))
      assert.ok(severityOf(trial) <= 1, `seed ${testSeed}: ${JSON.stringify(trial)}`)
  })

  test(`honest validators lose at most 3% against fixed timeouts: ${validators} validators, ${network}`, async () => {
    const fixed = { ...settings, viewTimeoutMinMs: settings.viewTimeoutMs }
    // With a fresh seed, two medians of 300 blocks can differ by 3% by chance.
    const honest = { ...setup, blocks: isLong ? 1_200 : 300 }
    const before = await measureLatency({ ...honest, settings: fixed }, { kind: 'none' })
    const { p50Ms } = await measureLatency(honest, { kind: 'none' })
    assert.ok(p50Ms <= 1.03 * before.p50Ms, `seed ${testSeed}: ${p50Ms} ms instead of ${before.p50Ms}`)
  })
}
