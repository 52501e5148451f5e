// What one-bit.test.ts does not cover: blocks that no peer has, and damage to blocks that are pruned.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { kindOf } from '../../../src/storage/key-names.ts'
import { blockBatchKey, heightOfKey } from '../../../src/storage/keys.ts'
import { ChainBuilder } from '../../support/chain-builder.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { entriesOf } from '../replica/full-store.ts'

async function aChain() {
  const disk = new MemoryStore()
  const chain = await ChainBuilder.create({
    store: disk,
    validatorCount: 1,
    rules: { protocol: 2, eraBlocks: 100 },
  })
  await chain.addBlocksUpTo(10)
  return { disk, store: chain.store }
}

test('the scrub lists the blocks that no peer has, and they are fetched once one does', async () => {
  const { disk, store } = await aChain()
  const finals = new Map([3, 8].map((height) => [height, store.readFinal(height)]))
  await Promise.all(finals.values())
  await disk.write([3, 8].map((height) => ({ type: 'del', key: blockBatchKey(height, 0) })))
  await Array.fromAsync(store.scrub(() => 5))
  await store.repairs.retry()
  assert.deepEqual(store.repairs.unrepaired.sort(), ['block 3', 'block 8'])
  await assert.rejects(store.readMessages(3), { code: 'corrupted' })
  assert.equal((await store.readMessages(4))?.length, 1)

  store.repair = async (height) => store.restoreBlock((await finals.get(height)) ?? assert.fail())
  await store.repairs.retry()
  assert.deepEqual([store.repairs.unrepaired, store.repairs.counts.get('block')], [[], 2])
  assert.equal((await store.readMessages(3))?.length, 1)
})

test('pruning deletes damaged blocks, and ends their alarm', async () => {
  const { disk, store } = await aChain()
  const oldKeys = async () =>
    (await entriesOf(disk)).flatMap(([key]) =>
      /^(block(Head|Batch|Ids)|header|spans)$/.test(kindOf(key) ?? '') && heightOfKey(key) < 5 ? [key] : [],
    )
  await disk.write((await oldKeys()).map((key) => ({ type: 'put', key, value: new Uint8Array(9) })))
  await Array.fromAsync(store.scrub())
  assert.equal(store.repairs.unrepaired.length, 4)
  await assert.doesNotReject(Array.fromAsync(store.prune({ whole: 7, ids: 5 })))
  await store.repairs.retry()
  assert.deepEqual([await oldKeys(), store.repairs.unrepaired], [[], []])
})
