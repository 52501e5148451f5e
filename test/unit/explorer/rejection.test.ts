import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeRejection } from '../../../src/explorer/logic/rejection.ts'
import { refusalMessages } from '../../../src/proofs/refusal-messages.ts'

test('says why a check failed without the names that programs use', () => {
  const detail = 'of validator 2'
  assert.equal(
    describeRejection({ ok: false, reason: 'bad-signature', detail }),
    `${refusalMessages['bad-signature']} (of validator 2)`,
  )
  assert.equal(describeRejection({ ok: false, reason: 'the header is another' }), 'the header is another')
})
