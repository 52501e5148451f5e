import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RecentSet } from '../../../src/util/recent-set.ts'

test('keeps the keys that came last, and a known one takes no second place', () => {
  const set = new RecentSet(3)
  for (const key of 'abbcdbefg') set.add(key)
  assert.deepEqual(
    [...'abcdefg'].filter((key) => set.has(key)),
    [...'efg'],
  )
  assert.equal(set.size, 3)
})
