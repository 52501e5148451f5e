import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LargeRequest } from '../../../../src/node/blob-api/large-request.ts'
import { fc } from '../../../support/fast-check.ts'

test('finds the id behind any parameters, wherever the request is cut', async () => {
  const text = fc
    .array(fc.constantFrom('"', '\\', ']', '{', 'a'.repeat(300)))
    .map((pieces) => pieces.join(''))
  await fc.assert(
    fc.property(fc.array(text), fc.nat(), (texts, cut) => {
      const bytes = Buffer.from(JSON.stringify({ params: [{ id: 1 }, texts], id: 7 }))
      const at = cut % bytes.length
      assert.equal(new LargeRequest().add(bytes.subarray(0, at)).add(bytes.subarray(at)).id, '7')
    }),
  )
})

test('searches only within long strings', (t) => {
  const bytes = Buffer.from(JSON.stringify({ params: [...Array(1_000).fill('a'), 'a'.repeat(1_000)], id: 7 }))
  const windows = t.mock.method(bytes, 'subarray')
  assert.equal(new LargeRequest().add(bytes).id, '7')
  assert.equal(windows.mock.callCount(), 1)
})
