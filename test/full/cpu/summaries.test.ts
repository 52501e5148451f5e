// Namespace summaries in a node: what blocks commit to, what survives restarts, damage and pruning, and the proofs
// that it serves.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkDatabase } from '../../../src/node/check/check.ts'
import { verifyNamespace, verifySpans } from '../../../src/proofs/index.ts'
import { type FinalEvent, StoredSummaries } from '../../../src/node/replica/index.ts'
import { keptFrom } from '../../../src/core/sequencing/index.ts'
import { SetTracker } from '../../../src/simulation/checks/set-tracker.ts'
import { SummariesCheck } from '../../../src/simulation/checks/summaries.ts'
import { NamespaceIndex } from '../../../src/state/storage/index.ts'
import { allOf, heightOfKey, summaryKey } from '../../../src/state/storage/keys.ts'
import type { Genesis } from '../../../src/core/types/index.ts'
import { aMessage, ChainBuilder } from '../../support/chain-builder.ts'
import { aSummaryChain, firstEra, names } from '../../support/chains/summary-chain.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { assertProven, type ProvenChain, provenChain, spanProofOf } from '../../support/proven-chain.ts'

const recordsIn = (disk: MemoryStore) => Array.fromAsync(disk.iterate(allOf('summary')))

/** @returns the number of spans that the simulator's independent recomputation has confirmed. */
function confirmedSpans(genesis: Genesis, events: readonly FinalEvent[]): number {
  const report = (_: string, text: string) => assert.fail(text)
  const sets = new SetTracker(genesis, report)
  const check = new SummariesCheck({ sets, report })
  for (const event of events) {
    check.onBlock(event)
    sets.onBlock(event)
  }
  return check.checkedCount
}

async function problemsIn(stored: MemoryStore, genesis: Genesis) {
  const rebuild = async () => new MemoryStore()
  return (await checkDatabase({ genesis, stored, rebuild, fewestEraBlocks: 4 })).problems
}

test('NS1 to NS6: summaries across the switch, restarts, damage and pruning', async (t) => {
  const { builder, maker, disk, events, growTo } = await aSummaryChain()
  const { store, genesis } = builder

  await t.test('a restart after any block restores them', () =>
    growTo(firstEra + 40, async () => {
      const { open, leaves, records } = await new StoredSummaries(store).ofNextBlock()
      const due = builder.state.summaries
      const plain = (spans: typeof open) =>
        [0, 1, 2, 3, 4]
          .map((at) => spans[at])
          .map((span) => (typeof span === 'object' ? [span.firstId, span.rows] : span))
      assert.deepEqual([plain(open), leaves, records], [plain(due.open), due.leaves, due.records])
    }),
  )

  await t.test('every header has the leaves that the definitions give', () => {
    assert.equal(confirmedSpans(genesis, events), 40)
  })

  const intact = await recordsIn(disk)
  await t.test('missing and damaged records are reported, and recomputed from their parts', async () => {
    const damage = intact.map(([key, value], at) =>
      at % 2 === 0
        ? ({ type: 'del', key } as const)
        : ({ type: 'put', key, value: value.subarray(1) } as const),
    )
    await disk.write(damage, { sync: true })
    const problems = await problemsIn(disk, genesis)
    assert.equal(problems.length, intact.length)
    assert.equal(problems[0], 'summary (height 16, level 0): missing')
    const summaries = new StoredSummaries(store)
    // Its parts are damaged too.
    assert.equal((await summaries.tableAt(firstEra - 1, 5))?.rows.length, 5)
    await Array.fromAsync(summaries.scrub())
    assert.deepEqual(await recordsIn(disk), intact)
    assert.deepEqual(store.repairs.unrepaired, [])
  })

  await t.test('a recomputed record that its header does not commit to is not stored', async () => {
    const key = summaryKey(304, 0)
    await disk.write([{ type: 'del', key }], { sync: true })
    const misread = t.mock.method(store, 'readMessages', async () => [])
    await assert.rejects(new StoredSummaries(store).leavesAt(304), { code: 'corrupted' })
    misread.mock.restore()
    assert.equal((await new StoredSummaries(store).leavesAt(304))?.length, 1)
  })

  await t.test('pruning deletes them, and namespace proofs start with the era', async () => {
    const kept = keptFrom(builder.state.set, firstEra)
    await Array.fromAsync(store.prune(kept))
    assert.ok((await recordsIn(disk)).every(([key]) => heightOfKey(key) >= kept.whole))
    assert.equal(await maker.firstNamespaceHeight(), firstEra)
    assert.equal(await maker.namespace('busy', { from: firstEra - 1, count: 1 }), undefined)
    assert.equal((await maker.namespace('busy', { from: firstEra, count: 30 }))?.blocks.length, 30)
    assert.deepEqual(await problemsIn(disk, genesis), [])
  })
})

