import assert from 'node:assert/strict'
import { test } from 'node:test'
import { wordsOf } from '../../../src/explorer/logic/refused.ts'

test('says why a check failed without the names that programs use', () => {
  const detail = 'of validator 2'
  assert.equal(
    wordsOf({ ok: false, reason: 'bad-signature', detail }),
    'a signature is invalid (of validator 2)',
  )
  assert.equal(wordsOf({ ok: false, reason: 'the header is another' }), 'the header is another')
})
