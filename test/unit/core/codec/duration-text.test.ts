import assert from 'node:assert/strict'
import { test } from 'node:test'
import { durationOf } from '../../../../src/core/codec/index.ts'

test('says durations as people do', () => {
  const said = [0.42, 9.96, 24.4, 999.4, 1_000, 59_000, 119_400, 240_000, 7_200_000, 400_000_000]
  assert.deepEqual(said.map(durationOf), [
    ...['0.4 ms', '10 ms', '24 ms', '999 ms', '1 s', '59 s'],
    ...['119 s', '4 minutes', '2 hours', '5 days'],
  ])
})
