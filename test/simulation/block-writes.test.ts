// What a block of one message costs each validator in synced writes. test/e2e/network-block-cost.test.ts counts packets.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ChainStore, SigningRecord } from '../../src/state/storage/index.ts'
import { passes, traffic } from './scripted.ts'

test('a block of one message takes four writes to the database, and three to the signing record', async (t) => {
  const writes = [
    t.mock.method(ChainStore.prototype, 'saveStep'),
    t.mock.method(ChainStore.prototype, 'saveFinal'),
    t.mock.method(SigningRecord.prototype, 'signAll'),
  ]
  const { heights } = await passes({
    submissions: traffic(20, 200, [0, 1, 2, 3]).map((each) => ({ ...each, atMs: each.atMs + 1_000 })),
    healMs: 5_200,
  })
  // Before each of its three signatures a validator saves one thing: the batch, the block, and the notarization.
  const perBlock = writes.map(({ mock }) => Math.ceil(mock.callCount() / 4 / heights))
  assert.deepEqual(perBlock, [3, 1, 3])
})
