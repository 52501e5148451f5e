import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatJson } from '../../../src/explorer/logic/json-text.ts'

test('lays JSON out as everybody does', () => {
  const value = { a: [1, { b: ' [2, "x\\" ' }, null], 'c:,': {}, d: [], e: '' }
  for (const blanks of [0, 1, '\t'])
    assert.equal(formatJson(JSON.stringify(value, undefined, blanks)), JSON.stringify(value, undefined, 2))
})

test('every value stays as its sender wrote it', () => {
  const text = '{"wei":12345678901234567890,"a":1.0,"a":1e999,"name":"\\u00e9"}'
  assert.equal(formatJson(text)?.replaceAll(/\s/g, ''), text)
})

test('leaves alone what is no object or array, or is nested too deeply to read', () => {
  for (const text of ['', '7', '"[1]"', '{"a":1', '[1]]']) assert.equal(formatJson(text), undefined)
  const nested = (depth) => '['.repeat(depth) + ']'.repeat(depth)
  assert.ok(formatJson(nested(51)))
  assert.equal(formatJson(nested(52)), undefined)
})
