import assert from 'node:assert/strict'
import { test } from 'node:test'
import { blockMessageText, messageToJson } from '../../../../src/node/api/message-input.ts'
import { jsonPieces, onDemand } from '../../../../src/node/api/pieces.ts'
import type { MessageId } from '../../../../src/core/types/index.ts'
import { fc } from '../../../support/fast-check.ts'

test("a block's messages have the text that JSON.stringify gives them", async () => {
  const unit = fc.constantFrom('a', '"', '\\', '\n', '\u0000', '\u2028', 'é', '😀')
  const message = fc.record(
    {
      data: fc.oneof(fc.uint8Array(), fc.constant(new Uint8Array(30_000))),
      timestamp: fc.nat(0xffff_ffff),
      namespace: fc.string({ unit, minLength: 1 }),
      expiresAt: fc.maxSafeNat(),
      lastHeight: fc.maxSafeNat(),
    },
    { requiredKeys: ['data', 'timestamp'] },
  )
  const id = 'ab'.repeat(32) as MessageId
  await fc.assert(
    fc.property(fc.array(message), (messages) => {
      const texts = onDemand(messages, (each, index) => blockMessageText({ id, message: each }, index))
      const objects = messages.map((each, index) => ({ index, id, ...messageToJson(each) }))
      assert.equal([...jsonPieces(texts)].join(''), JSON.stringify(objects))
    }),
  )
})
