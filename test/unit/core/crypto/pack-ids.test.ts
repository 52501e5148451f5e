import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBlockIds } from '../../../../src/core/codec/index.ts'
import { packIds, toHex } from '../../../../src/core/crypto/native/index.ts'
import type { BatchId, MessageId } from '../../../../src/core/types/index.ts'
import { fc } from '../../../support/fast-check.ts'

const idOf = (number: number) => number.toString(16).padStart(8, '0').repeat(8)
const idsOf = (length: number, first = 0) => Array.from({ length }, (_, at) => idOf(first + at))
const count = fc.oneof(fc.nat(600), fc.constantFrom(0, 1, 255, 256, 257, 512))

test('each packed id starts a row of zeros', async () => {
  await fc.assert(
    fc.property(count, fc.nat(), fc.constantFrom(32, 40), (length, first, rowBytes) => {
      const ids = idsOf(length, first)
      assert.equal(toHex(packIds(ids, rowBytes)), ids.map((id) => id.padEnd(2 * rowBytes, '0')).join(''))
    }),
  )
})

test('more than 2^20 ids are packed, as in a repair', () => {
  const ids = idsOf(3)
  const length = 2 ** 20 + 3
  const packed = packIds(Array.from({ length }, (_, at) => ids[at % 3]))
  assert.ok(Buffer.alloc(32 * length, ids.join(''), 'hex').equals(packed))
})

test('a malformed id is refused at any index, even if its neighbour makes up for its length', () => {
  const id = idOf(1)
  for (const bad of [[''], [`${id}00`], [`${id.slice(1)}g`], [`g${id.slice(1)}`], [id.slice(2), `${id}00`]])
    for (const at of [0, 254, 255, 256, 300])
      for (const rowBytes of [32, 40])
        assert.throws(() => packIds(idsOf(300).toSpliced(at, 0, ...bad), rowBytes), RangeError)
})

test("a block's ids have the same encoding if they are packed", async () => {
  await fc.assert(
    fc.property(count, count, (batches, messages) => {
      const ids = { batchIds: idsOf(batches) as BatchId[], messageIds: idsOf(messages, 999) as MessageId[] }
      assert.deepEqual(encodeBlockIds(ids, packIds), encodeBlockIds(ids))
    }),
  )
})
