import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { needsOf, runs } from '../../../bench/scale/sizing.ts'
import { sizingText } from '../../../bench/scale/sizing-text.ts'

test('the model of what a node needs is within a quarter of every recorded run', () => {
  for (const run of runs)
    for (const figure of ['cores', 'megabits'] as const)
      assert.ok(
        Math.abs(needsOf(run)[figure] / run[figure] - 1) < 0.25,
        `${figure} of ${JSON.stringify(run)}`,
      )
})

test('the page about scale shows the current model', () => {
  assert.ok(
    readFileSync(new URL('../../../docs/internals/scale.md', import.meta.url), 'utf8').includes(sizingText()),
  )
})
