// A short form of bench/overload.ts, which also measures how quickly the node responds. The work that a probe waits for
// is bounded in test/full/cpu/overload.test.ts.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { overload } from '../../../bench/overload/run.ts'
import '../../support/command.ts'

const mix = { loads: ['tiny', 'large', 'readers'], durationMs: 6_000 } as const
/** Only a node that starves them takes this long. The runner gives this file the whole machine. */
const starvedMs = 20_000

function assertSurvived({ isAlive, responses, slowestProbeMs }) {
  assert.ok(isAlive)
  assert.deepEqual(Object.keys(responses), ['202', '503'])
  assert.ok(slowestProbeMs < starvedMs, `a probe took ${slowestProbeMs} ms`)
}

test('an overloaded validator stays below 800 MiB of 1 GB, votes, and serves probes and a small writer', async (t) => {
  const figures = await overload({ ...mix, isHalted: false, limitMiB: 1_024 })
  t.diagnostic(JSON.stringify(figures))
  assertSurvived(figures)
  assert.ok(figures.peakMiB > 0 && figures.peakMiB < 800)
  assert.ok(figures.chain.slowestWriteMs < 2 * starvedMs)
})

test('in 512 MiB, an overloaded validator of a halted chain refuses requests instead of dying', async (t) => {
  const figures = await overload({ ...mix, isHalted: true, limitMiB: 512 })
  t.diagnostic(JSON.stringify(figures))
  assertSurvived(figures)
})
