import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { needsOf, runs } from '../../../bench/scale/sizing.ts'
import { sizingMethod, withSizingTable } from '../../../bench/scale/sizing-text.ts'

test('the model of what a node needs is within a quarter of every recorded run', () => {
  for (const run of runs)
    for (const figure of ['cores', 'megabits'] as const)
      assert.ok(
        Math.abs(needsOf(run)[figure] / run[figure] - 1) < 0.25,
        `${figure} of ${JSON.stringify(run)}`,
      )
})

test('the pages about scale and installation show the current model', () => {
  const [scale, install] = ['internals/scale.md', 'run/install.md'].map((path) =>
    readFileSync(new URL(`../../../docs/${path}`, import.meta.url), 'utf8'),
  )
  assert.ok(scale.includes(sizingMethod()))
  assert.equal(withSizingTable(install), install)
  assert.throws(() => withSizingTable('# Installation'), /lacks a region/)
})
