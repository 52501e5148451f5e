import assert from 'node:assert/strict'
import { test } from 'node:test'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'
import { BlockRest } from '../../../../../src/node/replica/pool/block-rest.ts'
import { absenceWindowBlocks } from '../../../../../src/core/sequencing/absence.ts'

/** A validator's rest on a manual clock. `events` records when its batch is due and when the rest ends. */
function aRest({ intervalMs = undefined, validators = 4, faultModel = 'byzantine', roundTripMs = 0 } = {}) {
  const powers = Array(validators).fill(1)
  const context = {
    height: 1,
    leaders: powers,
    voters: { self: 0, thresholds: thresholdsOf(powers, faultModel) },
  }
  const pending = { count: 1 }
  const events = []
  let nowMs = 0
  let timer
  const schedule = (delayMs, action) => {
    timer = { atMs: nowMs + delayMs, action }
    return () => {
      timer = undefined
    }
  }
  const rest = new BlockRest({
    intervalMs,
    core: { context },
    mempool: { held: () => new Map(), logged: pending },
    clock: { schedule, elapsedMs: () => nowMs },
    roundTripMs: () => roundTripMs,
    onChange: () => rest.isResting || events.push(`end ${nowMs}`),
    onBatchDue: () => events.push(`batch ${nowMs}`),
  })
  const pass = (ms) => {
    const endMs = nowMs + ms
    while (timer !== undefined && timer.atMs <= endMs) {
      const { atMs, action } = timer
      ;[nowMs, timer] = [atMs, undefined]
      action()
    }
    nowMs = endMs
  }
  const collect = () =>
    rest.onOutput({ kind: 'arm-timer', timer: { kind: 'view', height: context.height, view: 0 }, growth: 0 })
  const propose = (messageCount) =>
    rest.onOutput({ kind: 'check-block', block: { header: { height: context.height, messageCount } } })
  const vote = () => rest.onOutput({ kind: 'sign-vote', body: { kind: 'notarize', height: context.height } })
  const finalize = ({ batches = 2, validator = 0 } = {}) =>
    rest.onFinal({ header: { height: context.height++ }, commitments: [{ validator }] }, batches)
  return { rest, context, pending, events, pass, collect, propose, vote, finalize }
}

/** The events of a height whose proposal comes 3 ms after a quorum's commitments. */
function eventsOf(messageCount, options) {
  const { events, pass, collect, propose, vote } = aRest(options)
  collect()
  pass(3)
  propose(messageCount)
  vote()
  pass(1_000)
  return events.join()
}

test('by default, each message after the first adds 10 ms to a rest, up to 30 ms', () => {
  assert.deepEqual(
    [0, 1, 2, 3, 4, 10_000].map((messageCount) => eventsOf(messageCount)),
    ['end 3', 'end 3', 'batch 6,end 10', 'batch 16,end 20', 'batch 26,end 30', 'batch 26,end 30'],
  )
})

test('a block interval applies to every block, and the batch leaves in time to reach the others', () => {
  assert.equal(eventsOf(1, { intervalMs: 200 }), 'batch 196,end 200')
  assert.equal(eventsOf(1, { intervalMs: 200, roundTripMs: 100 }), 'batch 146,end 200')
  assert.equal(eventsOf(1, { intervalMs: 200, validators: 1 }), 'batch 200,end 200')
})

test('if the vote comes after the batch is due, the batch leaves with the vote', () => {
  const { rest, events, pass, collect, propose } = aRest()
  collect()
  propose(10)
  assert.equal(rest.holdsBatch, true)
  pass(27)
  assert.deepEqual([rest.holdsBatch, events], [false, []])
})

test('a batch leaves with the vote after others have cut a rest short, until a rest runs out again', () => {
  const { rest, context, pass, collect, propose, vote, finalize } = aRest()
  const holdsBatch = (othersStartAfterMs) => {
    collect()
    propose(10)
    const holds = rest.holdsBatch
    vote()
    finalize()
    pass(othersStartAfterMs)
    rest.onOutput({ kind: 'make-commitment', height: context.height, evenIfEmpty: true })
    pass(8)
    return holds
  }
  assert.deepEqual([20, 20, 28, 30].map(holdsBatch), [true, false, false, true])
})

test('the default rest ends with a block of one batch if nothing else is pending', () => {
  const isRestingAfter = ({ batches, logged, intervalMs }) => {
    const { rest, pending, collect, propose, finalize } = aRest({ intervalMs })
    pending.count = logged
    collect()
    propose(100)
    finalize({ batches })
    return rest.isResting
  }
  assert.equal(isRestingAfter({ batches: 1, logged: 0 }), false)
  assert.equal(isRestingAfter({ batches: 1, logged: 1 }), true)
  assert.equal(isRestingAfter({ batches: 2, logged: 0 }), true)
  assert.equal(isRestingAfter({ batches: 1, logged: 0, intervalMs: 50 }), true)
})

test('a validator that blocks leave out stops resting before it is demoted, and then returns to its interval', () => {
  for (const faultModel of ['byzantine', 'crash'])
    for (const validators of [4, 7, 63]) {
      const { events, pass, collect, finalize } = aRest({ intervalMs: 200, validators, faultModel })
      const restsMs = []
      for (let height = 1; height <= 120; height++) {
        collect()
        finalize({ validator: height <= 100 ? 1 : 0 })
        pass(1_000)
        restsMs.push(Number(events.at(-1).split(' ')[1]) % 1_000)
      }
      // The rest that starts at one height delays the commitment for the next.
      assert.deepEqual([restsMs[3], restsMs[absenceWindowBlocks - 2], restsMs.at(-1)], [200, 0, 200])
    }
})
