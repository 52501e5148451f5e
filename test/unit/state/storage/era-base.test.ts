// A database that begins with the last block before an era.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ChainStore, EraBase, skippedOf } from '../../../../src/state/storage/index.ts'
import { metaKeys } from '../../../../src/state/storage/keys.ts'
import type { ChainBuilder } from '../../../support/chain-builder.ts'
import { aBusyChain, copyOf, partMessages } from '../../../support/chains/copied-chain.ts'
import { MemoryStore } from '../../../support/memory-store.ts'

const [firstIds, firstWhole, base] = [4, 8, 10]

async function begun(chain: ChainBuilder, disk: MemoryStore) {
  const target = await EraBase.begin(disk, { genesis: chain.genesis, partMessages })
  for (let height = base; height >= firstIds; height -= 1) {
    const final = await chain.readFinal(height)
    const messageIds = (await chain.store.readMessages(height))?.map(({ id }) => id) ?? []
    const batchIds = final.batches.map(({ id }) => id)
    await target.addIds({ height, header: final.block.headerBytes, ids: { batchIds, messageIds } })
  }
  for (let height = firstWhole; height <= base; height += 1)
    await target.addBlock(await chain.readFinal(height), isDue)
  return target
}

test('it knows its last blocks and the ids before them, as a store with the whole chain does', async () => {
  const chain = await aBusyChain(base)
  const disk = new MemoryStore()
  const target = await begun(chain, disk)
  assert.equal(disk.get(metaKeys.tip), undefined, 'it is unfinished until the end')
  const { height, blockId } = chain.state
  await target.complete({ base: { height, blockId }, firstIds, firstWhole, sets: [], convicted: [2] })

  const store = await ChainStore.open({ store: disk, genesis: chain.genesis, partMessages })
  const whole = await copyOf(chain, new MemoryStore())
  assert.deepEqual([store.tip, store.firstHeight], [whole.tip, firstWhole])
  assert.deepEqual(await store.readConvictions(), [{ validator: 2, height: 0 }])
  for (let at = firstWhole; at <= base; at += 1)
    assert.deepEqual(await store.readFinal(at), await whole.readFinal(at))
  for (let at = firstIds; at <= base; at += 1) {
    const { batches } = await chain.readFinal(at)
    const ids = batches.flatMap(({ messageIds }) => messageIds).slice(1)
    assert.deepEqual(await store.messagePositions(ids), await whole.messagePositions(ids))
    assert.deepEqual(store.readHeaderWithIds(at), whole.readHeaderWithIds(at))
  }
  assert.equal(await store.readFinal(firstWhole - 1), undefined)
})

const isDue = () => true

test('messages that a block skipped follow from the ids of the others', async () => {
  const chain = await aBusyChain(3)
  const { skipped, batches } = (await chain.store.readFinal(3)) ?? {}
  const ids = (await chain.store.readMessages(3))?.map(({ id }) => id) ?? []
  assert.deepEqual(skippedOf({ batches }, { sequence: ids, isDue }), skipped)
  assert.equal(skippedOf({ batches }, { sequence: [...ids].reverse(), isDue }), undefined)
})
