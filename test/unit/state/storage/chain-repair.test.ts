// What one-bit.test.ts does not cover: blocks that no peer has, and damage to blocks that are pruned.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { systemClock } from '../../../../src/node/process/clock.ts'
import { Pruning } from '../../../../src/node/replica/history/pruning.ts'
import { kindOf } from '../../../../src/state/storage/key-names.ts'
import { blockBatchKey, heightKey, heightOfKey, indexPageKey } from '../../../../src/state/storage/keys.ts'
import { ChainBuilder } from '../../../support/chain-builder.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { powerChange } from '../../../support/power-change.ts'
import { waitFor } from '../../../support/wait.ts'
import { entriesOf } from '../../node/replica/full-store.ts'

async function aChain() {
  const disk = new MemoryStore()
  const chain = await ChainBuilder.create({
    store: disk,
    validatorCount: 1,
    rules: { protocol: 2, eraBlocks: 100 },
  })
  await chain.addBlocksUpTo(10)
  return { disk, chain, store: chain.store }
}

test('the scrub lists the blocks that no peer has, and they are fetched once one does', async () => {
  const { disk, store } = await aChain()
  const finals = new Map([3, 8].map((height) => [height, store.readFinal(height)]))
  await Promise.all(finals.values())
  await disk.write([3, 8].map((height) => ({ type: 'del', key: blockBatchKey(height, 0) })))
  await Array.fromAsync(store.scrubBlocks())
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
  for (const steps of [store.scrubIndex(), store.scrubBlocks()]) await Array.fromAsync(steps)
  assert.equal(store.repairs.unrepaired.length, 4)
  await assert.doesNotReject(Array.fromAsync(store.prune({ whole: 7, ids: 5 })))
  await store.repairs.retry()
  assert.deepEqual([await oldKeys(), store.repairs.unrepaired], [[], []])
})

test('the message index is not rebuilt without ids that are lost rather than pruned', async () => {
  const { disk, store } = await aChain()
  const [{ id } = assert.fail()] = (await store.readMessages(3)) ?? []
  await Array.fromAsync(store.prune({ whole: 8, ids: 2 }))
  const lost = [indexPageKey(0, 0, 0), ...[5, 6].map((height) => heightKey('blockIds', height))]
  await disk.write(lost.map((key) => ({ type: 'del', key })))
  for (const steps of [store.scrubIndex(), store.scrubBlocks()]) await Array.fromAsync(steps)
  assert.ok(store.repairs.unrepaired.includes('segment 0 of level 0 of the message index'))
  assert.deepEqual(await store.messagePositions([id]), [{ height: 3, index: 0 }])
})

test('pruning waits for a damaged block that proves a validator set, and stops nothing', async () => {
  const { disk, chain, store } = await aChain()
  await chain.addBlock({ messages: [powerChange(chain, [2])] })
  await chain.addBlocksUpTo(205)
  const [{ from } = assert.fail()] = await store.readSets()
  const final = (await store.readFinal(from - 1)) ?? assert.fail()
  await disk.write([{ type: 'del', key: heightKey('blockHead', from - 1) }])
  const [warnings, fatal]: [unknown[], unknown[]] = [[], []]
  let onFinal = () => {}
  const replica = {
    head: chain,
    onFinal: (listener: () => void) => {
      onFinal = listener
      return () => {}
    },
  } as never
  const log = { debug() {}, info() {}, warn: (about: unknown) => void warnings.push(about), error() {} }
  const onFatal = (error: unknown) => fatal.push(error)
  const pruning = new Pruning({ replica, store, clock: systemClock, log, onFatal, delay: 2, pauseMs: 0 })
  pruning.start()
  await waitFor('pruning has met the damage', () => warnings.length + fatal.length > 0)
  assert.deepEqual([fatal, store.firstHeight], [[], 1])
  await store.restoreBlock(final)
  onFinal()
  await pruning.stop()
  assert.ok(store.firstHeight > from)
})

test('the scrub resumes with the block after the last that it read', async () => {
  const { store } = await aChain()
  const read: number[] = []
  const scan = { from: 0, onStep: (from: number) => void Object.assign(scan, { from }) }
  for (const last of [2, 5])
    await Array.fromAsync(store.scrubBlocks(scan, async (height) => void read.push(height), last))
  assert.deepEqual(read, [1, 2, 3, 4, 5])
})
