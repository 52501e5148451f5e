import assert from 'node:assert/strict'
import { test } from 'node:test'
import { memoizeLast } from '../../../src/util/memoize-last.ts'

test('a result is computed again only if the argument has changed', () => {
  const computed = []
  const wrapped = memoizeLast((key) => `${key} ${computed.push(key)}`)
  const results = [undefined, undefined, 'a', 'a', 'b', 'a'].map((key) => wrapped(key))
  assert.deepEqual(results, ['undefined 1', 'undefined 1', 'a 2', 'a 2', 'b 3', 'a 4'])
})
