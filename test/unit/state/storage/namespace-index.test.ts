// The namespace index against a model, through flushes, crashes, pruning and damage.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkDatabase } from '../../../../src/node/check/check.ts'
import {
  findPositions,
  findUsage,
  lastPosition,
  listNamespaces,
  NamespaceIndex,
} from '../../../../src/state/storage/index.ts'
import { allSegments, headKey } from '../../../../src/state/storage/namespaces/records.ts'
import {
  totalsHeadKey,
  totalsLayout,
  totalsSegmentKey,
} from '../../../../src/state/storage/namespaces/totals.ts'
import type { SequencedMessage } from '../../../../src/core/types/index.ts'
import { anIndexedNode, flushOften, settle } from '../../../support/chains/indexed-node.ts'
import { fc } from '../../../support/fast-check.ts'
import { MemoryStore } from '../../../support/memory-store.ts'

/** In the order of their UTF-8 bytes, which for the last two is not that of JavaScript's strings. */
const names = ['a', 'a\0', 'ab', '\uFEFFb', '\uFFFD', '😀']
const everything = { low: { height: 0, index: 0 }, high: lastPosition, isReverse: false, limit: 100_000 }

const sizeAt = ({ height, index }: { height: number; index: number }) => (7 * height + index) % 50

/** As much of a chain as the index reads. */
class Chain {
  readonly blocks: (string | undefined)[][] = [[]]
  firstHeight = 1
  reads = 0

  get tip() {
    return { height: this.blocks.length - 1, blockId: '' as never }
  }

  readHeaders = async () => []
  readMessages = async (height: number) => {
    this.reads += 1
    return this.messagesAt(height)
  }

  messagesAt(height: number): SequencedMessage[] {
    return (this.blocks[height] ?? []).map(
      (namespace, index) =>
        ({ message: { namespace, data: new Uint8Array(sizeAt({ height, index })) } }) as SequencedMessage,
    )
  }

  placesOf(namespace: string) {
    return this.blocks.flatMap((block, height) =>
      block.flatMap((name, index) =>
        name === namespace && height >= this.firstHeight ? [{ height, index }] : [],
      ),
    )
  }
}

async function assertMatches(index: NamespaceIndex, chain: Chain, cut: number): Promise<void> {
  const expected = []
  for (const namespace of names) {
    const all = chain.placesOf(namespace)
    const [first, middle, last] = [all[0], all[cut % all.length], all.at(-1)]
    if (first === undefined || middle === undefined || last === undefined) continue
    expected.push({ namespace, messageCount: all.length, firstHeight: first.height, lastHeight: last.height })
    const find = (search: object) =>
      index.query((view) =>
        findPositions(view, {
          ...everything,
          low: { height: chain.firstHeight, index: 0 },
          namespace,
          ...search,
        }),
      )
    const [at, limit] = [all.indexOf(middle), 1 + (cut % 40)]
    assert.deepEqual(await find({}), all)
    assert.deepEqual(await find({ low: middle, limit }), all.slice(at, at + limit))
    assert.deepEqual(await find({ high: middle }), all.slice(0, at + 1))
    const downward = all.slice(0, at + 1).reverse()
    assert.deepEqual(await find({ high: middle, isReverse: true, limit }), downward.slice(0, limit))
  }
  const listed = []
  for (let after: string | null = ''; after !== null;) {
    const query: Parameters<typeof listNamespaces>[1] = { prefix: '', after, limit: 1 + (cut % 3) }
    const page = (await index.query((view) => listNamespaces(view, query))) ?? assert.fail()
    listed.push(...page.namespaces)
    after = page.next
  }
  assert.deepEqual(listed, expected)
  await assertUsage(index, chain, cut)
}

async function assertUsage(index: NamespaceIndex, chain: Chain, cut: number): Promise<void> {
  const from = chain.firstHeight + (cut % Math.max(1, chain.tip.height - chain.firstHeight + 1))
  const to = Math.min(chain.tip.height, from + (cut % 23))
  const expected = names.flatMap((namespace) => {
    const sizes = chain
      .placesOf(namespace)
      .flatMap((at) => (at.height >= from && at.height <= to ? sizeAt(at) : []))
    const bytes = sizes.reduce((sum, size) => sum + size, 0)
    return sizes.length === 0 ? [] : { namespace, messages: sizes.length, bytes }
  })
  const patterns = cut % 2 === 0 ? ['*'] : ['ab', ...names.slice(3), 'a*', 'a']
  const found = []
  for (let after: string | null = ''; after !== null;) {
    const search: Parameters<typeof findUsage>[1] = { patterns, from, to, after, limit: 1 + (cut % 7) }
    const page = (await index.queryTotals((view) => findUsage(view, search))) ?? assert.fail()
    found.push(...page.namespaces)
    after = page.next
  }
  assert.deepEqual(found, expected)
}

