import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'
import { BatchFetcher } from '../../../../../src/node/replica/peers/batch-fetcher.ts'
import { MissingBatches } from '../../../../../src/node/replica/peers/missing-batches.ts'
import type { Batch, BatchId, PoolCommitment } from '../../../../../src/core/types/index.ts'

const idOf = (number: number) => number.toString(16).padStart(64, '0') as BatchId
const finalHeight = 10

/** A commitment that lists batches with these numbers. */
function listOf(validator: number, height: number, numbers: readonly number[]): PoolCommitment {
  const entries = numbers.map((number) => ({ batchId: idOf(number), receivedAt: 1 }))
  const bytes = Buffer.from(`${height} ${numbers.join()}`)
  return { height, time: 1, entries, validator, bytes, signature: new Uint8Array(64) }
}

function someWants({ inChain = [] as BatchId[], inHand = [] as BatchId[] } = {}) {
  const fetcher = new BatchFetcher({
    genesis: {},
    transport: { peers: () => [], ask: async () => [] },
    clock: { elapsedMs: () => 0, schedule: () => () => {} },
    log: { debug() {}, info() {}, warn() {}, error() {} },
    blockPace: { intervalMs: 100 },
    onBatch: () => {},
  })
  const wanted: string[] = []
  const state = { height: finalHeight }
  const wants = new MissingBatches({
    store: { batchHeights: async (ids) => ids.map((id) => (inChain.includes(id) ? 3 : undefined)) },
    fetcher: {
      want: (id, details) => {
        wanted.push(`${Number.parseInt(id, 16)} of ${[...details.holders].join()}`)
        fetcher.want(id, details)
      },
    },
    head: { state },
    batches: { get: (id) => (inHand.includes(id) ? ({} as Batch) : undefined) },
    onFatal: (error) => assert.fail(String(error)),
  })
  const settle = (height: number) => {
    state.height = height
    fetcher.onFinal(height)
    wants.onFinal(height)
  }
  return { wants, wanted, fetcher, settle }
}

test('a listed batch is requested from its lister, unless this node or the chain has it', async () => {
  const { wants, wanted } = someWants({ inHand: [idOf(1)], inChain: [idOf(2)] })
  wants.onCommitment(listOf(3, 11, [1, 2, 7]))
  wants.onCommitment(listOf(2, 12, [7, 8]))
  await turn()
  assert.deepEqual(wanted, ['7 of 3', '7 of 2', '8 of 2'])
})

test('a commitment for a past height, or beyond the next, triggers no fetch: a Byzantine validator can sign any', async () => {
  const { wants, wanted, fetcher } = someWants()
  for (const height of [1, 10, 13, 2 ** 52]) wants.onCommitment(listOf(3, height, [height]))
  await turn()
  assert.deepEqual(wanted, [])
  assert.equal(fetcher.wantedCount, 0)
})

test('only the first of a validator’s lists of a height counts, however often it arrives', async () => {
  const { wants, wanted, settle } = someWants()
  const first = listOf(3, 11, [1])
  for (const list of [first, listOf(3, 11, [2]), listOf(3, 11, [3, 4]), first]) wants.onCommitment(list)
  await turn()
  assert.deepEqual(wanted, ['1 of 3', '1 of 3'])
  settle(11)
  wants.onCommitment(listOf(3, 12, [2]))
  await turn()
  assert.equal(wanted.at(-1), '2 of 3', 'the next height is another')
})

test('the bound of wanted batches has room for every batch that honest validators list', async () => {
  const { wants, fetcher } = someWants()
  // The most that genesis allows: 1 MiB of entries of 40 bytes, for any number of validators.
  const entriesOfAll = Math.floor(2 ** 20 / 40)
  const validators = 4
  const each = Math.floor(entriesOfAll / validators)
  for (let validator = 0; validator < validators; validator++) {
    for (const height of [11, 12]) {
      for (let version = 0; version < 2; version++) {
        const from = ((validator * 2 + height) * 2 + version) * each
        wants.onCommitment(
          listOf(
            validator,
            height,
            Array.from({ length: each }, (_, at) => from + at),
          ),
        )
      }
    }
  }
  await turn()
  assert.equal(fetcher.wantedCount, 2 * validators * each)
})

/** What a node at a stalled height requests, given each validator's list and 12 peers. */
function aStalledNode(lists: readonly (readonly number[])[]) {
  const powers = [1, 1, 1, 1]
  const [held, needed, wanted] = [new Set<BatchId>(), new Set<BatchId>(), new Map()]
  const missing = new MissingBatches({
    store: { batchHeights: async (ids) => ids.map((id) => (id === idOf(0) ? 3 : undefined)) },
    fetcher: { want: (id, details) => wanted.set(id, details) },
    head: { state: { height: finalHeight } },
    core: {
      context: { height: 11, voters: { powers, thresholds: thresholdsOf(powers, 'byzantine') } },
      commitments: new Map(lists.map((numbers, validator) => [validator, listOf(validator, 11, numbers)])),
    },
    batches: { get: (id) => (held.has(id) ? {} : undefined), need: (id) => needed.add(id) },
    transport: { peers: () => Array.from({ length: 12 }, (_, peerId) => ({ peerId, validator: null })) },
    onFatal: (error) => assert.fail(String(error)),
  })
  const round = async () => {
    wanted.clear()
    missing.onStalled()
    await turn()
  }
  return { missing, held, needed, wanted, round }
}

const numbersFrom = (first: number, length: number) => Array.from({ length }, (_, at) => first + at)

test('a stalled node holds every batch that an honest validator must have listed, from any peer', async () => {
  const { needed, wanted, round } = aStalledNode([numbersFrom(0, 200), numbersFrom(0, 200)])
  await round()
  assert.deepEqual([...needed], numbersFrom(1, 199).map(idOf), 'the first one is final')
  assert.ok([...needed].every((id) => wanted.get(id).isUrgent))
})

test('batches that one validator may have made up cost a stalled node 64 ids for eight peers at a time', async () => {
  const { held, needed, wanted, round } = aStalledNode([numbersFrom(1_000, 5_000), numbersFrom(1, 70)])
  await round()
  assert.deepEqual([wanted.size, needed.size], [2 * 64, 0])
  assert.ok(
    [...wanted.values()].every(({ isUrgent, relays }) => !isUrgent && relays.join() === '0,1,2,3,4,5,6,7'),
  )
  for (const number of numbersFrom(1, 64)) held.add(idOf(number))
  await round()
  assert.deepEqual([wanted.size, wanted.get(idOf(70)).relays], [64 + 6, [8, 9, 10, 11, 0, 1, 2, 3]])
})

test('a batch that only one validator lists is not fetched again after it was evicted', async () => {
  const { missing, wanted, round } = aStalledNode([[1, 2]])
  await round()
  missing.arrived(idOf(1))
  await round()
  assert.deepEqual([...wanted.keys()], [idOf(2)])
})
