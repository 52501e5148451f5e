import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SharedCache } from '../../../src/util/shared-cache.ts'

test('a shared cache evicts the least recently used values beyond its size', async () => {
  const cache = new SharedCache<string, string>(4, ({ length }) => length)
  const kept = () => ['aa', 'bb', 'cc', 'large'].filter((key) => cache.known(key) !== undefined)
  for (const key of ['aa', 'bb', 'aa', 'cc']) await cache.of(key, async () => key)
  assert.deepEqual(kept(), ['aa', 'cc'])
  await cache.of('large', async () => 'large')
  assert.deepEqual(kept(), ['large'])
})

test('concurrent callers of a shared cache share a value, but not a failure', async () => {
  const cache = new SharedCache<string, string>(100, () => 1)
  const failing = cache.of('key', () => Promise.reject(new Error('left')))
  const others = ['second', 'third'].map((value) => cache.of('key', async () => value))
  await assert.rejects(failing, /left/)
  assert.deepEqual(await Promise.all(others), ['second', 'second'])
})

test('a new value evicts those that have gone unused for too long, but time alone evicts none', (context) => {
  let nowMs = 0
  context.mock.method(performance, 'now', () => nowMs)
  const cache = new SharedCache<string, string>(100, () => 1, 1_000)
  for (const key of ['idle', 'used']) cache.keep(key, key)
  nowMs = 5_000
  assert.equal(cache.known('used'), 'used')
  nowMs = 6_000
  cache.keep('new', 'new')
  assert.deepEqual(
    ['idle', 'used', 'new'].map((key) => cache.known(key)),
    [undefined, 'used', 'new'],
  )
})
