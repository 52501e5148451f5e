import assert from 'node:assert/strict'
import { test } from 'node:test'
import { suggestionsFor } from '../../../src/explorer/logic/search.ts'

const known = {
  validators: [
    { index: 0, name: 'Anna' },
    { index: 1, name: '' },
  ],
  namespaces: ['chat', 'chess'],
  messages: [{ id: 'ab', text: 'Sell 500' }],
  finalHeight: 2_000,
}
const groupsOf = (typed) => suggestionsFor(typed, known).map(({ group }) => group)

test('a number that is a block comes first, in the ways that people write it', () => {
  for (const typed of ['1234', '#1234', '1,234', '1 234', "1'234", ' 1234 '])
    assert.deepEqual(suggestionsFor(typed, known)[0].target, { view: 'block', height: 1234 }, typed)
  assert.ok(!groupsOf('2001').includes('Block'))
})

test('a hash may be a message or a key, in any letter case', () => {
  const [message, key] = suggestionsFor(`0x${'AB'.repeat(32)}`, known)
  assert.deepEqual(message.target, { kind: 'hash', hash: 'ab'.repeat(32) })
  assert.deepEqual(key.target, { view: 'key', key: 'ab'.repeat(32) })
})

test('finds validators and known namespaces by a part of their name', () => {
  assert.deepEqual(groupsOf('ann'), ['Validator', 'Search'])
  const titles = suggestionsFor('ch', known).map(({ title }) => title)
  assert.deepEqual(titles.slice(0, -1), ['chat', 'chess'])
})

test('text matches the latest messages, and is never assumed to be a namespace', () => {
  assert.deepEqual(suggestionsFor('sell', known)[0].target, { view: 'message', id: 'ab' })
  assert.deepEqual(groupsOf('buy 20'), ['Search'])
})

test('a pattern leads to the namespaces with its prefix', () => {
  assert.deepEqual(suggestionsFor('shipments/*', known)[0].target, {
    view: 'namespaces',
    prefix: 'shipments/',
  })
})

test('reads dates, and times of today', () => {
  assert.equal(suggestionsFor('2026-12-18T10:00Z', known)[0].target.time, Date.UTC(2026, 11, 18, 10))
  assert.equal(groupsOf('14:05')[0], 'Time')
  assert.ok(!groupsOf('25:00').includes('Time'))
})

test('raw data can be looked for as it was typed, and nothing gives no suggestion', () => {
  assert.deepEqual(suggestionsFor(' hello ', known).at(-1).target, { kind: 'text', text: ' hello ' })
  assert.deepEqual(suggestionsFor('  ', known), [])
})
