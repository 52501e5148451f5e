// A power loss may drop any unsynced write and keep later ones. No writer may depend on such a write.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BufferedWrites } from '../../../../src/state/storage/buffered-writes.ts'
import {
  ChainStore,
  EraBase,
  listNamespaces,
  NamespaceIndex,
  findUsage,
  type WriteOperation,
} from '../../../../src/state/storage/index.ts'
import { aMessage, ChainBuilder } from '../../../support/chain-builder.ts'
import { aBusyChain, partMessages } from '../../../support/chains/copied-chain.ts'
import { flushOften, settle } from '../../../support/chains/indexed-node.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { anOpenStore, first, next } from './chain-fixture.ts'

class RecordingStore extends MemoryStore {
  readonly writes: { operations: WriteOperation[]; sync: boolean }[] = []

  override write(given: Iterable<WriteOperation>, { sync } = { sync: true }): Promise<void> {
    const operations = [...given]
    this.writes.push({ operations, sync })
    return super.write(operations)
  }

  /** The store without its write number `lost`, unless that was synced. */
  async afterLosing(lost: number, { evenIfSynced = false } = {}): Promise<MemoryStore> {
    const left = new MemoryStore()
    for (const [at, { operations, sync }] of this.writes.entries())
      if (at !== lost || (sync && !evenIfSynced)) await left.write(operations)
    return left
  }
}

async function anIndexedChain(height: number) {
  const builder = await ChainBuilder.create({ validatorCount: 1 })
  for (let at = 1; at <= height; at += 1)
    await builder.addBlock({ messages: [aMessage(`${at}`), aMessage(`named ${at}`, { namespace: `${at}` })] })
  const chain = builder.store
  const disk = new RecordingStore()
  const index = new NamespaceIndex(disk, chain, { ...flushOften, runs: 3 })
  await settle(index)
  const all = { prefix: '', after: '', limit: 99 }
  const countIn = async (reopened: NamespaceIndex) => {
    await settle(reopened)
    return (await reopened.query((view) => listNamespaces(view, all)))?.namespaces.length
  }
  return { chain, disk, countIn }
}

test('the namespace index has every message, whichever write a power loss drops', async () => {
  const { chain, disk, countIn } = await anIndexedChain(12)
  assert.ok(disk.writes.length > 3)
  for (const lost of disk.writes.keys())
    assert.equal(await countIn(new NamespaceIndex(await disk.afterLosing(lost), chain)), 12)
})

test('the scrub finds a flush that the namespace index of an earlier release has lost', async () => {
  const { chain, disk, countIn } = await anIndexedChain(12)
  const index = new NamespaceIndex(await disk.afterLosing(4, { evenIfSynced: true }), chain)
  const reports: string[] = []
  index.onDamage = ({ message }) => reports.push(message)
  const scrub = () => Array.fromAsync(chain.scrubBlocks(undefined, index.verifier()))
  assert.equal(await countIn(index), 9)
  await scrub()
  assert.equal(await countIn(index), 12)
  await scrub()
  assert.deepEqual(reports, ['the database contains a corrupted namespace index: it lacks block 4'])
})

test('a completed state sync has every block, whichever write a power loss drops', async () => {
  const chain = await aBusyChain(4)
  const { genesis } = chain
  const disk = new RecordingStore()
  const target = await EraBase.begin(disk, { genesis, partMessages })
  for (const height of [4, 3, 2]) {
    const { block, batches } = await chain.readFinal(height)
    const messageIds = (await chain.store.readMessages(height))?.map(({ id }) => id) ?? []
    const ids = { batchIds: batches.map(({ id }) => id), messageIds }
    await target.addIds({ height, header: block.headerBytes, ids })
    assert.deepEqual([target.blockIdAt(height), target.idsOf(height)], [block.id, messageIds])
  }
  await target.addBlock(await chain.readFinal(4), () => true)
  await target.complete({ base: chain.store.tip, firstIds: 2, firstWhole: 4, sets: [], convicted: [] })
  for (const lost of disk.writes.keys()) {
    const store = await ChainStore.open({ store: await disk.afterLosing(lost), genesis, partMessages })
    const read = async () => [(await store.readHeader(2))?.id, (await store.readFinal(4))?.block.id]
    assert.deepEqual(await read().catch(String), [chain.store.blockIdAt(2), chain.store.tip.blockId])
  }
})

test('a save repeats the signing number, which a power loss may drop', async () => {
  const saves = [
    (chain: ChainStore) => chain.saveStep({ batches: [{ batch: first, receivedAt: 5, pinned: true }] }),
    (chain: ChainStore) => chain.saveFinal(next(chain)),
  ]
  for (const save of saves) {
    const disk = new RecordingStore()
    const chain = await anOpenStore(disk)
    await chain.noteSigningNumber(7)
    const noted = disk.writes.length - 1
    await save(chain)
    assert.equal((await anOpenStore(await disk.afterLosing(noted))).signingNumber, 7)
  }
})

test('buffered writes are readable at once, and take one fsync per megabyte', async () => {
  const disk = new RecordingStore()
  const buffered = new BufferedWrites(disk)
  const value = new Uint8Array(100_000)
  for (let at = 1; at <= 25; at += 1) await buffered.write([{ type: 'put', key: Uint8Array.of(at), value }])
  await buffered.write([{ type: 'del', key: Uint8Array.of(1) }])
  const found = (store: Pick<MemoryStore, 'get'>) => [1, 2, 25].map((at) => store.get(Uint8Array.of(at)))
  assert.deepEqual(found(buffered), [undefined, value, value])
  await buffered.flush()
  assert.deepEqual(found(disk), [undefined, value, value])
  assert.deepEqual(
    disk.writes.map(({ sync }) => sync),
    [true, true, true],
  )
})

test('the scrub finds a flush that the totals have lost', async () => {
  const { chain, disk } = await anIndexedChain(12)
  const index = new NamespaceIndex(await disk.afterLosing(5, { evenIfSynced: true }), chain)
  const all = { patterns: ['*'], from: 1, to: 12, after: '', limit: 99 }
  const count = async () => {
    await settle(index)
    return (await index.queryTotals((view) => findUsage(view, all)))?.namespaces.length
  }
  assert.equal(await count(), 9)
  await Array.fromAsync(chain.scrubBlocks(undefined, index.verifier()))
  assert.equal(await count(), 12)
})

test('the scrub reads a segment of the namespace index once, and misses none that is lost', async (t) => {
  const builder = await ChainBuilder.create({ validatorCount: 1 })
  for (let at = 1; at <= 60; at += 1)
    await builder.addBlock({ messages: [aMessage(`${at}`, { namespace: `${at % 2}` })] })
  const disk = new RecordingStore()
  await settle(new NamespaceIndex(disk, builder.store, { runs: 20, blocks: 20, messages: 20 }))
  const isDamaged = async (store: MemoryStore) => {
    const index = new NamespaceIndex(store, builder.store)
    const { mock } = t.mock.method(index, 'onDamage')
    await Array.fromAsync(builder.store.scrubBlocks(undefined, index.verifier()))
    return mock.callCount() > 0
  }
  const seeks = t.mock.method(disk, 'iterate').mock
  assert.deepEqual([await isDamaged(disk), seeks.callCount()], [false, 6])
  for (const lost of [2, 3, 4, 5])
    assert.equal(await isDamaged(await disk.afterLosing(lost, { evenIfSynced: true })), true)
})
