import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JamWatch } from '../../../../../src/node/replica/pool/jam-watch.ts'

/** The heights, of 100, after which validator 0 of four finds its pool jammed. */
function jammedAt({
  intervalMs = 1_000,
  validator = 0,
  oldestAfter = (_) => 'a',
  batchesOf = (_) => ['other'],
}) {
  let height = 0
  const watch = new JamWatch({
    core: { context: { voters: { self: 0 }, leaders: [0, 1, 2, 3] } },
    mempool: { oldest: () => (oldestAfter(height) ? [{ batch: { id: oldestAfter(height) } }] : []) },
    clock: { elapsedMs: () => height * intervalMs },
  })
  const heights = []
  while (++height <= 100)
    if (
      watch.isJammedAfter({
        block: { commitments: [{ validator }] },
        batches: batchesOf(height).map((id) => ({ id })),
      })
    )
      heights.push(height)
  return heights
}

test('a pool is jammed once its oldest batch has waited for 32 blocks and 20 s', () => {
  assert.deepEqual(jammedAt({}), [33, 66, 99])
  assert.deepEqual(jammedAt({ intervalMs: 250 }), [81])
})

test('a pool is jammed too if its oldest batches only expire', () => {
  assert.deepEqual(jammedAt({ oldestAfter: (height) => `a${height}` }), [33, 66, 99])
})

test('a pool is not jammed if blocks include its oldest batches, if it empties, or if blocks lack its commitments', () => {
  assert.deepEqual(jammedAt({ batchesOf: (height) => (height % 32 === 0 ? ['a'] : []) }), [])
  assert.deepEqual(jammedAt({ oldestAfter: (height) => (height % 32 === 0 ? '' : 'a') }), [])
  assert.deepEqual(jammedAt({ validator: 1 }), [])
})
