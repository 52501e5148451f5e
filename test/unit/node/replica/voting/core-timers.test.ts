import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CoreTimers } from '../../../../../src/node/replica/voting/core-timers.ts'

const pace = {
  viewTimeoutMs: 1_000,
  viewTimeoutMinMs: 400,
  viewTimeoutCapMs: 5_000,
  finalizeTimeoutMs: 700,
  proposalGraceMs: 20,
  emptyBlockIntervalMs: 0,
}

function timersOf(options = {}) {
  const inputs = []
  const scheduled = []
  const timers = new CoreTimers({
    pace: { ...pace, ...options },
    inputs: { add: (...added) => inputs.push(...added) },
    clock: {
      nowMs: () => 0,
      elapsedMs: () => 0,
      schedule: (delayMs, action) => {
        const entry = { delayMs, action, isCancelled: false }
        scheduled.push(entry)
        return () => {
          entry.isCancelled = true
        }
      },
    },
    ...options,
  })
  /** Delay of a timer that is armed now; undefined if none starts. */
  const delayOf = (kind, growth = 0) => {
    const count = scheduled.length
    timers.arm({ kind, height: 1, view: growth }, growth)
    return scheduled[count]?.delayMs
  }
  return { timers, inputs, scheduled, delayOf }
}

test('the times of views and finalizations double with the view, up to the cap', () => {
  const { delayOf } = timersOf()
  assert.deepEqual(
    [0, 1, 2, 3].map((view) => delayOf('view', view)),
    [1_000, 2_000, 4_000, 5_000],
  )
  assert.deepEqual(
    [0, 1, 2, 3].map((view) => delayOf('finalize', view)),
    [700, 1_400, 2_800, 5_000],
  )
})

test('a leader waits for the grace of the config, and an idle chain for its interval, if it has one', () => {
  assert.equal(timersOf().delayOf('grace'), 20)
  assert.equal(timersOf().delayOf('empty-block'), undefined)
  assert.equal(timersOf({ emptyBlockIntervalMs: 60_000 }).delayOf('empty-block'), 60_000)
})

test('a view of the synchronous model takes eight times its delay more', () => {
  const { delayOf } = timersOf({ deltaMs: 250 })
  assert.deepEqual(
    [0, 1, 3].map((view) => delayOf('view', view)),
    [3_000, 4_000, 7_000],
  )
})

test('the core hears of the end of a timer, unless the height ended first', () => {
  const { timers, inputs, scheduled, delayOf } = timersOf()
  delayOf('grace')
  scheduled[0].action()
  assert.deepEqual(inputs, [{ kind: 'timer', timer: { kind: 'grace', height: 1, view: 0 } }])
  delayOf('view')
  timers.cancelAll()
  assert.deepEqual(
    scheduled.map(({ isCancelled }) => isCancelled),
    [false, true],
  )
})

/** Measured turns of 60 ms, with these standings for the leaders of the first views. */
function turnsOf(standings = [], latestMs = 60) {
  return { usualMs: 60, allowedMs: 80, latestMs, onViewTimer: ({ view }) => standings[view] ?? 'trusted' }
}

test('a distrusted leader gets less time, and its view does not double the next timeout', () => {
  const { delayOf } = timersOf({ turns: turnsOf(['skipped', 'on-probation']) })
  assert.deepEqual(
    [0, 1, 2, 3].map((view) => delayOf('view', view)),
    [0, 80, 1_000, 2_000],
  )
})

test('a nullify vote shortens the wait for a finalization, even if it comes late', () => {
  const waitedMs = (nullifiedAtMs) => {
    let nowMs = 0
    const hasNullifyVote = () => nowMs >= nullifiedAtMs
    const { inputs, scheduled, delayOf } = timersOf({ turns: turnsOf(), hasNullifyVote })
    delayOf('finalize')
    while (inputs.length === 0) {
      nowMs += scheduled.at(-1).delayMs
      scheduled.at(-1).action()
    }
    return nowMs
  }
  assert.deepEqual([0, 100, Number.POSITIVE_INFINITY].map(waitedMs), [30, 120, 700])
})

test('the grace period is a part of the usual turn, unless the operator has raised it', () => {
  assert.deepEqual(
    [5, 20, 21].map((proposalGraceMs) => timersOf({ turns: turnsOf(), proposalGraceMs }).delayOf('grace')),
    [5, 10, 21],
  )
})

test('timeouts exceed their configured values while most turns are slow, up to the cap', () => {
  assert.deepEqual(
    [300, 1_000, 9_000].map((latestMs) => timersOf({ turns: turnsOf([], latestMs) }).delayOf('view')),
    [1_000, 3_000, 5_000],
  )
})

test('a view that started early ends no sooner than for validators that waited the full finalize timeout', () => {
  const { timers, scheduled, delayOf } = timersOf({ turns: turnsOf(), hasNullifyVote: () => true })
  const waitedMs = delayOf('finalize')
  scheduled[0].action()
  assert.equal(waitedMs + delayOf('view', 1), 700 + 2_000)
  timers.cancelAll()
  assert.equal(delayOf('view', 1), 2_000)
})
