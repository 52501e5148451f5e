import assert from 'node:assert/strict'
import { test } from 'node:test'
import { weighJson } from '../../../../src/core/codec/index.ts'
import { fc } from '../../../support/fast-check.ts'

const weigh = (text: string, maxParts = 10) => weighJson(Buffer.from(text), maxParts)

test('counts lists, objects and commas, and nothing within a text', () => {
  assert.deepEqual(weigh('{"a":[1,2],"b":{}}'), { parts: 5 })
  assert.deepEqual(weigh(JSON.stringify({ text: '[[[[,,,,{{{{"\\' })), { parts: 1 })
  assert.deepEqual(weigh('{"a\\\\":[],"\\"[":1}'), { parts: 3 })
})

test('refuses what is one part too many, and nesting beyond any request', () => {
  assert.equal(weigh(`[${'0,'.repeat(9)}0]`).excess, undefined)
  assert.match(weigh(`[${'0,'.repeat(10)}0]`).excess ?? '', /more than 10/)
  assert.equal(weigh('['.repeat(32) + ']'.repeat(32), 100).excess, undefined)
  assert.match(weigh('['.repeat(33), 100).excess ?? '', /more than 32 deep/)
})

test('leaves it to the parser to find a text without an end', () => {
  assert.deepEqual(weigh('{"a'), { parts: 1 })
  assert.deepEqual(weigh('"\\'), { parts: 0 })
})

test('finds the end of any text, with one search for many quotes', async (t) => {
  const pieces = fc.array(fc.constantFrom('"', '\\', ',', '[', 'a'.repeat(13)), {
    maxLength: 60,
    size: 'max',
  })
  await fc.assert(
    fc.property(pieces, (text) => assert.deepEqual(weigh(JSON.stringify([text.join(''), 1])), { parts: 2 })),
  )
  const quotes = Buffer.from(JSON.stringify(['"'.repeat(1_600)]))
  const searches = t.mock.method(quotes, 'indexOf')
  assert.deepEqual(weighJson(quotes, 10), { parts: 1 })
  assert.ok(searches.mock.callCount() <= 100)
})
