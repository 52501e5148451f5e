import assert from 'node:assert/strict'
import { test } from 'node:test'
import { awaitedOf } from '../../../../../src/node/process/health/health.ts'
import { waitingMsOf } from '../../../../../src/node/process/health/health-facts.ts'

const from = (...indexes: number[]) => new Map(indexes.map((index) => [index, {}]))
const validators = [...'abcd'].map((name) => ({ name, power: 1 })).concat({ name: 'former', power: 0 })

function awaited(change = {}, view = {}, wantedBatches = 0): string {
  const views = new Map([[1, { notarizes: from(0), nullifies: from(0, 3), finalizes: from(1, 2), ...view }]])
  const core = { context: { leaders: [3, 2, 1, 0] }, view: 1, views, commitments: from(0, 1, 2), ...change }
  return awaitedOf({ core, validators, quorum: 3, wantedBatches })
}

test('names the validators or the batches that the current step lacks', () => {
  assert.equal(awaited({ commitments: from(0, 2) }), 'pool commitments from b and d')
  assert.equal(awaited(), 'a proposal from c in view 1')
  assert.equal(awaited({}, { proposal: {} }), 'votes from b, c and d in view 1')
  assert.equal(awaited({}, { proposal: {}, timedOut: true }), 'votes from b and c in view 1')
  assert.equal(awaited({}, { proposal: {}, notarization: {} }), 'votes from a and d in view 1')
  assert.equal(awaited({}, {}, 1), 'a proposal from c in view 1, and for 1 batch from peers')
  assert.equal(awaited({ finalization: {} }, {}, 2), '2 batches from peers')
})

test('a stall counts from the oldest pending message, or from the last block if that is later', () => {
  const waited = (receivedAt: number[], time: number) =>
    waitingMsOf(
      { mempool: { oldest: () => receivedAt.map((at) => ({ receivedAt: at })) }, head: { state: { time } } },
      500_000,
    )
  assert.deepEqual([waited([], 0), waited([499_990], 0), waited([0], 400_000)], [0, 10, 100_000])
})
