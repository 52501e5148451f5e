import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BoundedSet } from '../../../src/util/bounded-set.ts'

test('evicts the oldest key, and stores a repeated key once', () => {
  const set = new BoundedSet(3)
  for (const key of 'abbcdbefg') set.add(key)
  assert.deepEqual(
    [...'abcdefg'].filter((key) => set.has(key)),
    [...'efg'],
  )
  assert.equal(set.size, 3)
})