test('queries match the chain after any sequence of blocks, crashes and pruning, also during a flush', async () => {
  const block = fc.array(fc.constantFrom(undefined, 'a', 'a', ...names), { maxLength: 30, size: 'max' })
  const event = fc.constantFrom('live', 'live', 'live', 'missed', 'crash', 'prune', 'flush')
  const steps = fc.array(fc.tuple(block, event, fc.nat(500)), { maxLength: 30, size: 'max' })
  const property = fc.property(steps, async (all) => {
    const [disk, chain] = [new MemoryStore(), new Chain()]
    let index = new NamespaceIndex(disk, chain, flushOften)
    await settle(index)
    for (const [messages, what, cut] of all) {
      const height = chain.blocks.push(messages) - 1
      if (what !== 'missed') index.add(height, chain.messagesAt(height))
      if (what === 'crash') index = new NamespaceIndex(disk, chain, flushOften)
      if (what === 'prune') chain.firstHeight += cut % (height - chain.firstHeight + 1)
      if (what === 'missed' || what === 'crash') await settle(index)
      const working = what === 'flush' ? index.flush() : what === 'prune' ? settle(index) : undefined
      await Promise.all([assertMatches(index, chain, cut), working])
    }
  })
  await fc.assert(property, { numRuns: 15 })
})

async function indexed(blocks: (string | undefined)[][]) {
  const [disk, chain] = [new MemoryStore(), new Chain()]
  chain.blocks.push(...blocks)
  const index = new NamespaceIndex(disk, chain)
  await settle(index)
  await index.flush()
  return { disk, chain, index, entries: () => Array.fromAsync(disk.iterate(allSegments)) }
}

test('a busy namespace costs a few bytes per block, and a flood of namespaces one small entry each', async () => {
  const sizeOf = (entries: (readonly Uint8Array[])[]) =>
    entries.flat().reduce((sum, { length }) => sum + length, 0)
  const busy = await indexed(Array.from({ length: 1_000 }, () => Array<string>(50).fill('a')))
  assert.ok(sizeOf(await busy.entries()) < 17 * 1_000)
  await assertMatches(busy.index, busy.chain, 12_345)

  const flood = await indexed(
    Array.from({ length: 3 }, (_, block) =>
      Array.from({ length: 900 }, (_, at) => `${block} ${at}`.padEnd(64)),
    ),
  )
  const entries = await flood.entries()
  assert.equal(entries.length, 2_700)
  assert.equal(sizeOf(entries), 2_700 * 101)
  flood.chain.firstHeight = 3
  await settle(flood.index)
  assert.equal((await flood.entries()).length, 900, 'pruning deletes the others')
})

test('a build that is interrupted continues where it was last flushed', async () => {
  const [disk, chain] = [new MemoryStore(), new Chain()]
  chain.blocks.push(...Array.from({ length: 300 }, () => ['a', 'ab']))
  const first = new NamespaceIndex(disk, chain, flushOften)
  while (first.height < 200) await first.step()
  const second = new NamespaceIndex(disk, chain, flushOften)
  assert.ok(second.height > 100)
  const left = 300 - second.height
  chain.reads = 0
  await settle(second)
  assert.equal(chain.reads, left)
  await assertMatches(second, chain, 7)
})

test('usage costs a few reads for each namespace, however many blocks the period has', async () => {
  const { disk, chain, index } = await indexed(Array.from({ length: 5_000 }, () => ['a', 'ab', 'a']))
  const get = disk.get.bind(disk)
  let readCount = 0
  disk.get = (key) => {
    readCount += 1
    return get(key)
  }
  chain.reads = 0
  const search = { patterns: ['a*'], from: 257, to: 4_256, after: '', limit: 10 }
  const page = await index.queryTotals((view) => findUsage(view, search))
  assert.deepEqual(
    page?.namespaces.map(({ messages }) => messages),
    [8_000, 4_000],
  )
  assert.ok(readCount <= 8 && chain.reads === 0, `${readCount} reads`)
  for (const cut of [255, 256, 1_023, 4_998]) await assertUsage(index, chain, cut)
})

