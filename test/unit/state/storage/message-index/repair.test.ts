// Damaged pages of the message index are rebuilt from the blocks' ids, segment by segment.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checked } from '../../../../../src/state/storage/checked-store.ts'
import { corrupted } from '../../../../../src/state/storage/errors.ts'
import { indexPageKey, metaKeys } from '../../../../../src/state/storage/keys.ts'
import type { Entry } from '../../../../../src/state/storage/message-index/entries.ts'
import { decodeManifest } from '../../../../../src/state/storage/message-index/manifest.ts'
import { MessageIndex } from '../../../../../src/state/storage/message-index/message-index.ts'
import { Repairs } from '../../../../../src/state/storage/repairs.ts'
import { add, blockOf, FrailStore, problemsOf } from './index-fixture.ts'

/** Two runs of five pages and a summary each, and a log of three pages. */
const sizes = [200, 0, 400, 300, 300, 5, 6, 7]

async function anIndex(blocks: Entry[][] = sizes.map((size, at) => blockOf(at + 1, size))) {
  const store = new FrailStore()
  const chain = { firstHeight: 1, unreadable: 0, read: [] as number[], lost: [] as string[] }
  const repairs = new Repairs()
  const source = {
    repairs,
    onLost: (reason: string) => chain.lost.push(reason),
    idsAt: async (height: number) => {
      if (height === chain.unreadable) throw corrupted(`block ${height}`, 'no peer has it')
      chain.read.push(height)
      return height < chain.firstHeight ? undefined : blocks[height - 1]?.map(({ id }) => id)
    },
  }
  const open = () => MessageIndex.open(store, 600, source)
  const index = await open()
  for (const block of blocks) await add(store, index, block)
  const lose = (level: number, segment: number, pages: readonly number[]) =>
    store.write(pages.map((page) => ({ type: 'del', key: indexPageKey(level, segment, page) })))
  return { store, index, open, lose, chain, repairs, blocks }
}

async function assertFinds(index: MessageIndex, entries: readonly Entry[]): Promise<void> {
  assert.deepEqual(
    await index.find(entries.map(({ id }) => id)),
    entries.map(({ height, index }) => ({ height, index })),
  )
}

