// python/tests/test_replica.py checks the same vectors.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { canonicalJson, firstDigest, nextDigest } from '../../../../src/client/sqlite/outcomes.ts'

test('outcomes have the canonical form and the running digest of the vectors', () => {
  const { outcomes } = JSON.parse(
    readFileSync(new URL('../../../vectors/outcomes.json', import.meta.url), 'utf8'),
  )
  assert.ok(outcomes.length > 0)
  let running = firstDigest
  for (const { id, json, canonical, digest } of outcomes) {
    assert.equal(canonicalJson(JSON.parse(json)), canonical)
    running = nextDigest(running, id, canonical)
    assert.equal(Buffer.from(running).toString('hex'), digest)
  }
})

test('the digest covers the whole of a long outcome', () => {
  for (const length of [1_344, 1_345, 100_000]) {
    const text = '€'.repeat(length)
    const expected = createHash('sha256').update(new Uint8Array(64)).update(text).digest()
    assert.deepEqual(Buffer.from(nextDigest(firstDigest, '0'.repeat(64), text)), expected)
  }
})

test('an outcome may be a row without a prototype, come from another realm, or have undefined properties', () => {
  const row = Object.assign(Object.create(null), { a: 1 })
  for (const value of [row, runInNewContext('({ a: 1 })'), { a: 1, b: undefined }])
    assert.equal(canonicalJson(value), '{"a":1}')
})

test('a value that JSON would change or drop is no outcome', () => {
  const values = [
    NaN,
    Infinity,
    1n,
    new Date(0),
    new Map(),
    Uint8Array.of(1),
    Promise.resolve(),
    () => 1,
    Symbol(),
  ]
  for (const value of [...values, [undefined], new Array(1), new (class Point {})()])
    for (const outcome of [value, { nested: [value] }])
      assert.throws(() => canonicalJson(outcome), /^TypeError: an outcome must be JSON, but it contains \w/)
})
