// A node that prunes old blocks: what stays, and what a crash in the middle leaves.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ChainStore, StorageError } from '../../../../src/state/storage/index.ts'
import type { KeyRange } from '../../../../src/state/storage/key-value.ts'
import { heightKey } from '../../../../src/state/storage/keys.ts'
import { aBusyChain, contentOf, copyOf, partMessages } from '../../../support/chains/copied-chain.ts'
import { MemoryStore } from '../../../support/memory-store.ts'

const kept = { whole: 9, ids: 6 }

/** Fails from the n-th write on, as when the process is killed there. */
class FailingStore extends MemoryStore {
  writesLeft = Number.POSITIVE_INFINITY

  override async write(operations: Parameters<MemoryStore['write']>[0]): Promise<void> {
    this.writesLeft -= 1
    if (this.writesLeft < 0) throw new StorageError('write-failed', 'killed')
    await super.write(operations)
  }
}

async function letGo(store: ChainStore, from = kept): Promise<number> {
  let writes = 0
  for await (const _ of store.prune(from)) writes += 1
  return writes
}

test('blocks below are gone, ids of some stay, and everything above is as before', async () => {
  const chain = await aBusyChain(12)
  const store = await copyOf(chain, new MemoryStore())
  const above = await Promise.all([9, 12].map((height) => store.readFinal(height)))
  const { messageIds } = (await chain.readFinal(3)).batches[0] ?? {}
  await letGo(store)

  assert.equal(store.firstHeight, 9)
  assert.deepEqual(await Promise.all([9, 12].map((height) => store.readFinal(height))), above)
  assert.deepEqual(
    [await store.readFinal(8), await store.readOutline(8), store.readCertified(1)],
    [undefined, undefined, undefined],
  )
  const known = [5, 6, 8, 9].map((height) => store.blockIdAt(height) !== undefined)
  assert.deepEqual(known, [false, true, true, true])
  assert.deepEqual(
    [5, 6].map((height) => store.readHeaderWithIds(height) !== undefined),
    [false, true],
  )
  for (const height of [6, 8, 12]) {
    const { batches } = await chain.readFinal(height)
    assert.deepEqual(await store.batchHeights(batches.map(({ id }) => id)), [height])
    const [, place] = await store.messagePositions(batches[0]?.messageIds ?? [])
    assert.deepEqual(place, { height, index: height === 1 ? 1 : 0 })
  }
  assert.deepEqual(
    (await store.messagePositions(messageIds.slice(1, 2)))[0],
    undefined,
    'whole parts are gone',
  )
})

test('a node killed at any write goes on where it stopped, and ends with the same content', async () => {
  const chain = await aBusyChain(12)
  const whole = new MemoryStore()
  await letGo(await copyOf(chain, whole))
  const due = await contentOf(whole)
  for (let writes = 0; ; writes += 1) {
    const disk = new FailingStore()
    const store = await copyOf(chain, disk)
    disk.writesLeft = writes
    const isKilled = await letGo(store).then(
      () => false,
      () => true,
    )
    disk.writesLeft = Number.POSITIVE_INFINITY
    const again = await ChainStore.open({ store: disk, genesis: chain.genesis, partMessages })
    assert.equal(again.tip.height, 12)
    assert.ok(again.firstHeight === 1 || again.firstHeight === 9)
    assert.ok((await again.readFinal(again.firstHeight)) !== undefined)
    await letGo(again)
    assert.deepEqual(await contentOf(disk), due, `killed at write ${writes}`)
    if (!isKilled) break
  }
})

test('era after era the store stays as large', async () => {
  const chain = await aBusyChain(60)
  const disk = new MemoryStore()
  const store = await copyOf(chain, disk)
  const sizes: number[] = []
  for (const whole of [21, 31, 41]) {
    await letGo(store, { whole, ids: whole - 4 })
    const content = await contentOf(disk)
    sizes.push([...content.keys()].filter((key) => !/^(01|70)/.test(key)).length)
  }
  const [first = 0, second = 0, third = 0] = sizes
  assert.ok(first > second && first - second === second - third, String(sizes))
})

test('an old archive is pruned slice by slice, with the same result, also if it is interrupted', async () => {
  const chain = await aBusyChain(30)
  const far = { whole: 26, ids: 22 }
  const [atOnce, sliced] = [new MemoryStore(), new MemoryStore()]
  await letGo(await copyOf(chain, atOnce), far)
  const store = await copyOf(chain, sliced)
  for await (const blocksLeft of store.prune(far, 5)) if (blocksLeft === 20) break
  assert.deepEqual(
    [5, 11].map((height) => sliced.get(heightKey('header', height)) !== undefined),
    [false, true],
  )
  assert.deepEqual([...new Set(await Array.fromAsync(store.prune(far, 5)))], [15, 10, 5])
  assert.deepEqual(await contentOf(sliced), await contentOf(atOnce))
})

test('pruning compacts in proportion to what it deletes, and reaches every id in turn', async () => {
  const ranges: KeyRange[] = []
  const disk = Object.assign(new MemoryStore(), {
    compact: async (range: KeyRange) => void ranges.push(range),
  })
  const store = await copyOf(await aBusyChain(40), disk)
  const firstBytes: unknown[] = []
  for (let ids = 2; ids < 10; ids += 1) {
    await letGo(store, { whole: ids, ids })
    const compacted = ranges.splice(0)
    const rewritten = await Promise.all(compacted.map((range) => Array.fromAsync(disk.iterate(range))))
    assert.ok(rewritten.flat().length < 25, `${rewritten.flat().length} entries were rewritten`)
    firstBytes.push(compacted.at(-1)?.gte[1])
  }
  assert.equal(new Set(firstBytes).size, 8)
})
