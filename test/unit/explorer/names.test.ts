import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shortName, visibleName } from '../../../src/explorer/logic/names.ts'

test('names that differ only in what nobody sees look different', () => {
  assert.equal(visibleName('a\u200bb'), 'a\\u200bb')
  assert.equal(visibleName('bank\u202egnp'), 'bank\\u202egnp')
  assert.equal(visibleName('a\nb\u00a0c\u0000'), 'a\\u000ab\\u00a0c\\u0000')
  assert.equal(visibleName(' a  b '), '␣a ␣b␣')
  assert.equal(visibleName(' '), '␣')
})

test('ordinary names of all scripts stay as they are', () => {
  for (const name of ['org/roll up%', 'Zürich', '日本', 'क्‍ष', '👩‍🚀', '<b>'])
    assert.equal(visibleName(name), name)
})

test('a name from right to left does not turn the sentence around', () => {
  assert.equal(visibleName('שלום'), '\u2068שלום\u2069')
  assert.equal(visibleName('می‌خواهم'), '\u2068می‌خواهم\u2069')
})

test('a table abbreviates only the leading zeros of a name', () => {
  assert.equal(shortName(`${'0'.repeat(50)}deadbeef01`), '0000…deadbeef01')
  assert.equal(shortName('customer-orders-europe-2026'), 'customer-orders-europe-2026')
  assert.equal(shortName('a namespace of 24 places'), 'a namespace of 24 places')
})
