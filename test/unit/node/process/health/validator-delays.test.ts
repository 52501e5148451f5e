import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ValidatorDelays } from '../../../../../src/node/process/health/validator-delays.ts'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'

const all = [0, 1, 2, 3]
const powers = [1, 1, 1, 1]
const voters = { self: 0, powers, thresholds: thresholdsOf(powers, 'byzantine') }
const never = Number.POSITIVE_INFINITY
const timeoutMs = 1_000

/** Validator 0's view of a chain on which the four validators lead in turn. */
function aChain() {
  const state = { nowMs: 0, height: 0, since: [0, 0, 0, 0] as (number | undefined)[] }
  const delays = new ValidatorDelays({ elapsedMs: () => state.nowMs, onlineSince: (at) => state.since[at] })
  const voteOf = (validator: number) => ({
    kind: 'vote',
    vote: { kind: 'notarize', height: state.height, view: 0, validator },
  })
  function round(proposalMs: readonly number[], voteMs: readonly number[]): void {
    const height = ++state.height
    const leader = height % 4
    const first = { notarizes: new Map() }
    const commitments = new Map(all.map((each) => [each, {}]))
    const core = {
      context: { height, leaders: [leader], voters },
      view: 0,
      views: new Map([[0, first]]),
      commitments,
    }
    state.nowMs += 300
    const startMs = state.nowMs
    delays.onStep({ kind: 'pool' }, core)
    const proposed = { kind: 'proposal', proposal: { height, view: 0, leader } }
    state.nowMs += Math.min(proposalMs[leader], timeoutMs)
    if (proposalMs[leader] > timeoutMs) {
      Object.assign(first, { nullification: {} })
      delays.onStep({ kind: 'certificate' }, { ...core, view: 1 })
      if (proposalMs[leader] === never) return
      state.nowMs = startMs + proposalMs[leader]
      delays.onLateFrame(proposed, leader)
      return
    }
    Object.assign(first, { proposal: proposed.proposal })
    delays.onStep(proposed, core)
    const proposedMs = state.nowMs
    for (const [at, validator] of all.toSorted((a, b) => voteMs[a] - voteMs[b]).entries()) {
      if (voteMs[validator] === never) continue
      state.nowMs = proposedMs + voteMs[validator]
      if (at < 3) delays.onStep(voteOf(validator), core)
      else delays.onLateFrame(voteOf(validator), validator)
    }
  }
  return {
    state,
    delays,
    voteOf,
    run: (count: number, { proposalMs = [5, 5, 5, 5], voteMs = [9, 9, 9, 9] } = {}) => {
      for (let at = 0; at < count; at++) round(proposalMs, voteMs)
    },
    slow: () => [...delays.figures()].flatMap(([validator, { isSlow }]) => (isSlow ? validator : [])),
  }
}

test('a late leader is slow after three turns, and no longer once most of its turns are timely', () => {
  const { run, slow, delays } = aChain()
  run(8, { proposalMs: [5, 5, 5, 350] })
  assert.deepEqual(slow(), [])
  run(4, { proposalMs: [5, 5, 5, 350] })
  assert.deepEqual(slow(), [3])
  assert.deepEqual(delays.figures().get(3), {
    isSlow: true,
    proposalMs: 350,
    voteMs: 9,
    turns: 3,
    missedTurns: 0,
  })
  run(12)
  assert.deepEqual(slow(), [])
})

test('a leader that misses its turns is slow, and a proposal after the timeout is measured too', () => {
  for (const [ms, proposalMs] of [
    [1_800, 1_800],
    [never, null],
  ]) {
    const { run, delays } = aChain()
    run(8)
    run(12, { proposalMs: [5, ms, 5, 5] })
    assert.deepEqual(delays.figures().get(1), {
      isSlow: true,
      proposalMs,
      voteMs: 9,
      turns: 5,
      missedTurns: 3,
    })
  }
})

test('a voter is slow beyond twice the delay of the others plus the margin', () => {
  for (const [ms, expected] of [
    [450, []],
    [451, [2]],
  ]) {
    const { run, slow } = aChain()
    run(3, { voteMs: [100, 100, ms, 100] })
    assert.deepEqual(slow(), expected)
  }
})

test('nobody is slow in a network that is slow as a whole', () => {
  const { run, slow } = aChain()
  run(12, { proposalMs: [700, 800, 900, 950], voteMs: [500, 900, 800, 1_000] })
  assert.deepEqual(slow(), [])
  run(40, { proposalMs: [never, never, never, never] })
  assert.deepEqual(slow(), [])
})

test('a validator that is too far behind to vote is measured by its heartbeats', () => {
  const { run, slow, delays, state } = aChain()
  run(8, { voteMs: [9, 9, never, 9] })
  const beat = (finalHeight: number) => {
    for (const _ of all) delays.onHeartbeat({ validator: 2, finalHeight })
  }
  state.nowMs += 5_000
  beat(8)
  beat(7)
  assert.deepEqual(slow(), [])
  beat(2)
  assert.deepEqual(slow(), [2])
})

test('being offline, or slow before a restart or long ago, is not being slow', () => {
  const { run, slow, state } = aChain()
  run(12, { proposalMs: [5, 5, 5, never] })
  for (const [since, expected] of [
    [undefined, []],
    [12, []],
    [0, [3]],
  ]) {
    state.since[3] = since
    assert.deepEqual(slow(), expected)
  }
  state.nowMs += 300_001
  assert.deepEqual(slow(), [])
})

test("an unverified vote in another validator's name is not measured", () => {
  const { run, slow, delays, state, voteOf } = aChain()
  for (const _ of all) {
    run(1, { voteMs: [9, 9, never, 9] })
    state.nowMs += 2_000
    delays.onLateFrame(voteOf(2), 1)
  }
  assert.deepEqual(slow(), [])
})
