import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { Mempool } from '../../../../../src/core/mempool/index.ts'
import { HeldBatches } from '../../../../../src/node/replica/blocks/held-batches.ts'
import { ChainStore } from '../../../../../src/state/storage/index.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'
import { fc } from '../../../../support/fast-check.ts'
import { aFollower } from '../../../../support/follower.ts'
import { MemoryStore } from '../../../../support/memory-store.ts'
import { aBatch } from '../../../core/mempool/builders.ts'

/** On a disk whose writes complete only in `complete`, in any order. */
function anOwner() {
  const mempool = new Mempool({ maxBytes: 1e7, maxBatches: 100, reservedAuthors: [], nextHeight: 1 })
  const disk = new Map<string, boolean>()
  const writes: (() => void)[] = []
  const saveStep = ({ batches, removedPoolBatches }) =>
    new Promise<void>((done) => {
      writes.push(() => {
        for (const { batch, pinned } of batches) disk.set(batch.id, pinned)
        for (const id of removedPoolBatches) disk.delete(id)
        done()
      })
    })
  const complete = async (at = 0) => {
    writes.splice(at % (writes.length || 1), 1)[0]?.()
    await turn()
  }
  const pool = (batch, isPinned = false) =>
    mempool.add({ batch, receivedAt: 1, from: { kind: 'local' }, isPinned })
  const batches = new HeldBatches({ mempool, store: { saveStep }, clock: { nowMs: () => 1 } })
  return { batches, mempool, disk, writes, complete, pool }
}

const [one, other] = [aBatch('one'), aBatch('other')]

test('a batch is held until every copy that awaits admission has been answered', () => {
  const { batches } = anOwner()
  for (const _ of [1, 2]) batches.hold(one)
  batches.release(one)
  assert.equal(batches.get(one.id), one)
  batches.release(one)
  assert.equal(batches.get(one.id), undefined)
})

test('a listed batch that has become an orphan is held, but not on disk', async () => {
  const { batches, disk, complete } = anOwner()
  batches.keep(one, 1)
  await Promise.all([batches.save(), complete()])
  assert.equal(disk.size, 1)
  batches.hold(one)
  batches.settle(1)
  await Promise.all([batches.collect(), complete()])
  assert.deepEqual([batches.get(one.id), disk.size], [one, 0])
})

test('a batch that a block needs is held when it arrives, until the height is over', async () => {
  const { batches } = anOwner()
  batches.need(one.id)
  for (const batch of [one, other]) batches.arrived(batch)
  await batches.collect()
  assert.deepEqual([batches.get(one.id), batches.get(other.id)], [one, undefined])
  batches.settle(1)
  await batches.collect()
  assert.deepEqual([batches.get(one.id), batches.isNeeded(one.id)], [undefined, false])
})

test('a listed batch is kept until the height of the last commitment that lists it is final', async () => {
  const { batches, disk, complete } = anOwner()
  batches.keep(one, 8)
  for (const batch of [one, other]) batches.keep(batch, 7)
  await Promise.all([batches.save(), complete()])
  batches.settle(7)
  await Promise.all([batches.collect(), turn().then(() => complete())])
  assert.deepEqual([batches.get(one.id), batches.get(other.id), [...disk.keys()]], [one, undefined, [one.id]])
})

test('a batch is written once, again if it gets pinned, and never after a block has moved it to the chain', async () => {
  const { batches, disk, writes, complete, pool, mempool } = anOwner()
  const writesFor = async (batch) => {
    batches.keep(batch)
    void batches.save()
    const { length } = writes
    await complete()
    return length
  }
  for (const batch of [one, other]) pool(batch)
  assert.deepEqual([await writesFor(one), await writesFor(one)], [1, 0])
  pool(one, true)
  assert.deepEqual([await writesFor(one), await writesFor(one), disk.get(one.id)], [1, 0, true])
  batches.moveToChain([one.id, other.id])
  assert.deepEqual([await writesFor(one), await writesFor(other)], [0, 1])
  mempool.remove(one.id)
  await batches.collect()
  assert.equal(batches.get(one.id), undefined)
})

test('a batch that is kept again during its deletion is written after that deletion', async () => {
  const { batches, disk, complete } = anOwner()
  batches.restore([{ batch: one, receivedAt: 1, pinned: false }])
  void batches.collect()
  batches.keep(one, 1)
  const saved = batches.save()
  await turn()
  for (const at of [1, 0]) await complete(at)
  await saved
  assert.deepEqual([...disk.keys()], [one.id])
})

test('the disk has exactly the batches that were promised and still have a reason, in whatever order writes land', async () => {
  const step = fc.tuple(fc.constantFrom('accept', 'sign', 'leave', 'final', 'complete'), fc.nat(1))
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30, size: 'max' }), async (steps) => {
      const { batches, mempool, disk, writes, complete, pool } = anOwner()
      let height = 1
      /** The height until which each promised batch is kept outside the pool. */
      const promised = new Map<string, number>()
      const finalize = () => {
        batches.settle(height)
        void batches.collect()
        for (const [id, until] of promised)
          if (until <= height && mempool.get(id) === undefined) promised.delete(id)
        height += 1
      }
      const broken: string[] = []
      for (const [kind, at] of steps) {
        const batch = [one, other][at]
        if (kind === 'leave') mempool.remove(batch.id)
        else if (kind === 'final') finalize()
        else if (kind === 'complete') await complete(at)
        else {
          if (kind === 'accept') pool(batch)
          const until = kind === 'sign' ? height : 0
          promised.set(batch.id, Math.max(until, promised.get(batch.id) ?? 0))
          batches.keep(batch, until)
          const savedAt = height
          void batches.save().then(() => height === savedAt && !disk.has(batch.id) && broken.push(batch.id))
        }
      }
      finalize()
      for (await turn(); writes.length > 0;) await complete(writes.length - 1)
      assert.deepEqual([broken, [...disk.keys()].sort()], [[], [...promised.keys()].sort()])
    }),
  )
})

test('a restart keeps the batches of a saved block, although the pool refuses them', async () => {
  const disk = new MemoryStore()
  const chain = await ChainBuilder.create({ store: disk })
  await chain.addBlock({ messages: [aMessage('twice')] })
  const [voted, useless] = [1, 2].map((author) => chain.batch([aMessage('twice')], author))
  const { block } = await chain.makeBlock({ batches: [voted] })
  const batches = [voted, useless].map((batch) => ({ batch, receivedAt: 1, pinned: false }))
  await chain.store.saveStep({ frames: [{ kind: 'block', block }], batches })
  const store = await ChainStore.open({ store: disk, genesis: chain.genesis })
  const { replica } = await aFollower(chain, { store })
  const served = await replica.answers.batches({ wanted: [voted.id, useless.id], pushed: [] })
  await replica.stop()
  assert.deepEqual([(await store.loadPool()).map(({ batch }) => batch.id), served.length], [[voted.id], 1])
})
