import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Random } from '../../../../../src/simulation/world/random.ts'
import { checked } from '../../../../../src/state/storage/checked-store.ts'
import { describeKey, kindOf } from '../../../../../src/state/storage/key-names.ts'
import { indexPageKey, metaKeys } from '../../../../../src/state/storage/keys.ts'
import type { Entry } from '../../../../../src/state/storage/message-index/entries.ts'
import { decodeManifest } from '../../../../../src/state/storage/message-index/manifest.ts'
import { MessageIndex } from '../../../../../src/state/storage/message-index/message-index.ts'
import type { MessageId } from '../../../../../src/core/types/index.ts'
import { testSeed } from '../../../../support/seed.ts'
import { entriesOf } from '../../../node/replica/full-store.ts'
import { add, blockOf, FrailStore, idOf, problemsOf } from './index-fixture.ts'

const corrupted = { name: 'StorageError', code: 'corrupted' }
const unknown = Array.from({ length: 5_000 }, (_, at) => idOf(`unknown ${at}`))

const manifestOf = (store: FrailStore) =>
  decodeManifest(checked(store).get(metaKeys.indexManifest) ?? assert.fail())
const pageKeysOf = async (store: FrailStore) =>
  (await entriesOf(store)).map(([key]) => key).filter((key) => kindOf(key) === 'indexPage')

async function assertFinds(index: MessageIndex, entries: readonly Entry[]): Promise<void> {
  const places = await index.find(entries.map(({ id }) => id))
  const missed = entries.filter(
    ({ height, index }, at) => places[at]?.height !== height || places[at].index !== index,
  )
  assert.deepEqual(missed, [])
}

/** An index with a block of each size, from height 1 on. */
async function filled(partMessages: number, sizes: readonly number[]) {
  const store = new FrailStore()
  const index = await MessageIndex.open(store, partMessages)
  const blocks = sizes.map((size, at) => blockOf(at + 1, size))
  for (const block of blocks) await add(store, index, block)
  return { store, index, entries: blocks.flat() }
}

async function prune(index: MessageIndex, height: number): Promise<void> {
  for await (const _ of index.prune(height));
}

