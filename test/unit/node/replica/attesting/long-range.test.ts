import assert from 'node:assert/strict'
import { test } from 'node:test'
import { attestedBatch } from '../../../../../src/client/ethereum/index.ts'
import { LongRange } from '../../../../../src/node/replica/attesting/long-range.ts'
import { StoredSummaries } from '../../../../../src/node/replica/index.ts'
import { unpaced } from '../../../../../src/util/steps.ts'
import { aMessage } from '../../../../support/chain-builder.ts'
import { aSummaryChain, firstEra } from '../../../../support/chains/summary-chain.ts'
import { AttestingWorld, follower } from '../../../../support/ethereum/attesting-world.ts'
import { fc } from '../../../../support/fast-check.ts'
import { there } from '../../../../support/proven-chain.ts'

type Sources = ConstructorParameters<typeof LongRange>[0]

const tip = 850
const chain = await aSummaryChain()
await chain.growTo(tip)
const { store } = chain.builder
const stored = new StoredSummaries(store)
const blocks = {
  repairs: store.repairs,
  readHeader: store.readHeader.bind(store),
  readContent: store.readContent.bind(store),
}
const summaries = {
  periodOf: stored.periodOf.bind(stored),
  leavesAt: stored.leavesAt.bind(stored),
  tableAt: stored.tableAt.bind(stored),
}

const read = (namespace: string, from: number, to: number, sources: Partial<Sources> = {}) =>
  new LongRange({ store, summaries, pace: unpaced, ...sources }, { namespace, from, to }).read()

function expected(namespace: string, from: number, to: number) {
  const messages = chain.events.slice(from - 1, to).flatMap((event) => event.messages)
  return { to, ids: messages.filter(({ message }) => message.namespace === namespace).map(({ id }) => id) }
}

test('EA10: a long range is complete across an upgrade, set changes and eras, and others reach its end', async () => {
  const height = fc.integer({ min: 1, max: tip })
  const name = fc.constantFrom('busy', 'rare', 'rare', 'some', 'none', 'diseq/span/1')
  await fc.assert(
    fc.property(name, height, height, fc.nat(600), async (namespace, a, b, kilobytes) => {
      const [from, limit] = [Math.min(a, b), { walkMaxBytes: 1_000 * kilobytes }]
      const range = there(await read(namespace, from, Math.max(a, b), limit))
      assert.deepEqual(range, expected(namespace, from, range.to))
      assert.deepEqual(await read(namespace, from, range.to, limit), range)
    }),
    { numRuns: 150 },
  )
})

test("EA10: a long range reads few of others' blocks, and no more than its limit", async () => {
  for (const [namespace, walkMaxBytes, isWhole, mostReads] of [
    ['none', 1e9, true, 35],
    ['rare', 1e9, true, 90],
    ['busy', 100_000, false, 26],
  ] as const) {
    let readCount = 0
    const readContent: typeof store.readContent = (...args) => {
      readCount += 1
      return store.readContent(...args)
    }
    const range = await read(namespace, 1, tip, { store: { ...blocks, readContent }, walkMaxBytes })
    assert.equal(range?.to === tip, isWhole)
    assert(readCount <= mostReads, `${namespace}: ${readCount} blocks`)
  }
})

test('EA10: wrong or missing tables hide no message', async () => {
  const tableAt = async (height: number, level: number) => {
    const table = there(await stored.tableAt(height, level))
    return { ...table, rows: table.rows.filter(({ namespace }) => namespace !== 'rare') }
  }
  for (const fault of [{ tableAt }, { leavesAt: async () => [] }, { leavesAt: async () => undefined }])
    assert.deepEqual(
      await read('rare', 1, 400, { summaries: { ...summaries, ...fault } }),
      expected('rare', 1, 400),
    )
})

test('EA5: a block whose messages differ from its header is not attested', async () => {
  const readContent = async (height: number) => ({
    ...there(await store.readContent(height, unpaced)),
    messages: [],
  })
  await assert.rejects(read('busy', 20, 21, { store: { ...blocks, readContent } }), { code: 'corrupted' })
})

test('EA10: a long range needs no pruned block before it, and fails for one within it', async () => {
  const readContent = async (height: number) =>
    height < firstEra ? undefined : store.readContent(height, unpaced)
  const pruned = { store: { ...blocks, readContent } }
  assert.deepEqual(await read('rare', firstEra, tip, pruned), expected('rare', firstEra, tip))
  assert.equal(await read('rare', firstEra - 1, tip, pruned), undefined)
})

test('EA10: a client falls back to a short range unless a quorum validly signs the long one', async (t) => {
  const world = await AttestingWorld.create([2, 1, 1], { rules: { protocol: 4 } })
  // Other namespaces' data ends a short range at block 18.
  const large = (at: number) => aMessage(`${world.height} ${at}`.padEnd(250_000), { namespace: 'other' })
  while (world.height < 18) await world.addBlock([large(0), large(1)])
  while (world.height < 32) await world.addBlock()
  await world.start([0, 1, 2, follower])
  const node = world.clientOf(t, () => follower)
  const endOfRange = async () => {
    await world.pass(2_000)
    const { to, power, threshold } = there(await attestedBatch({ ...node, namespace: 'a', from: 1 }))
    assert(power >= threshold)
    return to
  }
  const { range: _, ...earlierRelease } = there(world.answering.get(2))
  world.answering.set(2, earlierRelease)
  assert.equal(await endOfRange(), 32)
  const attestations = [await world.wordOf(1, 'batch', new Uint8Array(54))]
  world.answering.set(1, { range: () => ({ attestations, declined: [] }) })
  assert.equal(await endOfRange(), 18)
})