describe('a damaged message index', () => {
  it('gets any set of pages of a run back, from the blocks of that run alone', async () => {
    const { store, index, lose, chain, blocks } = await anIndex()
    for (let set = 1; set < 2 ** 5; set += 1) {
      await lose(
        1,
        1,
        [0, 1, 2, 3, 4].filter((page) => set & (1 << page)),
      )
      await assert.doesNotReject(assertFinds(index, blocks.flat()))
      assert.deepEqual(chain.read.splice(0), [5, 4])
    }
    assert.deepEqual(await problemsOf(store, blocks.flat()), [])
  })

  it('does not delay a lookup for which the damaged run is too old', async () => {
    const { index, lose, chain, blocks } = await anIndex()
    await lose(1, 0, [0, 1, 2, 3, 4])
    const ids = [3, 4, 5, 6].map((height) => blocks[height - 1]?.[0]?.id ?? assert.fail())
    const heightsFrom = async (from: number) =>
      (await index.find(ids, undefined, { from })).map((at) => at?.height)
    assert.deepEqual([await heightsFrom(5), chain.read], [[undefined, undefined, 5, 6], []])
    assert.deepEqual(await heightsFrom(3), [3, 4, 5, 6])
  })

  it('is scrubbed from the segment on at which the scrub was interrupted', async () => {
    const { index, lose, chain } = await anIndex()
    for (const segment of [0, 1]) await lose(1, segment, [0])
    const positions: number[] = []
    await Array.fromAsync(index.scrub({ from: 1, onStep: (at) => positions.push(at) }))
    assert.deepEqual(
      [chain.read, positions],
      [
        [5, 4],
        [1, 1, 2],
      ],
    )
  })

  it('opens without its summaries and its log, and the scrub finds the same damage', async () => {
    const { store, index, open, lose, repairs, blocks } = await anIndex()
    for (const find of [open, () => Array.fromAsync(index.scrub())]) {
      await Promise.all([lose(1, 0, [5]), lose(1, 1, [0, 5]), lose(0, 2, [1])])
      await find()
      assert.deepEqual(await problemsOf(store, blocks.flat()), [])
    }
    assert.equal(repairs.counts.get('message-index'), 6)
  })

  it('keeps both positions of a repeated message that a page boundary divides', async () => {
    const first = blockOf(1, 300)
    // One more entry with the lowest id puts a boundary within each later pair.
    const lowest = { id: '0'.repeat(63).concat('1'), height: 2, index: 300 } as Entry
    const blocks = [first, [...first.map((entry) => ({ ...entry, height: 2 })), lowest]]
    const { store, index, lose } = await anIndex(blocks)
    await lose(1, 0, [1, 3])
    await assertFinds(index, blocks[1] ?? [])
    assert.deepEqual(await problemsOf(store, blocks.flat()), [])
  })

  it('does without the entries of pruned blocks, and merges such a run later', async () => {
    const { store, index, lose, chain, blocks } = await anIndex()
    chain.firstHeight = 2
    await lose(1, 0, [0, 1, 3])
    await assertFinds(index, blocks.slice(1).flat())
    while (blocks.length < 20)
      await add(store, index, blocks[blocks.push(blockOf(blocks.length + 1, 600)) - 1] ?? [])
    assert.equal(
      decodeManifest(checked(store).get(metaKeys.indexManifest) ?? assert.fail()).runs[0]?.level,
      2,
    )
    assert.deepEqual(await problemsOf(store, blocks.slice(1).flat(), 2), [])
  })

  it('restarts a merge whose input is repaired without its pruned entries', async () => {
    const blocks = [400, 200, 600, 600, 600, 600, 600, 600, 600, 1].map((size, at) => blockOf(at + 1, size))
    const { store, index, lose, chain } = await anIndex(blocks)
    chain.firstHeight = 2
    await lose(1, 0, [0, 1, 2, 3, 4, 5])
    await Array.fromAsync(index.scrub())
    while (blocks.length < 20)
      await add(store, index, blocks[blocks.push(blockOf(blocks.length + 1, 1)) - 1] ?? [])
    await assertFinds(index, blocks.slice(1).flat())
  })

  it('restarts a lookup whose run is repaired without its pruned entries', async () => {
    const { store, index, lose, chain, blocks } = await anIndex()
    chain.firstHeight = 2
    await lose(1, 0, [0, 1, 2, 3, 4])
    store.beforeRead = async () => void (await Array.fromAsync(index.scrub()))
    await assertFinds(index, blocks[2] ?? [])
  })

  it('takes blocks while a merge meets damage, and then completes the merge', async () => {
    const blocks = Array.from({ length: 8 }, (_, at) => blockOf(at + 1, 600))
    const { store, index, lose, repairs } = await anIndex(blocks)
    await lose(1, 3, [2])
    while (blocks.length < 30)
      await add(store, index, blocks[blocks.push(blockOf(blocks.length + 1, 1)) - 1] ?? [])
    assert.equal(repairs.counts.get('message-index'), 1)
    assert.equal(decodeManifest(checked(store).get(metaKeys.indexManifest) ?? assert.fail()).runs.length, 1)
    await assertFinds(index, blocks.flat())
  })

  it('fails a lookup while a block is unreadable, and is repaired once it is back', async () => {
    const { index, lose, chain, repairs, blocks } = await anIndex()
    chain.unreadable = 4
    await lose(1, 1, [2])
    await assert.rejects(assertFinds(index, blocks.flat()), { code: 'corrupted' })
    assert.deepEqual([repairs.unrepaired, chain.lost], [['segment 1 of level 1 of the message index'], []])
    chain.unreadable = 0
    await repairs.retry()
    assert.deepEqual(repairs.unrepaired, [])
  })

  it('asks for a new database if the blocks do not add up to the run', async () => {
    const { index, lose, chain, blocks } = await anIndex()
    const entries = blocks.flat()
    blocks[3]?.splice(0, 100)
    await lose(1, 1, [2])
    await assert.rejects(assertFinds(index, entries), { code: 'corrupted' })
    assert.equal(chain.lost.length, 1)
  })
})
