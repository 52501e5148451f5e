import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { hashOrder } from '../../../src/util/hash-order.ts'
import { fc } from '../../support/fast-check.ts'

describe('the order of hashes', () => {
  it('is that of a stable sort, also with equal prefixes and equal items', async () => {
    const prefix = fc.oneof(
      fc.integer({ min: 0, max: 2 ** 32 - 1 }),
      fc.constantFrom(0, 1, 2 ** 32 - 2, 2 ** 32 - 1),
    )
    const item = fc.tuple(prefix, fc.nat(3)).map(([high, low]) => 4 * high + low)
    await fc.assert(
      fc.property(fc.array(item, { maxLength: 300, size: 'max' }), (items) => {
        const compare = (a: number, b: number) => (items[a] ?? 0) - (items[b] ?? 0)
        const order = hashOrder(items.length, (at) => Math.floor((items[at] ?? 0) / 4), compare)
        assert.deepEqual([...order], [...items.keys()].sort(compare))
      }),
    )
  })

  it('is right for more items than leave room for a whole prefix', () => {
    const count = 2 ** 21 + 1
    // Descending up to the highest prefix, so that neighbours differ only in the bit that does not fit.
    const order = hashOrder(
      count,
      (at) => 2 ** 32 - 1 - at,
      (a, b) => b - a,
    )
    assert.ok(order.length === count && order.every((index, at) => index === count - 1 - at))
  })
})
