import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JamWatch } from '../../../../src/replica/pool/jam-watch.ts'

/** The numbers of the blocks, of 100, after which validator 0 of four finds its pool jammed. */
function jammedAt({ intervalMs = 1_000, validator = 0, oldestAt = (_: number) => 'b' }) {
  let nowMs = 0
  const core = { context: { voters: { self: 0 }, leaders: [0, 1, 2, 3] } }
  const watch = new JamWatch({ core, clock: { elapsedMs: () => nowMs } })
  return Array.from({ length: 100 }, (_, at) => at + 1).filter((height) => {
    nowMs += intervalMs
    const entries = [
      { batchId: `a${height}`, receivedAt: 2 },
      { batchId: oldestAt(height), receivedAt: 1 },
    ]
    return watch.isJammedAfter({ commitments: [{ validator, entries }] })
  })
}

test('a pool is jammed once its oldest batch has waited for 32 blocks and 20 s', () => {
  assert.deepEqual(jammedAt({}), [32, 64, 96])
  assert.deepEqual(jammedAt({ intervalMs: 250 }), [81])
})

test('a pool is not jammed if its oldest batch changes, or if blocks lack its commitments', () => {
  assert.deepEqual(jammedAt({ oldestAt: (height) => `b${Math.floor(height / 31)}` }), [])
  assert.deepEqual(jammedAt({ validator: 1 }), [])
})