test('a chain of protocol 3 has no summaries', async () => {
  const disk = new MemoryStore()
  const builder = await ChainBuilder.create({ validatorCount: 1, store: disk, rules: { protocol: 3 } })
  const events = []
  while (events.length < 17) events.push(await builder.addBlock())
  assert.equal(confirmedSpans(builder.genesis, events), 0)
  assert.deepEqual(await recordsIn(disk), [])
})

test('NS3: an overflow survives a restart, and ends with its span', async () => {
  const builder = await ChainBuilder.create({ validatorCount: 1, rules: { protocol: 4 } })
  const events = []
  for (let height = 1; height <= 32; height++) {
    const names = Array.from({ length: height <= 5 ? 3_300 : 1 }, (_, at) => `${height}/${at}`)
    const batches = [...Map.groupBy(names, (_, at) => Math.floor(at / 500)).values()].map((some) =>
      builder.batch(some.map((namespace) => aMessage('', { namespace }))),
    )
    events.push(await builder.addBlock({ batches }))
  }
  assert.equal(confirmedSpans(builder.genesis, events), 1)
  assert.equal((await new StoredSummaries(builder.store).ofNextBlock()).open[1], 'overflow')
})

/** Verifies the pages of a span proof. @returns their messages, the number of pages and that of all steps. */
async function readSpans(
  { trust, maker }: ProvenChain,
  namespace: string,
  range: { from: number; to: number },
  pageOf: (range: { from: number; to: number }) => Promise<object | undefined>,
) {
  const read = { ids: [] as string[], pages: 0, steps: 0 }
  const sets = (await maker.sets(0))?.links
  for (let { from, to } = range; from <= to; read.pages++) {
    const proof = { ...(await pageOf({ from, to })), ...(sets && { sets }) }
    const page = verifySpans({ trust, proof, namespace, from })
    assertProven(page)
    read.ids.push(...page.blocks.flatMap(({ messages }) => messages.map(({ id }) => id)))
    read.steps += page.headers.length
    from = page.block.header.height + 1
    assert.ok(from <= to + 1)
  }
  return read
}

test('NS8, NS9: span proofs yield the same messages as namespace proofs', async (t) => {
  const chain = await aSummaryChain({ eras: false })
  const { trust, maker, builder } = chain
  const spansOf = (namespace: string, range: { from: number; to: number }) =>
    readSpans(chain, namespace, range, (page) => spanProofOf(chain, namespace, page))
  async function idsOf(namespace: string, { from, to }: { from: number; to: number }) {
    const sets = (await maker.sets(0))?.links
    const proof = { ...(await maker.namespace(namespace, { from, count: to - from + 1 })), sets }
    const proven = verifyNamespace({ trust, proof, namespace, from, to })
    assertProven(proven)
    return proven.blocks.flatMap(({ messages }) => messages.map(({ id }) => id))
  }
  // The node has served a proof before the next change of validators.
  await chain.growTo(60)
  await spansOf('rare', { from: 50, to: 60 })
  await chain.growTo(340)

  await t.test('for any name and range', async () => {
    const ranges = [
      [50, 340],
      [1, 340],
      [3, 32],
      [17, 256],
      [256, 257],
      [300, 304],
    ] as const
    for (const namespace of [...names, 'diseq/validators', 'absent'])
      for (const [from, to] of ranges)
        assert.deepEqual((await spansOf(namespace, { from, to })).ids, await idsOf(namespace, { from, to }))
  })

  await t.test('with the longest jumps', async () => {
    // Jumps to 300, 304, 320 and 336, and the blocks 300 and 336 to 340.
    assert.equal((await spansOf('rare', { from: 50, to: 340 })).steps, 10)
  })

  await t.test('from an index that lags', async () => {
    const index = new NamespaceIndex(new MemoryStore(), builder.store)
    while (index.height < 100) await index.step()
    const range = { from: 50, to: 340 }
    const { ids, steps } = await readSpans(chain, 'some', range, (page) => maker.spans('some', page, index))
    assert.deepEqual(ids, await idsOf('some', range))
    assert.ok(steps > 200 && steps < 250, `${steps} steps`)
  })
})

test('NS8: a page ends when its messages exceed the read budget', async () => {
  const chain = await provenChain({ validatorCount: 1, rules: { protocol: 4 } })
  const due: string[] = []
  for (let height = 1; height <= 64; height++) {
    const messages = [{ namespace: 'large', data: new Uint8Array(140_000), timestamp: height }]
    due.push(...(await chain.builder.addBlock({ messages })).messageIds)
  }
  const range = { from: 1, to: 64 }
  const { ids, pages } = await readSpans(chain, 'large', range, (page) => spanProofOf(chain, 'large', page))
  assert.deepEqual([ids, pages], [due, 3])
})
