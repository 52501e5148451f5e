// Slow validators cost little more than offline ones, and the rule that ensures it costs honest networks nothing
// (protocol V10). The soak run searches further, on more networks; so does bench/slow-validators.ts.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultConfig } from '../../../src/home/config.ts'
import { measureLatency, type Setup, searchSlowness, severityOf } from '../../../src/simulation/index.ts'
import { isLong } from '../../support/extent.ts'
import { testSeed } from '../../support/seed.ts'

const settings = defaultConfig()
const networks = isLong
  ? [4, 10].flatMap((validators) => ['lan', 'regions'].map((network) => ({ validators, network })))
  : [{ validators: 4, network: 'lan' }]

for (const { validators, network } of networks) {
  const setup = {
    seed: testSeed,
    settings,
    validators,
    network,
    load: 'busy',
    // Long enough for each member of a coalition to spend its one full timeout.
    warmUpBlocks: validators === 4 ? 50 : 400,
    blocks: isLong ? 300 : 50,
  } as Setup

  test(`slow validators meet the target: ${validators} validators, ${network}`, async () => {
    for await (const trial of searchSlowness(setup, isLong ? 10 : 0))
      assert.ok(severityOf(trial) <= 1, `seed ${testSeed}: ${JSON.stringify(trial)}`)
  })

  test(`honest validators lose at most 3% against fixed timeouts: ${validators} validators, ${network}`, async () => {
    const fixed = { ...settings, viewTimeoutMinMs: settings.viewTimeoutMs }
    const before = await measureLatency({ ...setup, settings: fixed, blocks: 300 }, { kind: 'none' })
    const { p50Ms } = await measureLatency({ ...setup, blocks: 300 }, { kind: 'none' })
    assert.ok(p50Ms <= 1.03 * before.p50Ms, `seed ${testSeed}: ${p50Ms} ms instead of ${before.p50Ms}`)
  })
}