describe('the index of messages', () => {
  it('misses no id through restarts, failed writes and pruning, and leaves no page behind', async () => {
    const random = new Random(testSeed)
    const store = new FrailStore()
    let index = await MessageIndex.open(store, 40)
    let [entries, from, topLevel] = [[] as Entry[], 0, 0]
    for (let height = 1; height <= 400; height += 1) {
      const block = blockOf(height, random.between(0, 50))
      if (random.between(0, 9) === 0) {
        store.writesLeft = 0
        await assert.rejects(add(store, index, blockOf(height + 1_000, 45)), { code: 'write-failed' })
        store.writesLeft = Number.POSITIVE_INFINITY
      }
      await add(store, index, block)
      entries.push(...block)
      if (height > 250 && random.between(0, 19) === 0) {
        from = random.between(from, height)
        await prune(index, from)
        entries = entries.filter((entry) => entry.height >= from)
      }
      if (random.between(0, 9) === 0) index = await MessageIndex.open(store, 40)
      if (height % 25 === 0) await assertFinds(index, entries)
      if (height === 250) topLevel = manifestOf(store).runs[0]?.level ?? 0
    }
    assert.equal(topLevel, 3)
    assert.deepEqual(await problemsOf(store, entries, from), [])
    await prune(index, 401)
    assert.equal((await pageKeysOf(store)).length, manifestOf(store).log.pageCount)
  })

  it('merges over several writes, starts over after a restart, and deletes the inputs', async () => {
    const { store, entries } = await filled(300, [...Array(8).fill(300), 1])
    assert.equal(manifestOf(store).runs.length, 8)
    assert.deepEqual(await problemsOf(store, entries), [], 'the pages of an unfinished merge are no damage')
    const index = await MessageIndex.open(store, 300)
    for (const height of [10, 11, 12, 13]) await add(store, index, blockOf(height, 1))
    const { runs, log, garbage } = manifestOf(store)
    assert.deepEqual([runs.map(({ level }) => level), garbage], [[2], []])
    assert.equal((await pageKeysOf(store)).length, (runs[0]?.pageCount ?? 0) + log.pageCount)
    await assertFinds(index, entries)
  })

  it('deletes an unfinished merge with its oldest input, also after a restart', async () => {
    for (const restarts of [false, true]) {
      const { store, entries, ...first } = await filled(300, [...Array(8).fill(300), 1])
      const index = restarts ? await MessageIndex.open(store, 300) : first.index
      await prune(index, 2)
      for (const height of [10, 11, 12]) await add(store, index, blockOf(height, 1))
      assert.deepEqual(
        (await pageKeysOf(store)).filter(([, level]) => level === 2),
        [],
      )
      await assertFinds(index, entries.slice(300))
    }
  })

  it('prunes a run only if all of its entries are below the height', async () => {
    const { index, entries } = await filled(4, [2, 2, 1])
    await prune(index, 2)
    await assertFinds(index, entries)
    await prune(index, 3)
    assert.deepEqual(await index.find([idOf('2/0'), idOf('3/0')]), [undefined, { height: 3, index: 0 }])
  })

  it('loses nothing if a block and pruning are written at the same time', async () => {
    for (const isBlockFirst of [true, false]) {
      const { store, index } = await filled(4, [4, 4])
      const block = blockOf(3, 4)
      const changes = [() => add(store, index, block), () => prune(index, 3)]
      await Promise.all((isBlockFirst ? changes : changes.toReversed()).map((change) => change()))
      await assertFinds(await MessageIndex.open(store), block)
      assert.deepEqual(await problemsOf(store, block), [])
    }
  })

  it('finds an id whose page is merged and deleted during the lookup', async () => {
    const { store, index, entries } = await filled(4, Array(8).fill(4))
    store.beforeRead = async () => {
      for (const height of [9, 10]) await add(store, index, blockOf(height, 1))
      assert.equal(store.get(indexPageKey(1, 0, 0)), undefined)
    }
    await assertFinds(index, entries)
  })

  it('finds ids that share their prefix across pages, and only those that it has', async () => {
    const similar = (at: number) => `${'80'.repeat(20)}${idOf(at).slice(40)}` as MessageId
    const entries = [
      ...blockOf(1, 100),
      ...blockOf(2, 400).map((entry, at) => ({ ...entry, id: similar(at) })),
    ]
    for (const partMessages of [500, 501]) {
      const store = new FrailStore()
      const index = await MessageIndex.open(store, partMessages)
      await add(store, index, entries)
      await assertFinds(index, entries)
      assert.deepEqual(await index.find([similar(400)]), [undefined])
    }
  })

  it('keeps the highest height and index that an entry holds', async () => {
    const { store, index } = await filled(1, [])
    const entries = [{ id: idOf(1), height: 2 ** 40 - 1, index: 2 ** 24 - 1 }]
    await add(store, index, entries)
    await assertFinds(index, entries)
  })

  it('reads next to nothing for new ids', async () => {
    const { store, index } = await filled(1_000, [1_000, 1_000, 1_000, 500])
    for (const reader of [index, await MessageIndex.open(store)]) {
      store.keysRead = 0
      for (let at = 0; at < unknown.length; at += 10)
        assert.deepEqual(await reader.find(unknown.slice(at, at + 10)), Array(10).fill(undefined))
      // One of 500 in each of three runs.
      assert.ok(store.keysRead > 0 && store.keysRead < 60, `${store.keysRead}`)
    }
  })

  it('reports a missing or changed value as damage, never an id as absent', async () => {
    const { store, entries } = await filled(200, [200, 3, 3])
    const ids = entries.map(({ id }) => id)
    for (const key of [metaKeys.indexManifest, ...(await pageKeysOf(store))]) {
      const value = store.get(key) ?? assert.fail()
      for (const [damage, fault] of [
        [{ type: 'del', key }, 'missing'],
        [{ type: 'put', key, value: value.with(9, (value[9] ?? 0) ^ 1) }, 'checksum mismatch'],
      ] as const) {
        await store.write([damage])
        await assert.rejects(async () => (await MessageIndex.open(store)).find(ids), corrupted)
        assert.deepEqual(await problemsOf(store, entries), [`${describeKey(key)}: ${fault}`])
      }
      await store.write([{ type: 'put', key, value }])
    }
  })

  it('is found out by the audit if an entry is missing, added or at another place', async () => {
    const { store, entries } = await filled(4, [4, 2])
    const [first = assert.fail(), ...rest] = entries
    const faults = async (due: readonly Entry[]) =>
      (await problemsOf(store, due)).map((text) => text.split(': ')[1])
    assert.deepEqual(await faults([...entries, ...blockOf(3, 1)]), ['missing'])
    assert.deepEqual(await faults(rest), ['not of this chain'])
    assert.deepEqual(await faults([{ ...first, index: 9 }, ...rest]), ['not of this chain', 'missing'])
  })
})
