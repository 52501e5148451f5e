import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BlockPace } from '../../../../../src/node/replica/blocks/block-pace.ts'

test('the time from block to block follows what blocks take', () => {
  const pace = new BlockPace()
  assert.equal(pace.intervalMs, 0)
  for (let block = 1; block <= 40; block++) pace.onFinal(1e12 + block * 200)
  assert.ok(Math.abs(pace.intervalMs - 200) < 1, String(pace.intervalMs))
  pace.onFinal(1e12 + 40 * 200 + 400)
  assert.ok(pace.intervalMs > 249 && pace.intervalMs < 251, 'a quarter of the way')
})

test('a pause counts as a second', () => {
  const pace = new BlockPace()
  pace.onFinal(1e12)
  assert.equal(pace.intervalMs, 250, 'the time before the first block is a pause')
  pace.onFinal(2e12)
  assert.equal(pace.intervalMs, 437.5)
})
