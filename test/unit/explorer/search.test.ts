import assert from 'node:assert/strict'
import { test } from 'node:test'
import { suggestionsFor, targetsFor } from '../../../src/explorer/logic/search.ts'
import { preciseTimeText, timeOf, timeText } from '../../../src/explorer/logic/times.ts'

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
  for (const typed of ['1234', '#1234', '1,234', '1 234', "1'234", '1\u202f234', 'Block 1,234', ' 1234 '])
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

test('reads a time as the page prints it, in either half of the day', () => {
  for (const hour of [0, 7, 12, 23]) {
    const time = new Date(2027, 0, 6, hour, 5, 9).getTime()
    assert.equal(timeOf(timeText(time)), time)
    const today = new Date().setHours(hour, 5, 9, 42)
    assert.equal(timeOf(preciseTimeText(today)), today)
  }
  assert.equal(timeOf('2027-01-06 07:05'), new Date(2027, 0, 6, 7, 5).getTime())
  assert.equal(timeOf('12:05 am'), new Date().setHours(0, 5, 0, 0))
})

test('a day that does not exist is no time', () => {
  const printed = timeText(new Date(2027, 1, 28, 10).getTime()).replace('28', '30')
  for (const text of ['2027-02-30', '2027-02-29T10:00Z', '2027-04-31 10:00', '13:00 PM', printed])
    assert.equal(timeOf(text), undefined, text)
  assert.equal(timeOf('2028-02-29'), Date.UTC(2028, 1, 29))
})

test('Enter asks for an exact name before a partial one, but no namespace hides a block', () => {
  const kindsOf = (typed) => targetsFor(typed, known).map((target) => target.kind ?? `view ${target.view}`)
  assert.deepEqual(kindsOf('cha'), ['namespace', 'text', 'view namespace'])
  assert.deepEqual(kindsOf('pool'), ['namespace', 'view pool', 'text'])
  assert.deepEqual(kindsOf('12'), ['view block', 'namespace', 'text'])
  assert.deepEqual(kindsOf('chat*'), ['view namespaces', 'namespace', 'text'])
  assert.deepEqual(kindsOf('3f9a01bc…'), ['abbreviation', 'namespace', 'text'])
  assert.deepEqual(kindsOf('0x3F9A01BC'), ['namespace', 'text', 'abbreviation'])
  assert.deepEqual(kindsOf(' '), [])
})

test('raw data can be looked for as it was typed, and nothing gives no suggestion', () => {
  assert.deepEqual(suggestionsFor(' hello ', known).at(-1).target, { kind: 'text', text: ' hello ' })
  assert.deepEqual(suggestionsFor('  ', known), [])
})
