import assert from 'node:assert/strict'
import { test } from 'node:test'
import { wakelessClock } from '../../../../src/node/process/clock.ts'
import { ClockWatch } from '../../../../src/node/process/clock-watch.ts'

const startMs = 1_800_000_000_000

/** A machine whose clock is `aheadMs` ahead of the true time, and that receives commitments as heights pass. */
function aMachine(aheadMs: number) {
  const machine = { aheadMs, trueMs: 0 }
  const watch = new ClockWatch(
    {
      nowMs: () => startMs + machine.trueMs + machine.aheadMs,
      monotonicMs: () => machine.trueMs,
    },
    () => 0,
  )
  const hear = (height: number, { validator = 1, delayMs = 50, theirAheadMs = 0 } = {}) => {
    machine.trueMs += delayMs
    const time = startMs + machine.trueMs - delayMs + theirAheadMs
    watch.onCommitment({ validator, height, time })
  }
  return { machine, watch, hear }
}

test('a clock within ten seconds of the others gives no warning, however late some commitments come', () => {
  for (const aheadMs of [-9_900, 0, 9_900]) {
    const { watch, hear, machine } = aMachine(aheadMs)
    hear(1, { delayMs: 60_000 })
    for (const height of [2, 3, 4]) hear(height)
    assert.equal(watch.aheadMs, aheadMs + 50)
    assert.equal(watch.problem(startMs + machine.trueMs), undefined)
  }
})

test('a larger clock skew is reported, with its direction and size', () => {
  for (const [aheadMs, code, words] of [
    [-40_000, 'clock-behind', /40 seconds behind the other validators' clocks/],
    [3 * 3_600_000, 'clock-ahead', /3 hours ahead of the other validators' clocks/],
  ] as const) {
    const { watch, hear } = aMachine(aheadMs)
    for (const height of [1, 2]) hear(height)
    assert.equal(watch.aheadMs, undefined, 'two heights are too few')
    hear(3)
    const warning = watch.problem(0)
    assert.equal(warning?.code, code)
    assert.match(warning?.reason ?? '', words)
  }
})

test('one validator with a wrong clock does not make three others wrong', () => {
  const { watch, hear } = aMachine(0)
  for (const height of [1, 2, 3])
    for (const validator of [1, 2, 3]) hear(height, { validator, theirAheadMs: validator === 2 ? 1e9 : 0 })
  assert.equal(watch.problem(0), undefined)
})

test('of three validators, only the one with the wrong clock is warned', () => {
  for (const offMs of [3_600_000, -3_600_000]) {
    const [correct, wrong] = [aMachine(0), aMachine(offMs)]
    for (const height of [1, 2, 3])
      for (const validator of [1, 2]) {
        correct.hear(height, { validator, theirAheadMs: validator === 2 ? offMs : 0 })
        wrong.hear(height, { validator })
      }
    assert.equal(correct.watch.problem(0), undefined)
    assert.equal(wrong.watch.problem(0)?.code, offMs > 0 ? 'clock-ahead' : 'clock-behind')
  }
})

test('own commitments that come back say nothing about the clock', () => {
  const { watch, hear } = aMachine(60_000)
  for (const height of [1, 2, 3]) hear(height, { validator: 0, theirAheadMs: 60_000 })
  assert.equal(watch.aheadMs, undefined)
})

test('the warning ends when the clock is set, without another block', () => {
  const { watch, hear, machine } = aMachine(60_000)
  for (const height of [1, 2, 3]) hear(height)
  assert.equal(watch.problem(0)?.code, 'clock-ahead')
  machine.aheadMs = 0
  assert.equal(watch.problem(0), undefined)
})

test('without commitments the time of the last block shows that a clock is behind', () => {
  const { watch } = aMachine(0)
  assert.equal(watch.problem(startMs + 10_000), undefined)
  const warning = watch.problem(startMs + 200_000)
  assert.equal(warning?.code, 'clock-behind')
  assert.match(warning?.reason ?? '', /3 minutes behind the latest block time/)
})

test('a machine that slept while the chain was idle has no wrong clock', () => {
  const machine = { awakeMs: 50_000, sleptMs: 0 }
  const monotonicMs = wakelessClock({
    awakeMs: () => machine.awakeMs,
    // The machine counts from its start, in hundredths of a second.
    allMs: () => 900_000 + Math.floor((machine.awakeMs + machine.sleptMs) / 10) * 10,
  })
  const nowMs = () => startMs + machine.awakeMs + machine.sleptMs
  const watch = new ClockWatch({ nowMs, monotonicMs })
  for (const height of [1, 2, 3]) {
    machine.awakeMs += 1_500
    watch.onCommitment({ validator: 1, height, time: nowMs() })
  }
  assert.equal(watch.aheadMs, 0)
  machine.sleptMs = 3_600_000
  machine.awakeMs += 1_500
  assert.ok(Math.abs(watch.aheadMs ?? 1e9) <= 10)
  assert.equal(watch.problem(startMs), undefined)
})

test('a node that gets every commitment late is not warned that its clock is ahead', () => {
  const { watch, hear } = aMachine(0)
  hear(1)
  for (let height = 2; height < 40; height++) hear(height, { delayMs: 40_000 })
  assert.equal(watch.problem(0), undefined)
})

test('one timely heartbeat clears a node that was starved from its start, but not one whose clock is ahead', () => {
  for (const [aheadMs, code] of [
    [0, undefined],
    [20_000, 'clock-ahead'],
  ] as const) {
    const { watch, hear, machine } = aMachine(aheadMs)
    for (const height of [1, 2, 3]) hear(height, { delayMs: 40_000 })
    watch.onHeartbeat({ validator: 1, time: startMs + machine.trueMs })
    assert.equal(watch.problem(0)?.code, code)
  }
})

test('a validator that has corrected its clock leaves no warning behind, with or without another block', () => {
  for (const isIdle of [false, true]) {
    const { watch, hear, machine } = aMachine(0)
    for (const height of [1, 2, 3]) hear(height, { theirAheadMs: 3_600_000 })
    hear(1, { delayMs: 3_600_000, theirAheadMs: 3_600_000 })
    assert.equal(watch.problem(0)?.code, 'clock-behind', 'a retransmission corrects nothing')
    if (isIdle) watch.onHeartbeat({ validator: 1, time: startMs + machine.trueMs })
    else hear(4)
    assert.equal(watch.problem(0), undefined)
  }
})
