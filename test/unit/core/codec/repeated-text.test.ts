import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ByteWriter, decodeAll } from '../../../../src/core/codec/index.ts'
import { fc } from '../../../support/fast-check.ts'

const textsOf = (bytes: Uint8Array, length: number) =>
  decodeAll(bytes, (reader) => Array.from({ length }, () => reader.text(0, 64)))

test('texts are read as they were written, however similar their neighbours are', async () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'b', 'é', 'è'), maxLength: 3 })
  await fc.assert(
    fc.property(fc.array(text, { maxLength: 50, size: 'max' }), (texts) => {
      const writer = new ByteWriter()
      for (const each of texts) writer.text(each)
      assert.deepEqual(textsOf(writer.finish(), texts.length), { ok: true, value: texts })
    }),
  )
})

test('a damaged repetition of a text is refused', () => {
  assert.deepEqual(textsOf(Uint8Array.of(2, 97, 98, 2, 97), 2), { ok: false, reason: 'truncated' })
  assert.deepEqual(textsOf(Uint8Array.of(2, 97, 98, 2, 97, 0xff), 2), {
    ok: false,
    reason: 'text is not UTF-8',
  })
})