test('usage is right for a namespace that writes in bursts, also when pruning overtakes a query', async () => {
  const isBusy = (at: number) => at < 900 || at % 400 === 0 || at > 7_000
  const { chain, index } = await indexed(Array.from({ length: 8_000 }, (_, at) => (isBusy(at) ? ['a'] : [])))
  index.onDamage = assert.ifError
  for (let cut = 0; cut < 8_000; cut += 199) await assertUsage(index, chain, cut)
  const overtaken = await index.queryTotals(async (view) => {
    chain.firstHeight = 7_300
    await settle(index)
    return findUsage(view, { patterns: ['a'], from: 2, to: 8_000, after: '', limit: 1 })
  })
  assert.equal(overtaken, undefined)
  for (let cut = 0; cut < 700; cut += 49) await assertUsage(index, chain, cut)
})

test('the totals of a database of release 0.3.0 are built while its positions are served', async () => {
  const { disk, chain } = await indexed(Array.from({ length: 200 }, () => ['a', 'ab']))
  const keys = (await Array.fromAsync(disk.iterate(totalsLayout.range))).map(([key]) => key)
  await disk.write([totalsLayout.coverageKey, ...keys].map((key) => ({ type: 'del', key })))
  const index = new NamespaceIndex(disk, chain, flushOften)
  do {
    const positions = await index.query((view) => findPositions(view, { ...everything, namespace: 'a' }))
    assert.equal(positions?.length, chain.tip.height)
    if (index.totalsHeight < 100) index.add(chain.blocks.push(['a']) - 1, chain.messagesAt(chain.tip.height))
  } while (await index.step())
  for (const cut of [0, 99, 190]) await assertMatches(index, chain, cut)
})

test('damaged totals give no answer, and are rebuilt', async () => {
  const { disk, chain, index } = await indexed(Array.from({ length: 20 }, () => ['a', 'ab']))
  const search = { patterns: ['*'], from: 2, to: 20, after: '', limit: 10 }
  for (const [key, value] of await Array.fromAsync(disk.iterate(totalsLayout.range))) {
    await disk.write([{ type: 'put', key, value: value.with(20, 9) }])
    assert.equal(await index.queryTotals((view) => findUsage(view, search)), undefined)
    await settle(index)
    await index.flush()
    await assertMatches(index, chain, 3)
  }
  await disk.write([{ type: 'del', key: totalsSegmentKey('a', 0) }])
  assert.equal(await index.queryTotals((view) => findUsage(view, search)), undefined, 'a lost segment')
})

test('a damaged entry gives no answer, and the index is rebuilt; so is one that is ahead of its chain', async () => {
  const { disk, chain, index, entries } = await indexed(Array.from({ length: 20 }, () => ['a', 'ab']))
  const reports: string[] = []
  index.onDamage = ({ message }) => reports.push(message)
  for (const [key, value] of await entries()) {
    await disk.write([{ type: 'put', key, value: value.with(20, 9) }])
    const find = (namespace: string) =>
      index.query((view) => findPositions(view, { ...everything, namespace }))
    assert.ok([await find('a'), await find('ab')].includes(undefined))
    await settle(index)
    await index.flush()
    await assertMatches(index, chain, 3)
  }
  assert.equal(reports.length, 4)
  chain.blocks.length = 10
  const again = new NamespaceIndex(disk, chain)
  await settle(again)
  await assertMatches(again, chain, 3)
})

test('diseq check accepts the index, and finds a changed or a missing entry', async () => {
  const { disk, builder, index } = await anIndexedNode([['a', 'b', undefined], ['a'], []])
  await index.flush()
  const problems = async () =>
    (await checkDatabase({ genesis: builder.genesis, stored: disk, rebuild: async () => new MemoryStore() }))
      .problems
  assert.deepEqual(await problems(), [])
  const totals = { key: totalsHeadKey('b'), value: disk.get(totalsHeadKey('b')) ?? assert.fail() }
  await disk.write([{ type: 'del', key: totals.key }])
  assert.deepEqual(await problems(), ['namespace index: it does not match blocks 1 to 3'])
  await disk.write([{ type: 'put', ...totals }])
  const key = headKey('b')
  await disk.write([{ type: 'put', key, value: (disk.get(key) ?? assert.fail()).with(3, 1) }])
  assert.deepEqual(await problems(), ['namespace head (5162): checksum mismatch'])
  await disk.write([{ type: 'del', key }])
  assert.deepEqual(await problems(), ['namespace index: it does not match blocks 1 to 3'])
})
