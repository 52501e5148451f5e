import assert from 'node:assert/strict'
import { test } from 'node:test'
import { causeOf } from '../../../bench/gaps.mjs'

test('a gap is attributed to a collection that overlaps it, and otherwise to whoever had the CPU', () => {
  const gap = (main, all) => ({ start: 1_000, wall: 40, main, all })
  const elsewhere = [
    { from: 0, to: 1_000, isFull: true },
    { from: 1_010, to: 1_013 },
  ]
  assert.deepEqual(
    [
      causeOf(gap(5, 40), [{ from: 900, to: 1_001, isFull: true }]),
      causeOf(gap(35, 40), [{ from: 1_005, to: 1_035 }]),
      causeOf(gap(35, 40), elsewhere),
      causeOf(gap(5, 40), elsewhere),
      causeOf(gap(5, 6), elsewhere),
    ],
    ['full collection', 'young collection', 'main thread', 'other threads', 'no CPU time'],
  )
})
