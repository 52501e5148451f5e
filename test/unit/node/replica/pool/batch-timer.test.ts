import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BatchTimer } from '../../../../../src/node/replica/pool/batch-timer.ts'

function spacingMs(
  validators: number,
  blockMs: number,
  { publishesWithVote = false, pooled = 1 } = {},
): number {
  let plannedMs = 0
  const schedule = (delayMs: number) => {
    plannedMs = delayMs
    return () => {}
  }
  const timer = new BatchTimer(
    {
      clock: { nowMs: () => 0, elapsedMs: () => 0, schedule },
      spacingMinMs: 5,
      mempool: { pinnedBytes: 0, held: () => ({ size: pooled }) },
      blockPace: { intervalMs: blockMs },
      publishesWithVote: () => publishesWithVote,
      validatorCount: () => validators,
    },
    () => {},
  )
  timer.onBatch()
  timer.plan()
  return plannedMs
}

test('while blocks are slow, more validators make no more batches per second together than four do', () => {
  assert.deepEqual(
    [1, 4, 16, 32].map((validators) => spacingMs(validators, 1_000)),
    [50, 50, 200, 400],
  )
})

test('a batch waits for at most half a block, however many validators there are', () => {
  assert.equal(spacingMs(32, 60), 30)
})

test('a batch that a vote will publish waits for that vote, but no longer with more validators', () => {
  assert.deepEqual(
    [4, 32].map((validators) => spacingMs(validators, 20, { publishesWithVote: true })),
    [50, 50],
  )
})

test('on an idle chain a batch waits only for the minimum spacing', () => {
  assert.equal(spacingMs(4, 1_000, { publishesWithVote: true, pooled: 0 }), 5)
})
