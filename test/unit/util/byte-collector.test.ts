import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ByteCollector, isFragmented } from '../../../src/util/byte-collector.ts'
import { fc } from '../../support/fast-check.ts'

test('a collector returns its pieces in order, and is empty afterwards', async () => {
  const collector = new ByteCollector()
  const lists = fc.array(fc.uint8Array(), { maxLength: 200, size: 'max' })
  await fc.assert(
    fc.property(lists, (pieces) => {
      for (const piece of pieces) collector.add(piece)
      const expected = Buffer.concat(pieces)
      assert.equal(collector.length, expected.length)
      assert.deepEqual(Buffer.from(collector.take()), expected)
    }),
    { numRuns: 30 },
  )
})

test('a single piece is not copied, unless it would keep a much larger buffer alive', () => {
  const collector = new ByteCollector()
  const piece = new Uint8Array(65_536)
  collector.add(piece)
  assert.equal(collector.take(), piece)
  collector.add(piece.subarray(0, 1))
  assert.equal(collector.take().buffer.byteLength, 1)
})

test('a collector joins one-byte pieces as they arrive, so that it holds few of them', () => {
  const collector = new ByteCollector()
  const pieces = Array.from({ length: 1_000 }, () => Uint8Array.of(1))
  for (const piece of pieces) collector.add(piece)
  // A change shows only in the pieces that the collector still holds.
  for (const piece of pieces) piece.fill(0)
  const held = collector.take().filter((byte) => byte === 0).length
  assert.ok(held <= 17, `it holds ${held} pieces`)
})

test('pieces of a packet each are never joined, and single bytes once for each KiB collected', () => {
  assert.equal(isFragmented(100_000, 100_000 * 1_400), false)
  assert.deepEqual([isFragmented(1_040, 2 ** 20), isFragmented(1_041, 2 ** 20)], [false, true])
})
