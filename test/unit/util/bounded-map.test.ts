import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BoundedMap } from '../../../src/util/bounded-map.ts'

test('evicts the least recently used entry if it is read with touch', () => {
  const map = new BoundedMap<string, { n: number }>(2)
  map.set('a', { n: 1 })
  map.set('b', { n: 2 })
  assert.deepEqual(map.touch('a'), { n: 1 })
  map.set('c', { n: 3 })
  assert.equal(map.size, 2)
  assert.equal(map.get('b'), undefined)
  assert.deepEqual(map.get('a'), { n: 1 })
  assert.deepEqual(map.get('c'), { n: 3 })
})

test('evicts the oldest entry if it is read with get, and reports evictions only', () => {
  const evicted: [string, number][] = []
  const map = new BoundedMap<string, number>(2, (value, key) => evicted.push([key, value]))
  map.set('a', 1).set('b', 2).get('a')
  map.set('c', 3).set('b', 4)
  assert.deepEqual([...map.keys()], ['c', 'b'])
  map.delete('c')
  assert.deepEqual(evicted, [['a', 1]])
})

test('replaces the value of a key without evicting another', () => {
  const map = new BoundedMap<string, { n: number }>(2)
  map.set('a', { n: 1 })
  map.set('b', { n: 2 })
  map.set('a', { n: 3 })
  assert.equal(map.size, 2)
  assert.deepEqual(map.get('a'), { n: 3 })
  assert.deepEqual(map.get('b'), { n: 2 })
})

test('rejects a capacity of less than one entry', () => {
  for (const capacity of [0, -1, 1.5, Number.NaN, Number.POSITIVE_INFINITY])
    assert.throws(() => new BoundedMap(capacity), RangeError)
  assert.equal(new BoundedMap(1).size, 0)
})
