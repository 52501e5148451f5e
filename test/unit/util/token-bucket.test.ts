import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TokenBucket } from '../../../src/util/token-bucket.ts'

const aBucket = () => new TokenBucket({ perSecond: 10, capacity: 5 }, 1_000)

test('allows a burst of its capacity, then its rate, and saves up no more than its capacity', () => {
  const bucket = aBucket()
  assert.deepEqual([bucket.take(6, 1_000), bucket.take(5, 1_000)], [false, true])
  assert.deepEqual([bucket.take(1, 1_099), bucket.take(1, 1_101)], [false, true])
  assert.equal(bucket.balance(60_000), 5)
})

test('a debt must be paid off before more tokens can be taken', () => {
  const bucket = aBucket()
  bucket.charge(15, 1_000)
  assert.equal(bucket.balance(1_000), -10)
  assert.deepEqual([bucket.take(1, 2_000), bucket.take(1, 2_100)], [false, true])
})

test('a clock that steps back costs no tokens', () => {
  assert.equal(aBucket().balance(0), 5)
})
